//go:build long

package rules_test

import "testing"

func TestLongSmallVerifierCompilesForOtherSystems(t *testing.T) {
	for _, system := range []string{"darwin", "windows"} {
		goFor(t, system, "build", "-o", t.TempDir(), smallVerifier)
	}
}
