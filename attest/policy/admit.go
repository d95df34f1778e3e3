package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// ErrNotInForce indicates that a policy has expired or is not valid yet, so no release may
// be opened or decided under it.
var ErrNotInForce = errors.New("policy is not in force")

// ErrTooFewOperators matches the error of [Policy.Admit] for an architecture that too few operators
// rebuild to reach the threshold.
var ErrTooFewOperators = errors.New("too few operators rebuild the architecture")

// tooFewOperatorsError matches [ErrTooFewOperators], but has the message of the embedded
// error.
type tooFewOperatorsError struct{ error }

// Is implements errors.Is.
func (tooFewOperatorsError) Is(target error) bool { return target == ErrTooFewOperators }

// InForce returns nil if releases may be opened and decided under the policy at time at. It
// returns an error that wraps [ErrNotInForce] if the policy has expired, or if its issue
// time is more than [Grace] after at. The tolerance allows for an admin's clock being
// ahead.
func (p *Policy) InForce(at attest.Time) error {
	if at >= p.Expires {
		return fmt.Errorf("%w: policy %d expired at %v; the admins must sign its successor", ErrNotInForce, p.Serial, p.Expires)
	}
	if at.Add(Grace) < p.Issued {
		return fmt.Errorf("%w: policy %d is issued at %v, and the time is %v", ErrNotInForce, p.Serial, p.Issued, at)
	}
	return nil
}

// Invited returns the rebuilders that are asked to vote on a release: those that suite
// lists and that build for architecture, in the policy's order. It does not check whether
// their keys are valid.
func (p *Policy) Invited(suite *Suite, architecture string) []*Rebuilder {
	invited := make([]*Rebuilder, 0, len(suite.Rebuilders))
	for i := range p.Rebuilders {
		r := &p.Rebuilders[i]
		if slices.Contains(suite.Rebuilders, r.Key.Name()) && slices.Contains(r.Architectures, architecture) {
			invited = append(invited, r)
		}
	}
	return invited
}

// A recipe of the back-end commandBackend gives the digest of its executable in the
// parameter commandDigest.
const (
	commandBackend = "command"
	commandDigest  = "sha256"
)

// Admit returns an error if the policy does not allow a release for the publisher's request
// r. It checks the request against the rules of its publisher and its suite (a group of
// releases with common rules), and that enough operators run rebuilders for its
// architecture. It does not check [Policy.InForce].
//
// The caller must already have checked that r is well-formed and verified its signature.
func (p *Policy) Admit(r attest.Request) error {
	if err := p.checkHasSigner(); err != nil {
		return err
	}
	suite, err := p.checkRequest(&r)
	if err != nil {
		return err
	}
	invited := p.Invited(suite, r.Architecture)
	return suite.checkEnoughOperators(countOperators(invited), r.Architecture)
}

// checkRequest is [Policy.Admit] without the checks that the policy has a signer and enough operators.
// It returns the request's suite.
func (p *Policy) checkRequest(r *attest.Request) (*Suite, error) {
	publisher, err := p.Publisher(r.Publisher)
	if err != nil {
		return nil, err
	}
	suite, err := p.Suite(r.Suite)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(publisher.Suites, suite.Name) {
		return nil, fmt.Errorf("publisher %q may not request releases of suite %q; the policy lists its suites", r.Publisher, suite.Name)
	}
	if !slices.ContainsFunc(publisher.Sources, func(pattern string) bool { return matchesSource(pattern, r.Source) }) {
		return nil, fmt.Errorf("publisher %q may not request releases of source %q; the policy lists its source names", r.Publisher, clip(r.Source))
	}
	backend := r.Recipe.Backend
	if !slices.Contains(suite.Backends, backend) {
		return nil, fmt.Errorf("suite %q does not build with back-end %q; the policy lists its back-ends", suite.Name, clip(backend))
	}
	if err := suite.checkClaims(r); err != nil {
		return nil, err
	}
	if err := suite.checkGitRequest(r); err != nil {
		return nil, err
	}
	if err := p.checkDerivations(suite, r.Recipe); err != nil {
		return nil, err
	}
	if backend == commandBackend && suite.Recipes != nil {
		executable, err := attest.ParseDigest(r.Recipe.Parameters[commandDigest])
		if err != nil || !slices.Contains(suite.Recipes, executable) {
			return nil, fmt.Errorf("suite %q does not allow the executable of this recipe; the policy lists its recipes by their executable's SHA-256", suite.Name)
		}
	}
	return suite, nil
}

// checkEnoughOperators returns an error if operators, the number of operators that rebuild
// architecture, is below the suite's threshold.
func (s *Suite) checkEnoughOperators(operators int, architecture string) error {
	if operators < s.Threshold {
		err := fmt.Errorf("%s suite %q for architecture %q, %d needed to agree; rebuilders list their architectures in the policy",
			plural(operators, "operator rebuilds", "operators rebuild"), s.Name, clip(architecture), s.Threshold)
		return tooFewOperatorsError{err}
	}
	return nil
}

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
