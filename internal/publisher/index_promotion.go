package publisher

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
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
		if byPath[e.File] != nil {
			paths[e.SHA256] = e.File
		}
		return nil
	})
	for _, suite := range q.suitesThatDoNotCount() {
		if len(paths) == 0 {
			return
		}
		decisions, err := q.Conn.FileDecisions(ctx, []string{suite}, slices.Collect(maps.Keys(paths)))
		if err != nil {
			return
		}
		for _, d := range decisions {
			if file, asked := paths[d.File]; asked {
				*byPath[file] = fmt.Sprintf("%s: it was decided in suite %s, which does not count for this index; submit its source with --suite %s, "+
					"or ask the admins to give the index `also: [%[2]s]` (docs/guides/repositories.md#promote-a-package)", file, suite, q.as.Suite)
				delete(paths, d.File)
			}
		}
	}
}

// suitesThatDoNotCount returns the suites of the policy whose decisions cover nothing in the index.
func (q *indexRequest) suitesThatDoNotCount() []string {
	own, err := q.Policy.Suite(q.as.Suite)
	if err != nil {
		return nil
	}
	index, err := own.Index(q.as.Index)
	if err != nil {
		return nil
	}
	var others []string
	for _, s := range q.Policy.Suites {
		if s.Name != own.Name && !slices.Contains(index.Also, s.Name) {
			others = append(others, s.Name)
		}
	}
	return others
}
