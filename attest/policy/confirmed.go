package policy

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// checkClaims refuses a request without a claim if the suite requires confirmed builds. A
// claim ([attest.Claim]) commits the publisher to the digests of its own build, and a build
// is confirmed if the rebuilders produce the same files.
func (s *Suite) checkClaims(r *attest.Request) error {
	if s.ConfirmedBuilds && r.Claim.IsZero() {
		return fmt.Errorf("suite %q signs only confirmed builds, and the request claims no files; submit it with --claim and all files of your own build", s.Name)
	}
	return nil
}

// unclaimed returns the names of the built files that are missing from claim, if the suite
// requires confirmed builds and claim lists individual files. Otherwise it returns nil.
// Derived values, such as an rpm header, need no claim, because rebuilders compute them
// from the claimed files.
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

// checkConfirmed returns an error if s requires confirmed builds, but one of its indexes
// also accepts the packages of a suite that does not.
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
