package publisher

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/status/verdict"
)

// explainOtherSuites rewrites the problems of files that another suite has decided. The signer looks only at
// the suites that count for the index. The verdict is complete without this, so errors are ignored.
func (q *indexRequest) explainOtherSuites(ctx context.Context, problems verdict.Problems) {
	if !problems.Has(verdict.Undecided) {
		return
	}
	undecided := map[attest.Digest]*verdict.Problem{}
	_ = q.index.Packages(func(e repoindex.Entry) error {
		if i := problems.Index(e.File); i >= 0 && problems[i].Kind == verdict.Undecided {
			undecided[e.SHA256] = &problems[i]
		}
		return nil
	})
	own, index, err := q.Policy.AdmitIndex(q.Name, q.as.Suite, q.as.Index)
	if err != nil {
		return
	}
	target := IndexTarget{own, index}
	for _, suite := range q.Policy.Suites {
		if target.counts(suite.Name) {
			continue
		}
		if len(undecided) == 0 {
			return
		}
		decisions, err := q.Conn.FileDecisions(ctx, []string{suite.Name}, slices.Collect(maps.Keys(undecided)))
		if err != nil {
			return
		}
		for _, d := range decisions {
			if p, asked := undecided[d.File]; asked {
				p.Why = fmt.Sprintf("it was decided in suite %s, which does not count for this index", suite.Name)
				p.Advice = otherSuiteAdvice(&q.Policy.Policy, target, &suite)
				delete(undecided, d.File)
			}
		}
	}
}
