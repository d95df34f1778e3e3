package publisher

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/pure/rpmname"
	"github.com/reprosign/reprosign/internal/status/reason"
)

// explainOtherSuites rewrites the lines of a verdict about files that another suite has decided. The signer
// looks only at the suites that count for the index. The verdict is complete without this, so errors are ignored.
func (q *indexRequest) explainOtherSuites(ctx context.Context, lines []string) {
	byPath := map[string]*string{}
	for i, line := range lines {
		if file, found := reason.UndecidedPackage(line); found {
			byPath[file] = &lines[i]
		}
	}
	if len(byPath) == 0 {
		return
	}
	paths := map[attest.Digest]string{}
	_ = q.index.Packages(func(e repoindex.Entry) error {
		if file := rpmname.Abbreviate(e.File); byPath[file] != nil {
			paths[e.SHA256] = file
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
		if len(paths) == 0 {
			return
		}
		decisions, err := q.Conn.FileDecisions(ctx, []string{suite.Name}, slices.Collect(maps.Keys(paths)))
		if err != nil {
			return
		}
		for _, d := range decisions {
			if file, asked := paths[d.File]; asked {
				*byPath[file] = fmt.Sprintf("%s: it was decided in suite %s, which does not count for this index; %s",
					file, suite.Name, otherSuiteAdvice(&q.Policy.Policy, target, &suite))
				delete(paths, d.File)
			}
		}
	}
}
