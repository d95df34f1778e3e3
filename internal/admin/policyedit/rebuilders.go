package policyedit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// addRebuilder adds the rebuilder of the join request r to p, and its operator to the
// admins if r has an admin key. A new operator takes part in all suites. An additional
// rebuilder of an existing operator joins the suites of that operator.
func addRebuilder(p *policy.Policy, r policydiff.JoinRequest) error {
	existing := policydiff.RebuildersOf(p, r.Operator)
	if err := checkOperator(p, r, existing); err != nil {
		return err
	}
	for i := range p.Suites {
		s := &p.Suites[i]
		inSuite := func(other *policy.Rebuilder) bool { return slices.Contains(s.Rebuilders, other.Key.Name()) }
		if existing == nil || slices.ContainsFunc(existing, inSuite) {
			s.Rebuilders = append(s.Rebuilders, r.Party())
		}
	}
	p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{
		Architectures: r.Architectures, Key: r.Key, NATS: r.NATS, Operator: r.Operator, ValidFrom: p.Issued, ValidUntil: p.Expires,
	})
	if r.Admin != nil {
		p.Admins.Keys = append(p.Admins.Keys, *r.Admin)
	}
	return nil
}

// checkOperator rejects a request for a further rebuilder (one that is not named like its
// operator) if the operator is unknown or the request has an admin key. It also rejects a
// second rebuilder of an operator for the same architecture, because two different votes
// would cancel that operator's vote. existing holds the operator's rebuilders in p.
func checkOperator(p *policy.Policy, r policydiff.JoinRequest, existing []*policy.Rebuilder) error {
	if r.IsFurtherRebuilder() && existing == nil {
		return failure.Advise(
			failure.Usagef("%s asks to be a rebuilder of operator %s, but the policy has the operators %s", r.Party(), r.Operator, strings.Join(policydiff.Operators(p), ", ")),
			"nothing was changed; add the request of that operator first, or ask for a request with the right --operator")
	}
	if r.IsFurtherRebuilder() && r.Admin != nil {
		return failure.Advise(failure.Usagef("%s is a further rebuilder of operator %s, and cannot bring an admin key", r.Party(), r.Operator),
			"nothing was changed; ask for a request without --admin")
	}
	for _, other := range existing {
		for _, architecture := range r.Architectures {
			if !slices.Contains(other.Architectures, architecture) {
				continue
			}
			return failure.Advise(
				failure.Usagef("operator %s has the rebuilder %s for %s already; a second one would build everything again, and could cancel that operator's vote",
					r.Operator, other.Key.Name(), architecture),
				"nothing was changed; the operator adds a machine without the admins, with reprosign invite rebuilder --to KEY on the machine of %s", other.Key.Name())
		}
	}
	return nil
}

// replaceRebuilder gives the rebuilder old the keys of the join request r. The rebuilder
// keeps its operator.
func replaceRebuilder(p *policy.Policy, old *policy.Rebuilder, r policydiff.JoinRequest) error {
	// The admin asks the operator that a request names to confirm it, so that must be the
	// rebuilder's real operator.
	if r.IsFurtherRebuilder() && r.Operator != old.Operator {
		return failure.Advise(failure.Usagef("rebuilder %s belongs to operator %s, but the request names operator %s", r.Party(), old.Operator, r.Operator),
			"nothing was changed; ask %s whether the request is theirs", old.Operator)
	}
	old.Key = r.Key
	old.NATS = r.NATS
	old.ValidFrom = p.Issued
	old.ValidUntil = p.Expires
	if r.Admin != nil {
		if i := indexOf(p.Admins.Keys, r.Admin.Name()); i >= 0 {
			p.Admins.Keys[i] = *r.Admin
		}
	}
	return nil
}

// duplicateRebuilderWarnings returns a warning for each operator whose rebuilders build the same releases.
func duplicateRebuilderWarnings(p *policy.Policy) (warnings []string) {
	for _, operator := range policydiff.Operators(p) {
		if description := policydiff.DescribeDuplicates(p, operator); description != "" {
			warnings = append(warnings, description+"; "+policydiff.DuplicatesAdvice)
		}
	}
	return warnings
}

// understaffedArchitectureWarnings returns a warning for each suite and architecture that a
// change leaves with some operators, but fewer than the threshold. That can happen because
// the threshold is derived from all operators of a suite, whichever architectures they
// build.
func understaffedArchitectureWarnings(before, after *policy.Policy) (warnings []string) {
	for _, architecture := range architecturesOf(after) {
		for i := range after.Suites {
			s := &after.Suites[i]
			n := votesFor(after, s, architecture).total()
			if n == 0 || n >= s.Threshold {
				continue
			}
			old, err := before.Suite(s.Name)
			if err == nil && old.Threshold == s.Threshold && votesFor(before, old, architecture).total() == n {
				continue // the admins were warned when this began
			}
			warnings = append(warnings, fmt.Sprintf("suite %s requires %d operators, but has only %d for %s; it refuses releases for %[4]s until more operators build them",
				s.Name, s.Threshold, n, architecture))
		}
	}
	return warnings
}

// architecturesOf returns the sorted architectures that any rebuilder of p builds.
func architecturesOf(p *policy.Policy) []string {
	var architectures []string
	for i := range p.Rebuilders {
		architectures = append(architectures, p.Rebuilders[i].Architectures...)
	}
	slices.Sort(architectures)
	return slices.Compact(architectures)
}

// votesFor returns the operators that may vote on a release of suite for architecture. Each has one
// vote, however many rebuilders it runs.
func votesFor(p *policy.Policy, suite *policy.Suite, architecture string) contributions {
	votes := contributions{}
	for _, r := range p.Invited(suite, architecture) {
		votes[r.Operator] = 1
	}
	return votes
}
