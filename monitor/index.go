package monitor

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/policydiff"
)

// looser says in which ways a policy permits more for a suite's indexes than the
// policies before it did: each index is compared with what was said of it last.
func looser(before []*policy.Version, next *policy.Policy) (ways []string) {
	for i := range next.Suites {
		s := &next.Suites[i]
		for _, c := range s.Certificates {
			if c.Use == policy.UseIndex && moved(before, s.Name, c) {
				ways = append(ways, fmt.Sprintf("index %s of suite %s gets certificate %s, which clients trust for something else", c.Index, s.Name, c.Fingerprint))
			}
			if c.Use == policy.UseArtifacts && c.Shared && signsIndex(next, c.Fingerprint) && moved(before, s.Name, c) {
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

// moved reports whether the last policy that named a certificate did not name it for this use.
// Clients see no difference, but the rule and the history of the other index no longer apply.
func moved(before []*policy.Version, suite string, c policy.Certificate) bool {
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

// looserIndex says in which ways an index may be signed that it could not be before.
func looserIndex(suite, nextSuite *policy.Suite, x, next policy.Index) (ways []string) {
	// Who may ask has no part in what may be signed.
	x.Publishers, next.Publishers = nil, nil
	for _, c := range policydiff.CompareIndex(x, next) {
		if c.Loosens {
			ways = append(ways, c.Text)
		}
	}
	shared := func(c policy.Certificate) bool { return c.Shared }
	if slices.ContainsFunc(nextSuite.IndexCertificates(x.Name), shared) && !slices.ContainsFunc(suite.IndexCertificates(x.Name), shared) {
		ways = append(ways, "its certificate becomes shared")
	}
	return ways
}

// overtaken reports whether an index decision follows on one that was the newest
// once: two signers decided, and the other one came first. That is no fault, and
// nothing may be signed on it.
func (a *auditor) overtaken(fact *translog.Fact) bool {
	d, err := fact.IndexDecision()
	if err != nil || fact.Kind != translog.KindIndexDecision {
		return false
	}
	newest, decided := a.follower.Newest(d.Suite, d.Index)
	before, known := a.follower.IndexDecision(d.Previous)
	return decided && d.Previous != newest.Statement && (d.Previous.IsZero() || known && before.Decision.Suite == d.Suite && before.Decision.Index == d.Index)
}

// indexSignatures returns how many signatures a fact says were made over an index.
func indexSignatures(fact *translog.Fact) (certificate string, made int64) {
	if fact.Kind != translog.KindIndexSigned || fact.Index == nil {
		return "", 0
	}
	s, err := fact.IndexSigned()
	if err != nil {
		return "", 0
	}
	return s.Certificate, int64(len(s.Signatures))
}
