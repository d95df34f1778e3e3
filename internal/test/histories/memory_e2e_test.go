//go:build e2e

package histories_test

import "testing"

func TestE2EMachinesGetWhatIsPromisedInManyRandomHistories(t *testing.T) {
	t.Parallel()
	playInMemory(t, randomHistories(80, 20))
}
