package signindex

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

// undecidedFiles holds the packages of an index for which the signer found no decision. It
// maps the digest of each to its problem in the verdict.
type undecidedFiles map[attest.Digest]*verdict.Problem

func (u undecidedFiles) digests() []attest.Digest { return slices.Collect(maps.Keys(u)) }

// explainUndecided tries to give a more precise reason to the problems of kind
// [verdict.Undecided], for which the signer found no decision to sign the file. The file
// may have a decision all the same, because the signer looks it up only by its listed name,
// and only in the suites whose packages the index accepts. The explanation is optional, so
// errors are ignored.
func (q *Request) explainUndecided(ctx context.Context, problems verdict.Problems) {
	if !problems.Has(verdict.Undecided) {
		return
	}
	undecided := undecidedFiles{}
	_ = q.index.Packages(func(e repoindex.Entry) error {
		if i := problems.Index(e.File); i >= 0 && problems[i].Kind == verdict.Undecided {
			undecided[e.SHA256] = &problems[i]
		}
		return nil
	})
	suite, index, err := q.Policy.AdmitIndex(q.Name, q.IndexName.Suite, q.IndexName.Index)
	if err != nil || len(undecided) == 0 {
		return
	}
	target := Target{suite, index}
	q.explainOtherNames(ctx, target, undecided)
	q.explainOtherSuites(ctx, target, undecided)
}

// explainOtherNames rewrites the problems of files that were decided for target under
// another file name, and deletes them from undecided. It examines at most maxExplained
// decisions.
func (q *Request) explainOtherNames(ctx context.Context, target Target, undecided undecidedFiles) {
	decisions, err := q.Conn.FileDecisions(ctx, target.CountedSuites(), undecided.digests())
	if err != nil {
		return
	}
	for _, d := range decisions[:min(len(decisions), maxExplained)] {
		p, isUndecided := undecided[d.File]
		if !isUndecided || d.Evidence != bus.EvidenceReady {
			continue
		}
		decided := findDecidedName(ctx, q.Client, d)
		if decided == "" || decided == path.Base(p.Path) {
			continue // The signer may not have read the decision yet.
		}
		p.Why = "it was signed under the name " + artifactname.Short(decided)
		p.Advice = "publish it under that name"
		// The log qualifies a name that can recur in every release, as in
		// hello@1.2@amd64@hello.deb. Short returns the last part.
		if artifactname.IsQualified(decided) {
			p.Why += ", which lacks the version, so it cannot count as rebuilt in an index"
			p.Advice = "add the version to the file's name in the build and release a new version, or ask the admins to exempt this file"
		}
		delete(undecided, d.File)
	}
}

// findDecidedName returns the name of d.File in the verified evidence of d.Release. It
// returns "" if the evidence is unavailable, does not verify, or lacks the file.
func findDecidedName(ctx context.Context, c *publisher.Client, d bus.FileDecision) string {
	report, _, err := c.VerifyReleaseOf(ctx, d.Release, d.File)
	if err != nil {
		return ""
	}
	for _, file := range report.Decision.Files() {
		if file.SHA256 == d.File {
			return file.Name
		}
	}
	return ""
}

// explainOtherSuites rewrites the problems of the files that were decided in a suite that does not count for target.
func (q *Request) explainOtherSuites(ctx context.Context, target Target, undecided undecidedFiles) {
	for _, suite := range q.Policy.Suites {
		if target.CountsSuite(suite.Name) || len(undecided) == 0 {
			continue
		}
		decisions, err := q.Conn.FileDecisions(ctx, []string{suite.Name}, undecided.digests())
		if err != nil {
			return
		}
		for _, d := range decisions {
			if p, isUndecided := undecided[d.File]; isUndecided {
				p.Why = fmt.Sprintf("it was decided in suite %s, which does not count for this index", suite.Name)
				p.Advice = otherSuiteAdvice(&q.Policy.Policy, target, &suite)
				delete(undecided, d.File)
			}
		}
	}
}
