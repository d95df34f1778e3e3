package submit

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/recipe"
)

// planGit packs the tag t into a directory below dir, and builds its recipe. The caller
// must close the result.
//
// The built-in rules, which derive a recipe from a project's files, have versions. If
// s.Rules is zero, planGit uses the version under which the commit was released before, or
// else the newest. Other rules could produce different files under names that are already
// taken.
//
// required is the version that s or an earlier release requires, or zero if the commit is
// new. If that version is retired, the recipe has the newest rules, and serves only to find
// the earlier release; see [checkNewRequest].
func (c *Client) planGit(ctx context.Context, s Source, suite *policy.Suite, t gitsource.Target, dir string) (g *recipe.Git, required project.Rules, err error) {
	packs, err := os.MkdirTemp(dir, "")
	if err != nil {
		return nil, 0, fmt.Errorf("creating a directory for the packs: %w", err)
	}
	g, err = recipe.FromGit(ctx, t, packs, c.gitOptions(s, suite))
	if err != nil || s.Rules != 0 {
		return g, s.Rules, err
	}
	s.Rules, err = c.earlierRules(ctx, attest.Request{Suite: suite.Name, Source: g.Source, Version: g.Version, Recipe: g.Recipe})
	if err == nil && (s.Rules < project.OldestRules || s.Rules == project.NewestRules) {
		return g, s.Rules, nil
	}
	// The lookup has failed, or the earlier release has other rules. Either way, g is not
	// used.
	if err := errors.Join(err, g.Close()); err != nil {
		return nil, 0, err
	}
	c.Progress.Notef("this commit has a release with version %v of the built-in rules, so that version is used", s.Rules)
	// Plan again with these rules, for the same commit even if the tag has moved.
	s.Commit = g.Checked.Commit
	return c.planGit(ctx, s, suite, t, dir)
}

// checkNewRequest returns an error if the results of [Client.planGit] must not become a new
// request.
func checkNewRequest(g *recipe.Git, required project.Rules) error {
	if required == 0 {
		return g.CheckSlips()
	}
	return failure.New(failure.Refused, required.Check())
}

// earlierRules returns the rules of an earlier release of q's commit that has taken its
// file names or may still take them: the first in the order of [Client.earlierReleases]
// whose rules are not newer than this program. If there is none, it returns zero. It
// considers all architectures, because they share files such as a Python source
// distribution.
func (c *Client) earlierRules(ctx context.Context, q attest.Request) (project.Rules, error) {
	all, err := c.earlierReleases(ctx, q)
	if err != nil {
		return 0, err
	}
	for _, e := range all {
		rules := project.RulesOf(e.request.Recipe)
		// A release has taken its file names if its decision is in the log (LogIndex is
		// set), and may still take them if it has not ended unsigned.
		if rules > 0 && rules <= project.NewestRules && (e.status.LogIndex != nil || !query.Describe(e.status).EndedUnsigned()) {
			return rules, nil
		}
	}
	return 0, nil
}

// checkOpenRules returns an error if releases contains an unfinished release of this
// publisher on which the rebuilders have not agreed yet, and that uses rules other than
// wanted. Continuing that release would ignore --rules, and a second release would compete
// with it for the file names.
func (c *Client) checkOpenRules(releases []earlierRelease, wanted project.Rules) error {
	for _, e := range releases {
		s := e.status
		if rules := project.RulesOf(e.request.Recipe); rules != wanted && e.request.Publisher == c.Name && !s.Final && !bus.Reached(s.State, bus.StateAgreed) {
			return failure.Advise(failure.Newf(failure.Refused, "this commit has an open release with version %v of the built-in rules", rules),
				"to replace it, run reprosign withdraw %v --as publisher --only-release --reason 'other rules', then submit with --rules %v --again", s.Release, wanted)
		}
	}
	return nil
}
