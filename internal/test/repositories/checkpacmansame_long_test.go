//go:build long

package repositories_test

import "testing"

func TestLongPacmanDoesTheSameWithAndWithoutTheCheck(t *testing.T) {
	comparePacmanMachines(t, rareDamages, 60)
}
