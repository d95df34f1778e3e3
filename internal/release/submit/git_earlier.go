package submit

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
)

// earlierRelease is a release of the same source or commit that was requested before.
type earlierRelease struct {
	status   *bus.ReleaseStatus
	request  attest.Request
	envelope *attest.Envelope // the signed envelope of request
}

// hasEnvironment reports whether the release's recipe pins a build environment.
func (e earlierRelease) hasEnvironment() bool {
	return slices.ContainsFunc(e.request.Recipe.Sources, func(s attest.Source) bool { return s.Name == buildenv.SourceName })
}

// mayProceed reports whether the release is unfinished and its request is signed with key,
// the publisher's current key. A request from a key that has since been replaced can never
// lead to a signed release, although it stays in the queue until its turn comes.
func (e earlierRelease) mayProceed(key attest.SigningKey) bool {
	return !e.status.Final && e.isSignedWith(key)
}

func (e earlierRelease) isSignedWith(key attest.SigningKey) bool {
	return len(e.envelope.SignedBy([]attest.VerifierKey{key.VerifierKey})) > 0
}

// continueGit returns an earlier release of the same commit to use in place of r, or nil if
// r must be submitted. withEnvironment is true if r will get a build environment. r may
// have a claim, the digests of the publisher's own build.
//
// The same command does not always produce the same request, because Git packs differ
// between machines and the archives change. A second release could produce different files,
// which would conflict with the first release's files of the same names.
//
// If no earlier release can be reused, r must open a new one. So r must differ from the
// requests that failed, and from the outdated ones, which lack a signature or a derived
// value (such as an rpm header) that the policy now calls for. Where necessary, continueGit
// makes it differ by changing r.Statement.Inputs, an optional digest that describes the
// build inputs.
func (c *Client) continueGit(ctx context.Context, r *Request, withEnvironment bool) (*Submitted, error) {
	earlier, err := c.earlierReleases(ctx, r.Statement)
	if err != nil {
		return nil, err
	}
	earlier = slices.DeleteFunc(earlier, func(e earlierRelease) bool {
		return packaging.Architecture(e.request.Architecture) != packaging.Architecture(r.Statement.Architecture)
	})
	if err := c.checkOpenRules(earlier, project.RulesOf(r.Statement.Recipe)); err != nil {
		return nil, err
	}
	if r.again {
		return c.againGit(ctx, r, withEnvironment, earlier)
	}
	earlier, outdated, err := c.splitOutdated(ctx, earlier)
	if err != nil {
		return nil, err
	}
	var claim attest.Digest
	if r.Claim != nil {
		claim = r.Claim.Digest()
	}
	userInputs := r.Statement.Inputs
	// retryInputs has one more value than there are earlier releases, so at least one of
	// its values is unused.
	retryInputs := inputsOfTries(userInputs, len(earlier)+len(outdated)+1)
	hasAgreement := func(e earlierRelease) bool { return bus.Reached(e.status.State, bus.StateAgreed) }
	// An equivalent release is one that this command may have requested before: it has the
	// same publisher, claim and kind of build environment, and no other inputs.
	isEquivalent := func(e earlierRelease) bool {
		// A user who passes different inputs wants a different release.
		otherInputs := !userInputs.IsZero() && !slices.Contains(retryInputs, e.request.Inputs)
		return e.request.Publisher == c.Name && e.request.Claim == claim && e.hasEnvironment() == withEnvironment && !otherInputs
	}
	// Look for a release to reuse. The conditions are in order of preference.
	for _, isReusable := range []func(earlierRelease) bool{
		// The rebuilders have agreed, and r has no claim or the same claim.
		func(e earlierRelease) bool { return hasAgreement(e) && (r.Claim == nil || e.request.Claim == claim) },
		// The release is signed, even with another claim. resume then compares the files.
		func(e earlierRelease) bool { return e.status.State == bus.StateSigned },
		// An equivalent release is still in progress.
		func(e earlierRelease) bool { return e.mayProceed(c.Key) && isEquivalent(e) },
		// The release is withdrawn, and a restarted job must not undo that. This applies to
		// an equivalent release, and to any release whose decision is in the log (LogIndex
		// is set). It does not apply to an undecided release that was held because
		// rebuilders disagreed. The job may have withdrawn that one itself.
		func(e earlierRelease) bool {
			return e.status.State == bus.StateWithdrawn && (isEquivalent(e) && !reason.WasHeld(e.status.Reason) || e.status.LogIndex != nil)
		},
	} {
		if at := slices.IndexFunc(earlier, isReusable); at >= 0 {
			c.warnOfChangedTag(earlier[at].request, r.Statement)
			return c.resume(ctx, earlier[at], r.Claim)
		}
	}

	// Nothing can be reused. Tell the user why a new release is requested.
	failed := slices.DeleteFunc(earlier, func(e earlierRelease) bool { return !query.Describe(e.status).EndedUnsigned() })
	if len(failed) > 0 && failed[0].status.State == bus.StateStolen {
		c.Progress.Notef("release %v of this commit depends on a stolen key; requesting a new release", failed[0].status.Release)
	} else if len(failed) > 0 {
		c.Progress.Notef("release %v of this commit was not signed (%s); requesting a new release", failed[0].status.Release, failed[0].status.State)
	} else if len(outdated) > 0 {
		c.Progress.Notef("release %v of this commit lacks a derived value or a signature that the policy now has; requesting a new release", outdated[0].status.Release)
	}
	// Use the first inputs that no failed or outdated request has used.
	replaced := slices.Concat(failed, outdated)
	r.Statement.Inputs = retryInputs[slices.IndexFunc(retryInputs, func(inputs attest.Digest) bool {
		return !slices.ContainsFunc(replaced, func(e earlierRelease) bool { return e.request.Inputs == inputs })
	})]
	return nil, nil
}

// warnOfChangedTag warns if a commit was tagged again after its release was requested. The
// release keeps the earlier tag, for which git describe may have given the build another
// version.
func (c *Client) warnOfChangedTag(earlier, now attest.Request) {
	if commitPackOf(earlier) != commitPackOf(now) {
		c.Progress.Warnf("the tag has changed since this commit was requested, but the release is built from the earlier tag; " +
			"if the tag affects the files, release a new version")
	}
}

// commitPackOf returns the digest of the Git pack that holds the commit and the tag of q,
// or zero if there is none. Unlike a pack of the history, that pack is identical on every
// machine.
func commitPackOf(q attest.Request) attest.Digest {
	origin, _ := q.Recipe.Git()
	for _, s := range q.Recipe.Sources {
		if s.Name == gitsource.PackName(origin.Commit) {
			return s.SHA256
		}
	}
	return attest.Digest{}
}

// resume returns the earlier release e as the result of the current request. It fails if e
// was signed with files that contradict claim, which may be nil. If c.Urgent is set and e
// is an unfinished release of this publisher, resume submits it again as urgent.
func (c *Client) resume(ctx context.Context, e earlierRelease, claim *attest.Claim) (*Submitted, error) {
	s := e.status
	if claim != nil && e.request.Claim != claim.Digest() && s.State == bus.StateSigned {
		if err := c.checkClaimMatches(ctx, s, claim); err != nil {
			return nil, err
		}
	}
	c.Progress.Notef("this commit was requested at %v; continuing with that release", s.Opened)
	if s.State == bus.StateWithdrawn && s.LogIndex == nil {
		c.Progress.Hintf("it was withdrawn before its decision; to request the commit again, add --again")
	}
	c.hintAtNewCertificates(s)
	if c.Urgent && !s.Final && e.request.Publisher == c.Name {
		if _, err := c.send(ctx, bus.SubmitRequest{Request: e.envelope}); err != nil {
			return nil, submitFailed(err)
		}
	}
	return &Submitted{Statement: e.request, Request: s.Request, Release: s.Release, Attempt: s.Attempt, Earlier: true}, nil
}

// earlierReleases returns the releases that build the same source and version as q in the
// same suite, on any architecture. For Git, they also have the same commit. It returns only
// the newest attempt of each request. Queued requests come first, and then the opened ones,
// newest first.
func (c *Client) earlierReleases(ctx context.Context, q attest.Request) ([]earlierRelease, error) {
	// List the queue first, so that a request that is opened between the two queries is not
	// missed.
	queued, err := c.earlierInState(ctx, q, bus.StateQueued)
	if err != nil {
		return nil, err
	}
	opened, err := c.earlierInState(ctx, q, "")
	return append(queued, opened...), err
}

// earlierInState is like [Client.earlierReleases], but returns only the releases in state.
// An empty state selects all releases that have been opened.
func (c *Client) earlierInState(ctx context.Context, q attest.Request, state bus.State) ([]earlierRelease, error) {
	var all []earlierRelease
	for page := (bus.ListRequest{Suite: q.Suite, Source: q.Source, State: state}); ; {
		listed, err := c.Conn.ListReleases(ctx, page)
		if err != nil {
			return nil, fmt.Errorf("looking for an earlier release of this source: %w", err)
		}
		for _, s := range listed {
			page.Opened = s.Opened
			page.Release = s.Release
			if s.Version != q.Version {
				continue
			}
			o, err := fetchOpened(ctx, c.Conn, s.Release)
			if err != nil {
				return nil, err
			}
			e := earlierRelease{status: o.status, envelope: o.request}
			if e.request, err = attest.ParseRequest(o.request.Payload); err != nil {
				return nil, err
			}
			e.status.Request = o.request.Digest() // Evidence is later checked against this digest.
			if o.status.Newest == s.Release && sameSource(e.request, q) {
				all = append(all, e)
			}
		}
		if len(listed) < bus.MaxList {
			return all, nil
		}
	}
}

// sameCommit reports whether a and b build the same commit and subdirectory under the same
// suite, source name and version. It ignores the architecture.
func sameCommit(a, b attest.Request) bool {
	x, ok := a.Recipe.Git()
	y, _ := b.Recipe.Git()
	return ok && x.Commit == y.Commit && a.Suite == b.Suite && a.Source == b.Source && a.Version == b.Version && x.Subdirectory == y.Subdirectory
}

// checkClaimMatches verifies the evidence of the release s, which was signed without claim,
// and returns an error if its files do not match claim.
func (c *Client) checkClaimMatches(ctx context.Context, s *bus.ReleaseStatus, claim *attest.Claim) error {
	report, _, err := c.VerifyRelease(ctx, query.Submitted(s.Release, s.Request), s)
	if err != nil {
		return err
	}
	// A claim without Files covers the whole set of files, and has only its digest. A
	// partial claim lists files, each of which must be in the release.
	if claim.Files == nil {
		if claim.Set != report.Verdict.Set {
			err = fmt.Errorf("its artifact set is %v, not %v", report.Verdict.Set, claim.Set)
		}
	} else if at := slices.IndexFunc(*claim.Files, func(a attest.Artifact) bool { return report.Covers(a) != nil }); at >= 0 {
		err = fmt.Errorf("your %s is not one of its files", artifactname.Short((*claim.Files)[at].Name))
	}
	if err != nil {
		return failure.Advise(failure.New(failure.Refused, &SignedOtherwiseError{query.Describe(s), err}),
			"your files differ from the rebuilders' files; publish their files (reprosign fetch %v), or tag a new version", s.Release)
	}
	return nil
}

// inputsOfTries returns the values of Inputs for the first n requests that repeated runs of
// one command may make. The sequence starts with given, and each later value is a hash of
// the previous one. It is deterministic, so a second run of the command finds the releases
// of the first run.
func inputsOfTries(given attest.Digest, n int) []attest.Digest {
	inputs := []attest.Digest{given}
	for len(inputs) < n {
		inputs = append(inputs, attest.SHA256(fmt.Appendf(nil, `{"after":"%v"}`, inputs[len(inputs)-1])))
	}
	return inputs
}
