package evidencetest

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Claim returns a publisher's claim that files is the complete output of its own build.
func Claim(tb testing.TB, files attest.Artifacts) *attest.Claim {
	tb.Helper()
	set, err := files.SetDigest()
	if err != nil {
		tb.Fatal(err)
	}
	return &attest.Claim{Salt: attest.SHA256([]byte("salt")), Set: set}
}

// PartialClaim returns a claim that files is part of the output of the build.
func PartialClaim(tb testing.TB, files attest.Artifacts) *attest.Claim {
	tb.Helper()
	c := Claim(tb, files)
	c.Files = &files
	// The salt of a partial claim begins with a fixed marker.
	copy(c.Salt[:], attest.PartialSalt)
	return c
}

// Lists returns a map from the set digest of each of lists to that list.
func Lists(tb testing.TB, lists ...attest.Artifacts) map[attest.Digest]attest.Artifacts {
	tb.Helper()
	by := map[attest.Digest]attest.Artifacts{}
	for _, list := range lists {
		set, err := list.SetDigest()
		if err != nil {
			tb.Fatal(err)
		}
		by[set] = list
	}
	return by
}

// requireConfirmedBuilds makes the first suite require that the publisher claims its own
// build, and that a rebuilder confirms it.
func requireConfirmedBuilds(p *policy.Policy) { p.Suites[0].ConfirmedBuilds = true }
