package submit

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// lacksClaim reports whether s has no claim although its suite requires one. A claim names
// the files of the publisher's own build, and a suite with ConfirmedBuilds signs only
// claims that a rebuilder has reproduced. lacksClaim returns false if c.Policy is nil; the
// coordinator then refuses such a request.
func (c *Client) lacksClaim(s Source) bool {
	if c.Policy == nil || len(s.Claim) > 0 || s.ClaimSet != "" {
		return false
	}
	suite, err := c.Policy.Suite(s.Statement.Suite)
	return err == nil && suite.ConfirmedBuilds
}

func (c *Client) refuseUnclaimed(s Source) error {
	build := []string{"build", s.Name, "--out", "built"}
	if s.NoEnvironment {
		build = append(build, "--no-environment")
	}
	return failure.Advise(failure.Newf(failure.Denied, "suite %s signs only confirmed builds, and you claim no files", s.Statement.Suite),
		"nothing was requested; build it yourself, for example with `%s`, and submit it again with --claim built", c.Invocation.Here(build...))
}

// repeatClaim copies into q the claim digest of this publisher's earlier request for the
// same source, if [Client.lacksClaim] is true for s. The coordinator has stored that claim,
// so the publisher no longer needs the files. If there is no suitable request, repeatClaim
// returns an error.
func (c *Client) repeatClaim(ctx context.Context, s Source, q *attest.Request) error {
	if !c.lacksClaim(s) {
		return nil
	}
	all, err := c.earlierReleases(ctx, *q)
	if err != nil {
		return err
	}
	// The request's signature proves that the claim comes from the current key, and not
	// from the coordinator or a stolen key. Skip a claim that led to a conflict, because it
	// would do so again.
	i := slices.IndexFunc(all, func(e earlierRelease) bool {
		return e.isSignedWith(c.Key) && e.request.Architecture == q.Architecture && !e.request.Claim.IsZero() && e.status.State != bus.StateConflict
	})
	if i < 0 {
		return c.refuseUnclaimed(s)
	}
	c.Progress.Notef("claiming the same files as for release %v", all[i].status.Release)
	q.Claim = all[i].request.Claim
	q.ClaimPublic = all[i].request.ClaimPublic
	return nil
}

// sameSource reports whether the request earlier builds the same source as q: for Git, the
// same commit and subdirectory. Otherwise earlier must have all source files of q, and
// build the same part (any or all) of a Debian source. Suite, source name and version must
// be equal too. q must not have a build environment yet, because that would count as one of
// its files.
func sameSource(earlier, q attest.Request) bool {
	if q.Recipe.Backend == attest.GitBackend {
		return sameCommit(earlier, q)
	}
	isNew := func(s attest.Source) bool {
		return !slices.ContainsFunc(earlier.Recipe.Sources, func(had attest.Source) bool { return had.SHA256 == s.SHA256 })
	}
	sameRelease := earlier.Suite == q.Suite && earlier.Source == q.Source && earlier.Version == q.Version
	samePart := earlier.Recipe.Parameters["build"] == q.Recipe.Parameters["build"]
	return sameRelease && samePart && !slices.ContainsFunc(q.Recipe.Sources, isNew)
}
