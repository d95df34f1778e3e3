//go:build long

package repositories_test

import "testing"

func TestLongAptDoesTheSameWithAndWithoutTheCheck(t *testing.T) {
	compareAptMachines(t, rareDamages, 120)
}
