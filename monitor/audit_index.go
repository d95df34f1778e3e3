package monitor

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// loosenedIndexRules describes how the policy next loosens the rules for repository
// indexes, compared with the policies in before, which are ordered oldest first. Package
// managers do not show such a change, so the monitor reports it.
//
// It compares each index with the newest earlier policy that has it. It also reports a
// certificate that had another use and starts to sign an index, and an index's certificate
// that starts to sign a suite's files too.
func loosenedIndexRules(before []*policy.Version, next *policy.Policy) (ways []string) {
	for i := range next.Suites {
		s := &next.Suites[i]
		for _, c := range s.Certificates {
			if c.Use == policy.UseIndex && changedUse(before, s.Name, c) {
				ways = append(ways, fmt.Sprintf("index %s of suite %s gets certificate %s, which clients trust for something else", c.Index, s.Name, c.Fingerprint))
			}
			// A certificate of an index starts to sign this suite's files too.
			if c.Use == policy.UseArtifacts && c.Shared && signsIndex(next, c.Fingerprint) && changedUse(before, s.Name, c) {
				ways = append(ways, fmt.Sprintf("the files of suite %s get certificate %s, which clients trust for an index", s.Name, c.Fingerprint))
			}
		}
		for j := range s.Indexes {
			for _, old := range slices.Backward(before) {
				suite, err := old.Suite(s.Name)
				if err != nil {
					continue
				}
				if x, err := suite.Index(s.Indexes[j].Name); err == nil {
					for _, way := range looserIndex(suite, s, *x, s.Indexes[j]) {
						ways = append(ways, fmt.Sprintf("index %s of suite %s: %s", x.Name, s.Name, way))
					}
					break
				}
			}
		}
	}
	return ways
}

// signsIndex reports whether a certificate signs any index of a policy.
func signsIndex(p *policy.Policy, fingerprint string) bool {
	return slices.ContainsFunc(p.Suites, func(s policy.Suite) bool {
		return slices.ContainsFunc(s.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseIndex && c.Fingerprint == fingerprint })
	})
}

// changedUse reports whether the certificate c of suite has moved. It looks at the newest
// policy in before that names c, and returns true if c never appears there with the same
// suite and index. If a certificate moves to another index, clients see no difference, but
// the rules and the history of the former index no longer apply.
func changedUse(before []*policy.Version, suite string, c policy.Certificate) bool {
	for _, old := range slices.Backward(before) {
		named := false
		for _, s := range old.Suites {
			for _, was := range s.Certificates {
				if was.Fingerprint != c.Fingerprint {
					continue
				}
				if s.Name == suite && was.Index == c.Index {
					return false
				}
				named = true
			}
		}
		if named {
			return true
		}
	}
	return false
}

// looserIndex describes how an index's new rules allow more to be signed than its earlier
// rules. old is the index in oldSuite, and next is the same index in nextSuite.
func looserIndex(oldSuite, nextSuite *policy.Suite, old, next policy.Index) (ways []string) {
	// Who may request a signature does not affect what may be signed.
	old.Publishers, next.Publishers = nil, nil
	for _, c := range policydiff.CompareIndex(old, next) {
		if c.Loosens {
			ways = append(ways, c.Text)
		}
	}
	shared := func(c policy.Certificate) bool { return c.Shared }
	if slices.ContainsFunc(nextSuite.IndexCertificates(old.Name), shared) && !slices.ContainsFunc(oldSuite.IndexCertificates(old.Name), shared) {
		ways = append(ways, "its certificate becomes shared")
	}
	return ways
}

// lostRace reports whether fact is an index decision that names an outdated predecessor: an
// older decision about the same index, or none although the log has one. That happens if
// two signers decide concurrently and the other decision is logged first. It is not a
// fault, but nothing may be signed for the losing decision.
func (a *auditor) lostRace(fact *translog.Fact) bool {
	d, err := fact.IndexDecision()
	if err != nil || fact.Kind != translog.KindIndexDecision {
		return false
	}
	newest, decided := a.follower.Newest(d.Suite, d.Index)
	predecessor, known := a.follower.IndexDecision(d.Previous)
	// The index has a decision that d does not follow. Instead, d follows no decision, or an
	// older decision about the same index.
	return decided && d.Previous != newest.Statement && (d.Previous.IsZero() || known && predecessor.Decision.Suite == d.Suite && predecessor.Decision.Index == d.Index)
}

// examineIndex returns an alarm if fact, the log entry at position entry, is a decision
// whose numbers or dates break the rules of its index. The follower, the monitor's reader
// of the log, must have accepted the entry. The check needs no evidence, so it also covers
// decisions that are never signed.
func (a *auditor) examineIndex(entry int64, fact *translog.Fact) []Alarm {
	if fact.Kind != translog.KindIndexDecision {
		return nil
	}
	d, _ := fact.IndexDecision() // the follower has parsed it
	err := a.checkIndex(d)
	if err == nil {
		return nil
	}
	return []Alarm{alarm(ForbiddenIndex, fmt.Sprintf("entry %d", entry), "log entry %d: %v", entry, err).withEntry(entry, attest.Digest{})}
}

// checkIndex returns an error if the numbers or dates in a decision break the rules of its index.
func (a *auditor) checkIndex(d attest.IndexDecision) error {
	rules, err := a.rulesOf(d)
	if err != nil {
		return err
	}
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return err
	}
	if err := indexformat.CheckCounts(d, rules); err != nil {
		return fmt.Errorf("decision about index %s of suite %s: %w", d.Index, d.Suite, err)
	}
	if err := format.CheckDates(indexformat.DatesOf(d), rules, d.Decided); err != nil {
		return fmt.Errorf("decision about index %s of suite %s: %w", d.Index, d.Suite, err)
	}
	return nil
}

// rulesOf returns the rules by which an index was decided.
func (a *auditor) rulesOf(d attest.IndexDecision) (*policy.Index, error) {
	_, suite, err := a.suite(d.Policy, d.Suite)
	if err != nil {
		return nil, err
	}
	return suite.Index(d.Index)
}

// indexDecision converts a logged decision about an index to the form that the auditor uses
// for all kinds of decisions.
func (a *auditor) indexDecision(x translog.IndexState) (*decision, error) {
	d := x.Decision
	version, suite, err := a.suite(d.Policy, d.Suite)
	if err != nil {
		return nil, err
	}
	return &decision{
		subject:   subject{Index: x.Statement},
		name:      fmt.Sprintf("index %s of suite %s (request %s)", d.Index, d.Suite, d.Request.Short()),
		statement: x.Statement,
		entry:     x.Index,
		at:        d.Decided,
		policy:    version,
		evidence:  evidencePath("indexes", d.Request),
		maySign: func(certificate string) error {
			if !slices.ContainsFunc(suite.IndexCertificates(d.Index), func(c policy.Certificate) bool { return c.Fingerprint == certificate }) {
				return fmt.Errorf("the certificate is %w for index %s of suite %s", policy.ErrUnknown, d.Index, d.Suite)
			}
			return a.checkIndex(d)
		},
	}, nil
}
