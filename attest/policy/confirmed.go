package policy

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// checkClaims refuses a request without a claim in a suite of confirmed builds.
func (s *Suite) checkClaims(r *attest.Request) error {
	if s.ConfirmedBuilds && r.Claim.IsZero() {
		return fmt.Errorf("suite %q signs only confirmed builds, and the request claims no files; submit it with --claim and all files of your own build", s.Name)
	}
	return nil
}

// unclaimed returns the names of the built files that are missing from claim, if the suite
// requires confirmed builds and claim lists individual files. Otherwise it returns nil.
// Derived values need no claim, because rebuilders compute them from the claimed bytes.
func (s *Suite) unclaimed(claim *attest.Claim, built attest.Artifacts) (names []string) {
	if !s.ConfirmedBuilds || claim == nil || claim.Files == nil {
		return nil
	}
	for _, f := range built.Files() {
		if _, claimed := claim.Files.Find(f.Name); !claimed {
			names = append(names, f.Name)
		}
	}
	return names
}

// checkConfirmed refuses an index through which a suite of confirmed builds would list the
// unconfirmed builds of another suite.
func (p Policy) checkConfirmed(s *Suite) error {
	if !s.ConfirmedBuilds {
		return nil
	}
	for _, x := range s.Indexes {
		for i := range p.Suites {
			other := &p.Suites[i]
			if !other.ConfirmedBuilds && slices.Contains(x.Also, other.Name) {
				return malformed("index %q also lists the packages of suite %q, so that suite requires confirmed_builds too", x.Name, clip(other.Name))
			}
		}
	}
	return nil
}

// usesConfirmedBuilds reports whether any suite requires confirmed builds.
func (p *Policy) usesConfirmedBuilds() bool {
	return slices.ContainsFunc(p.Suites, func(s Suite) bool { return s.ConfirmedBuilds })
}
