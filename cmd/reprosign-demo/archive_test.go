package main

import (
	"slices"
	"testing"
)

func TestMirrorsAreTheWebServersThatAptUsesForTheRelease(t *testing.T) {
	t.Parallel()
	const known = `trixie http://one.example/debian
trixie http://one.example/debian
trixie-updates http://updates.example/debian
trixie https://two.example/debian
trixie-security mirror+file:/etc/apt/mirrors/debian-security.list
`
	for release, want := range map[string][]string{
		"trixie":          {"http://one.example/debian", "https://two.example/debian"},
		"trixie-security": nil,
		"forky":           nil,
	} {
		if got := mirrorsOf(release, known); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", release, got, want)
		}
	}
}
