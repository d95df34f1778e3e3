// Package level says in words what a policy requires for a signature, and which protections it lacks.
// Commands and pages show this for a policy that is marked as insecure. No verdict depends on it.
package level

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

const (
	// Mark begins the line about an insecure policy. Released programs print it too, so scripts look for it.
	Mark = "insecure policy: "

	unisolated = "DO NOT RELY ON IT: builds without isolation count, and can read the rebuilder's key"
	witnesses  = "independent witnesses"
)

// Level describes a policy.
type Level struct {
	// Signs says what is signed, such as "the publisher's build, confirmed by 1 rebuilder". It may be empty.
	Signs string `json:"signs"`
	// Confirmed says that the suites in question require confirmed builds.
	Confirmed bool `json:"confirmed"`
	// Missing are the protections that the policy lacks, such as "a second admin".
	Missing []string `json:"missing"`
	// Unisolated says that votes count even if the build could read the rebuilder's key.
	Unisolated bool `json:"unisolated"`
}

// Of describes a whole policy.
func Of(p *policy.Policy) Level {
	l := Lacks(p, !p.Witnessed())
	l.Confirmed = true
	var each []string
	for i := range p.Suites {
		s := &p.Suites[i]
		l.Confirmed = l.Confirmed && s.ConfirmedBuilds
		each = append(each, describeSigning(s)+" (suite "+s.Name+")")
		l.Signs = describeSigning(s)
	}
	if slices.ContainsFunc(p.Suites, func(s policy.Suite) bool { return describeSigning(&s) != l.Signs }) {
		l.Signs = strings.Join(each, "; ")
	}
	l.addMissingInSuites(p, "an index rule that requires rebuilds", func(s *policy.Suite) bool {
		return slices.ContainsFunc(s.Indexes, func(x policy.Index) bool { return x.Rule == attest.IndexReport })
	})
	return l
}

// OfSuite describes a policy for a release of one suite. A verifier may have witnesses of its own, so
// the caller says whether the release is unwitnessed.
func OfSuite(p *policy.Policy, suite string, unwitnessed bool) Level {
	l := Lacks(p, unwitnessed)
	if s, err := p.Suite(suite); err == nil {
		l.Signs = describeSigning(s)
		l.Confirmed = s.ConfirmedBuilds
	}
	return l
}

// Lacks is [OfSuite] for an index or an approval, whose signature does not stand for one build.
func Lacks(p *policy.Policy, unwitnessed bool) Level {
	l := Level{Missing: []string{}}
	l.Unisolated = slices.ContainsFunc(p.Suites, func(s policy.Suite) bool { return s.MinIsolation == attest.IsolationNone })
	l.addMissingInSuites(p, "isolation of builds", func(s *policy.Suite) bool { return s.MinIsolation == attest.IsolationNone })
	l.addMissing("a signer", len(p.Signers) == 0)
	l.addMissing("a rebuilder", len(p.Rebuilders) == 0)
	l.addMissingInSuites(p, "a second operator", func(s *policy.Suite) bool { return p.Operators(s) == 1 })
	l.addMissingInSuites(p, "agreement of most operators", func(s *policy.Suite) bool { return 2*s.Threshold <= p.Operators(s) })
	l.addMissing("a second admin", len(p.Admins.Keys) == 1)
	l.addMissing("a second admin's signature", len(p.Admins.Keys) > 1 && p.Admins.Threshold == 1)
	l.addMissingInSuites(p, "a second approver", func(s *policy.Suite) bool {
		return slices.ContainsFunc(s.Approvals, func(r policy.ApprovalRule) bool { return r.Threshold == 1 })
	})
	l.addMissing(witnesses, unwitnessed)
	return l
}

func describeSigning(s *policy.Suite) string {
	switch {
	case s.ConfirmedBuilds && s.Threshold == 1:
		return "the publisher's build, confirmed by 1 rebuilder"
	case s.ConfirmedBuilds:
		return fmt.Sprintf("the publisher's build, confirmed by %d operators", s.Threshold)
	case s.Threshold == 1:
		return "what 1 rebuilder builds"
	}
	return fmt.Sprintf("what %d operators build identically", s.Threshold)
}

func (l *Level) addMissing(protection string, missing bool) {
	if missing {
		l.Missing = append(l.Missing, protection)
	}
}

// addMissingInSuites adds a protection that suites lack, and names these suites if others have it.
func (l *Level) addMissingInSuites(p *policy.Policy, protection string, lacks func(*policy.Suite) bool) {
	var names []string
	for i := range p.Suites {
		if lacks(&p.Suites[i]) {
			names = append(names, p.Suites[i].Name)
		}
	}
	if len(names) < len(p.Suites) {
		protection += " (in " + strings.Join(names, " and ") + ")"
	}
	l.addMissing(protection, names != nil)
}

// String returns the description as one line, without [Mark].
func (l Level) String() string {
	var parts []string
	if l.Unisolated {
		parts = append(parts, unisolated)
	}
	if l.Signs != "" {
		parts = append(parts, "signs "+l.Signs)
	}
	if len(l.Missing) > 0 {
		parts = append(parts, "missing: "+strings.Join(l.Missing, ", "))
	}
	if parts == nil {
		return "its admins have marked it so, although it meets all rules"
	}
	return strings.Join(parts, "; ")
}

// OfOldTrustFile says what it means that a trust file still has the described policy, although the
// admins have replaced it. Whoever has the keys of that policy can make evidence for such a file.
func (l Level) OfOldTrustFile(serial uint64) string {
	text := fmt.Sprintf("until you replace the file with the admins' newest trust.json, it also accepts what policy %d allows, and any policy that its admins sign", serial)
	if l.Unisolated {
		return text + "; " + unisolated
	}
	return text
}

// Shorten leaves out the caveat about witnesses if the line about the policy names them already.
// It is for text; JSON keeps both caveats.
func Shorten(caveats []string) []string {
	namesWitnesses := func(c string) bool { return strings.HasPrefix(c, Mark) && strings.Contains(c, witnesses) }
	if !slices.ContainsFunc(caveats, namesWitnesses) {
		return caveats
	}
	return slices.DeleteFunc(slices.Clone(caveats), func(c string) bool { return strings.HasPrefix(c, "unwitnessed: ") })
}

// Describes reports whether a caveat only describes the installation, and so is no reason for a warning at each release.
func Describes(caveat string) bool {
	return strings.HasPrefix(caveat, Mark) && !strings.Contains(caveat, unisolated)
}
