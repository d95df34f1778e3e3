package coordinator

import (
	"cmp"
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// currentIndex is the last signed version of an index that is still in the newest policy.
type currentIndex struct {
	attest.IndexDecision

	// decision is the digest of the decision's envelope.
	decision attest.Digest
	rules    *policy.Index // the rules with which to read its files
}

// currentIndexes returns the last signed version of each index. It leaves out the indexes that the
// newest policy no longer has, because nobody can sign another version of them.
func currentIndexes(ctx context.Context, store Store, trust *policy.Chain) ([]currentIndex, error) {
	decisions, err := store.LastSignedIndexes(ctx)
	if err != nil {
		return nil, err
	}
	var current []currentIndex
	for _, envelope := range decisions {
		d, err := attest.ParseIndexDecision(envelope.Payload)
		if err != nil {
			return nil, err
		}
		rules := indexRules(&trust.Newest().Policy, d)
		if rules == nil {
			continue
		}
		// Prefer the rules under which the index was decided. They may have let the
		// publisher leave out package lists that are required now.
		if decidedUnder, known := trust.ByDigest(d.Policy); known {
			rules = cmp.Or(indexRules(&decidedUnder.Policy, d), rules)
		}
		current = append(current, currentIndex{d, envelope.Digest(), rules})
	}
	return current, nil
}

// indexRules returns the rules of p for the index that d is about, or nil if p has no such
// index.
func indexRules(p *policy.Policy, d attest.IndexDecision) *policy.Index {
	suite, err := p.Suite(d.Suite)
	if err != nil {
		return nil
	}
	rules, err := suite.Index(d.Index)
	if err != nil {
		return nil
	}
	return rules
}
