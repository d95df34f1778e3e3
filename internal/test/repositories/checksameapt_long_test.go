//go:build long

package repositories_test

import "testing"

func TestLongAptDoesTheSameWithAndWithoutTheCheck(t *testing.T) {
	// If you change what is drawn, check that these rare situations still occur:
	//
	//	 12  the server answers 403 for the evidence of an exempt package
	//	 18  Debian 13 installs with --snapshot
	//	 33  Debian 13 has snapshot= in an unrelated source
	//	 41  an unrelated list repeats a field, and Default-Release is set
	//	 86  Debian 13 installs libc:i386
	//	142  a lagging mirror has an older trust file
	compareAptMachines(t, rareDamages, 120, 142)
}
