package submit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// listedVersion is a version of a source, for one architecture, whose files an index lists.
type listedVersion struct {
	source, version, architecture string
}

func (v listedVersion) String() string { return v.source + " " + v.version + " " + v.architecture }

func compareByString(a, b listedVersion) int { return cmp.Compare(a.String(), b.String()) }

// SubmitListed requests a new release of each version of a Git project that a signed index
// lists, so that new operators build it too. s.Name is the project, without a tag. Unless
// s.Again is set, SubmitListed skips the versions that all operators have built. It
// requires c.Policy and c.Trust.
//
// A version that cannot be requested does not stop the others. The batch has the releases
// that were requested, and failures has an error for each version that could not be
// verified or requested.
func (c *Client) SubmitListed(ctx context.Context, s Source) (batch Batch, failures []error) {
	defer c.Progress.Idle()
	s.Statement.Publisher = c.Name
	project, suite, err := c.listedProject(ctx, s)
	if err != nil {
		return Batch{}, []error{err}
	}
	versions, err := c.listedVersions(ctx, s.Statement, project)
	if err != nil {
		return Batch{}, []error{err}
	}
	for _, v := range slices.SortedFunc(maps.Keys(versions), compareByString) {
		reports, err := c.verifyListed(ctx, versions[v])
		if ctx.Err() != nil {
			return Batch{}, []error{ctx.Err()}
		}
		if err != nil {
			err = fmt.Errorf("verifying the earlier release of %v: %w", v, err)
			failures = append(failures, failure.Advise(err, "if the version is good, submit its tag with --again"))
			continue
		}
		isComplete := func(r *evidence.Report) bool { return c.hasAllOperators(suite, r) }
		if !s.Again && slices.ContainsFunc(reports, isComplete) {
			c.Progress.Notef("%v: all operators have built it already", v)
			continue
		}
		submitted, err := c.submitTagAgain(ctx, s, project, reports[0].Request)
		if err != nil {
			failures = append(failures, fmt.Errorf("%v: %w", v, err))
			continue
		}
		batch.Releases = append(batch.Releases, submitted)
	}
	return batch, failures
}

func (c *Client) listedProject(ctx context.Context, s Source) (gitsource.Project, *policy.Suite, error) {
	if s.Statement.Suite == "" {
		return gitsource.Project{}, nil, failure.New(failure.Usage, ErrNoSuite)
	}
	if !gitsource.IsTarget(s.Name) {
		return gitsource.Project{}, nil, failure.Advise(failure.Usagef("--listed requires git+URL or a checkout"),
			"submit each version of another source with --again; reprosign publish names the packages that need it")
	}
	project, err := gitsource.ParseProject(ctx, s.Name)
	if err != nil {
		return gitsource.Project{}, nil, err
	}
	suite, err := c.gitSuite(s.Statement.Suite)
	return project, suite, err
}

// listedVersions returns the listed versions of project, each with one decision for each of
// its releases. If wanted.Source is set, only that source counts. Otherwise a source counts
// if it has the project's name, or if one of its listed releases may come from the project.
// All versions of such a source that were built from Git count, because earlier releases
// may name another copy of the repository.
func (c *Client) listedVersions(ctx context.Context, wanted attest.Request, project gitsource.Project) (map[listedVersion][]bus.FileDecision, error) {
	decisions, err := c.listedDecisions(ctx, wanted.Suite)
	if err != nil {
		return nil, err
	}
	versions := map[listedVersion][]bus.FileDecision{}
	belongsToProject := map[string]bool{} // by source
	isProject := func(source string, origin attest.GitSource) bool {
		if wanted.Source != "" {
			return source == wanted.Source
		}
		return source == project.Name() || project.MayHave(origin)
	}
	for _, d := range decisions {
		opened, err := fetchOpened(ctx, c.Conn, d.Release)
		if err != nil {
			return nil, err
		}
		q, err := attest.ParseRequest(opened.request.Payload)
		if err != nil {
			return nil, err
		}
		origin, isGit := q.Recipe.Git()
		if !isGit {
			continue
		}
		v := listedVersion{q.Source, q.Version, q.Architecture}
		versions[v] = append(versions[v], d)
		belongsToProject[q.Source] = belongsToProject[q.Source] || isProject(q.Source, origin)
	}
	maps.DeleteFunc(versions, func(v listedVersion, _ []bus.FileDecision) bool { return !belongsToProject[v.source] })
	if len(versions) == 0 {
		return nil, nothingListed(cmp.Or(wanted.Source, project.Name()), wanted.Suite, slices.Sorted(maps.Keys(belongsToProject)))
	}
	return versions, nil
}

func nothingListed(project, suite string, otherSources []string) error {
	err := failure.Newf(failure.Failed, "no signed index lists a release of %s from suite %s", project, suite)
	if len(otherSources) == 0 {
		return failure.Advise(err, "if you have published nothing yet, there is nothing to rebuild")
	}
	return failure.Advise(err, "if the repository has been renamed, name its source with --source %s", words.Or(otherSources))
}

// listedDecisions looks up the decisions of suite about the files of [Client.listedFiles],
// and returns one for each release.
func (c *Client) listedDecisions(ctx context.Context, suite string) ([]bus.FileDecision, error) {
	files, err := c.listedFiles(ctx, suite)
	if err != nil {
		return nil, err
	}
	var all []bus.FileDecision
	seen := map[attest.Digest]bool{}
	for chunk := range slices.Chunk(files, bus.MaxListed) {
		decisions, err := c.Conn.FileDecisions(ctx, []string{suite}, chunk)
		if err != nil {
			return nil, publisher.AdviseRetry(fmt.Errorf("looking for the releases of the listed packages: %w", err))
		}
		for _, d := range decisions {
			if !seen[d.Release] {
				seen[d.Release] = true
				all = append(all, d)
			}
		}
	}
	return all, nil
}

// listedFiles returns the digests of the packages in the last signed indexes that accept
// releases of suite. It skips, with a warning, an index that the publisher may not request.
func (c *Client) listedFiles(ctx context.Context, suite string) ([]attest.Digest, error) {
	acceptsSuite := func(t signindex.Target) bool { return t.Suite.Name == suite || slices.Contains(t.Index.Also, suite) }
	var files []attest.Digest
	for _, t := range signindex.TargetsOf(&c.Policy.Policy, "").Filter(acceptsSuite) {
		if !slices.Contains(t.Index.Publishers, c.Name) {
			c.Progress.Warnf("%v is left out, because publisher %s may not read it", t.Name(), c.Name)
			continue
		}
		index, err := signindex.LastSigned(ctx, c.Client, t)
		if err != nil {
			return nil, err
		}
		if index == nil {
			continue
		}
		for _, e := range index.Packages {
			files = append(files, e.SHA256)
		}
	}
	return files, nil
}

// verifyListed verifies the evidence of decisions, and returns the reports of those that
// pass. It fails if none passes. Without this check, the coordinator could make the
// publisher request any tag.
func (c *Client) verifyListed(ctx context.Context, decisions []bus.FileDecision) ([]*evidence.Report, error) {
	var reports []*evidence.Report
	var failures []error
	for _, d := range decisions {
		report, _, err := c.VerifyReleaseOf(ctx, d.Release, d.File)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		reports = append(reports, report)
	}
	if len(reports) == 0 {
		return nil, failures[0]
	}
	return reports, nil
}

// hasAllOperators reports whether a release has the vote of each operator who would build it today.
func (c *Client) hasAllOperators(suite *policy.Suite, r *evidence.Report) bool {
	isMissing := func(b *policy.Rebuilder) bool { return !slices.Contains(r.Operators, b.Operator) }
	return !slices.ContainsFunc(c.Policy.Invited(suite, r.Request.Architecture), isMissing)
}

// submitTagAgain requests the tag of an earlier request again. The tag must still name the same commit.
func (c *Client) submitTagAgain(ctx context.Context, s Source, project gitsource.Project, earlier attest.Request) (Submitted, error) {
	origin, _ := earlier.Recipe.Git()
	s.Again = true
	s.Commit = origin.Commit
	// If the earlier build had neither a container image nor pinned packages, build without
	// them again.
	s.NoEnvironment = origin.Image == "" && !earlierRelease{request: earlier}.hasEnvironment()
	s.Statement.Source = earlier.Source
	s.Statement.Version = earlier.Version
	s.Statement.Architecture = earlier.Architecture
	return c.submitGit(ctx, s, project.Target(origin))
}
