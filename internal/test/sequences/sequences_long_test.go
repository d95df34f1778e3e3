//go:build long

package sequences_test

import (
	"flag"
	"fmt"
	"testing"
)

var (
	firstSeed = flag.Int("sequences.first", 1, "the first seed of the long test")
	total     = flag.Int("sequences.steps", 10_000, "how many steps the long test takes")
)

// Names that are taken and keys that are stolen stay so. Many short lives therefore try more than a long life.
func TestLongSignersAgreeWithTheModelForTenThousandSteps(t *testing.T) {
	t.Parallel()
	for i := range *total / length {
		seed := *firstSeed + i
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			play(t, seed)
		})
	}
}
