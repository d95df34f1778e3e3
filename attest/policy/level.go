package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// This file describes in words what a policy requires for a signature, and which
// protections it lacks. Commands and web pages show the description for a policy that is
// marked as insecure. No verdict depends on it.

const (
	// LevelMark is the prefix of the line that describes an insecure policy. The manual shows it,
	// so scripts may search for it.
	LevelMark = "insecure policy: "

	unisolated = "DO NOT RELY ON IT: builds without isolation count, and can read the rebuilder's key"
	witnesses  = "independent witnesses"
)

// Level describes the security level of a policy.
type Level struct {
	// Signs describes which builds are signed, such as "the publisher's build, confirmed by
	// 1 rebuilder". It may be empty.
	Signs string `json:"signs"`
	// Confirmed is true if all described suites require confirmed builds, which the
	// publisher and a rebuilder have built identically.
	Confirmed bool `json:"confirmed"`
	// Missing are the protections that the policy lacks, such as "a second admin".
	Missing []string `json:"missing"`
	// Unisolated is true if some suite counts votes even though the build could read the
	// rebuilder's key.
	Unisolated bool `json:"unisolated"`
}

// LevelOf returns the level of p, taking all its suites into account.
func LevelOf(p *Policy) Level {
	l := LevelLacks(p, !p.Witnessed())
	l.Confirmed = true
	var perSuite []string
	for i := range p.Suites {
		s := &p.Suites[i]
		l.Confirmed = l.Confirmed && s.ConfirmedBuilds
		perSuite = append(perSuite, describeSigning(s)+" (suite "+s.Name+")")
		l.Signs = describeSigning(s)
	}
	// If all suites sign alike, one description stands for all. Otherwise list each suite.
	if slices.ContainsFunc(p.Suites, func(s Suite) bool { return describeSigning(&s) != l.Signs }) {
		l.Signs = strings.Join(perSuite, "; ")
	}
	l.addMissingInSuites(p, "an index rule that requires rebuilds", func(s *Suite) bool {
		return slices.ContainsFunc(s.Indexes, func(x Index) bool { return x.Rule == attest.IndexReport })
	})
	return l
}

// LevelOfSuite returns the level of p for a release in the given suite. Signs and Confirmed
// describe that suite; the other fields are as for [LevelLacks]. A verifier may have witnesses
// of its own, so the caller determines whether the release is unwitnessed, that is, whether
// too few independent witnesses have cosigned the log.
func LevelOfSuite(p *Policy, suite string, unwitnessed bool) Level {
	l := LevelLacks(p, unwitnessed)
	if s, err := p.Suite(suite); err == nil {
		l.Signs = describeSigning(s)
		l.Confirmed = s.ConfirmedBuilds
	}
	return l
}

// LevelLacks returns a level that has only Missing and Unisolated set, for all suites of p. Use
// it for an index or an approval, whose signature does not stand for one build.
func LevelLacks(p *Policy, unwitnessed bool) Level {
	l := Level{Missing: []string{}}
	l.Unisolated = slices.ContainsFunc(p.Suites, func(s Suite) bool { return s.MinIsolation == attest.IsolationNone })
	l.addMissingInSuites(p, "isolation of builds", func(s *Suite) bool { return s.MinIsolation == attest.IsolationNone })
	l.addMissing("a signer", len(p.Signers) == 0)
	l.addMissing("a rebuilder", len(p.Rebuilders) == 0)
	l.addMissingInSuites(p, "a second operator", func(s *Suite) bool { return p.Operators(s) == 1 })
	l.addMissingInSuites(p, "agreement of most operators", func(s *Suite) bool { return 2*s.Threshold <= p.Operators(s) })
	l.addMissing("a second admin", len(p.Admins.Keys) == 1)
	l.addMissing("a second admin's signature", len(p.Admins.Keys) > 1 && p.Admins.Threshold == 1)
	l.addMissingInSuites(p, "a second approver", func(s *Suite) bool {
		return slices.ContainsFunc(s.Approvals, func(r ApprovalRule) bool { return r.Threshold == 1 })
	})
	l.addMissing(witnesses, unwitnessed)
	return l
}

func describeSigning(s *Suite) string {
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

// addMissingInSuites adds protection to l.Missing if lacks is true for any suite of p. If
// other suites have the protection, it appends the names of the suites that lack it.
func (l *Level) addMissingInSuites(p *Policy, protection string, lacks func(*Suite) bool) {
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

// String returns the description as one line, without [LevelMark].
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

// OfOldTrustFile returns the warning for a trust file that still contains the policy that l
// describes, although the admins have replaced it. serial is that policy's serial. Anyone
// with the keys of that policy can create evidence that such a file accepts.
func (l Level) OfOldTrustFile(serial uint64) string {
	text := fmt.Sprintf("until you replace the file with the admins' newest trust.json, it also accepts what policy %d allows, and any policy that its admins sign", serial)
	if l.Unisolated {
		return text + "; " + unisolated
	}
	return text
}

// ShortenLevel returns caveats, the warnings that accompany a verification result, without the
// "unwitnessed" caveat if the line about the insecure policy already mentions the
// witnesses. It is meant for text output; JSON keeps both caveats.
func ShortenLevel(caveats []string) []string {
	namesWitnesses := func(c string) bool { return strings.HasPrefix(c, LevelMark) && strings.Contains(c, witnesses) }
	if !slices.ContainsFunc(caveats, namesWitnesses) {
		return caveats
	}
	return slices.DeleteFunc(slices.Clone(caveats), func(c string) bool { return strings.HasPrefix(c, "unwitnessed: ") })
}

// DescribesLevel reports whether caveat is the line about an insecure policy, and does not warn
// of builds without isolation. Such a line only describes how reprosign is set up, and is
// no reason for a warning at each release.
func DescribesLevel(caveat string) bool {
	return strings.HasPrefix(caveat, LevelMark) && !strings.Contains(caveat, unisolated)
}
