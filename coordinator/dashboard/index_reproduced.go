package dashboard

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

// policyHistory holds policies by their digests.
type policyHistory map[attest.Digest]*policy.Policy

// history returns the policies in envelopes, apart from those that this program cannot parse.
func (p *policyCache) history(envelopes []*attest.Envelope) policyHistory {
	all := policyHistory{}
	for _, e := range envelopes {
		if parsed, err := p.parse(e); err == nil {
			all[e.Digest()] = parsed
		}
	}
	return all
}

// provesReproduced reports whether the policies prove that two builds agree on every
// covered package of the index v. A package is covered if its file has a logged decision.
//
// It applies the verifier's rule. A package may have been decided under the policy of v
// or under any earlier policy. So all these policies must be known, and each must require
// a second build in the suites that [policyHistory.coveringSuites] returns.
func (h policyHistory) provesReproduced(v coordinator.IndexView) bool {
	suites := h.coveringSuites(v)
	if suites == nil {
		return false
	}
	acceptsSingleBuild := func(s policy.Suite) bool {
		return slices.Contains(suites, s.Name) && !policy.ReproducedBySuite(s.Threshold, s.ConfirmedBuilds)
	}
	for digest := v.Policy; !digest.IsZero(); digest = h[digest].Previous {
		if h[digest] == nil || slices.ContainsFunc(h[digest].Suites, acceptsSingleBuild) {
			return false
		}
	}
	return true
}

// coveringSuites returns the suites whose decisions can cover packages of v. It returns nil
// if the policy of v is unknown, or lacks the suite or the index.
func (h policyHistory) coveringSuites(v coordinator.IndexView) []string {
	indexPolicy := h[v.Policy]
	if indexPolicy == nil {
		return nil
	}
	suite, err := indexPolicy.Suite(v.Suite)
	if err != nil {
		return nil
	}
	index, err := suite.Index(v.Index)
	if err != nil {
		return nil
	}
	return append([]string{suite.Name}, index.Also...)
}
