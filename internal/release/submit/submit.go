package submit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// Request is a release that is ready to be requested. It may have a claim, the digests of
// the files that the rebuilders must reproduce. The signed statement contains only a salted
// digest of the claim.
type Request struct {
	Statement attest.Request   // without the digest of the claim, which [Client.Submit] adds
	Claim     *attest.Claim    // nil if nothing is claimed
	Files     []publisher.File // sources that rebuilders get from the coordinators, not from a URL
	Try       archive.Try      // for a published package, the build settings; others may be tried after a conflict

	again      bool             // open a new release even if this request has ended before
	claimedSet attest.Artifacts // the files behind a claim that was read from Source.ClaimSet
}

// Submitted is a request that a coordinator has accepted.
type Submitted struct {
	Statement attest.Request
	Request   attest.Digest // of the signed request
	Release   attest.Digest // equal to Request while the request is queued
	Attempt   int
	Try       archive.Try // as in [Request]
	Build     string      // any or all, if a Debian source was submitted in two parts
	Earlier   bool        // an earlier release of the same commit, or an earlier retry, was reused
}

// Target returns the target for [Client.Wait], which then accepts evidence only for this request.
func (s Submitted) Target() query.Target {
	t := query.Submitted(s.Release, s.Request)
	t.Build = s.Build
	return t
}

// Submit signs and submits a request, and uploads the files that the coordinators do not
// have. A coordinator opens no second release for a request that it already has, so it is
// safe to call Submit again after an error. The error wraps [ErrSourceMissing] if
// [publisher.Client.Sources] finds that a source of a new request is missing.
//
// The request gets no URL with a query. Submit uploads a source that has no other URL.
func (c *Client) Submit(ctx context.Context, r Request) (Submitted, error) {
	if slices.ContainsFunc(r.Statement.Recipe.Sources, hasQuery) {
		dir, err := os.MkdirTemp("", "reprosign-sources-")
		if err != nil {
			return Submitted{}, fmt.Errorf("creating a directory for downloads: %w", err)
		}
		defer func() { _ = os.RemoveAll(dir) }()
		if err := c.withholdQueries(ctx, &r, dir); err != nil {
			return Submitted{}, err
		}
	}
	if err := c.addDerivations(&r); err != nil {
		return Submitted{}, err
	}
	return c.submit(ctx, r)
}

func (c *Client) submit(ctx context.Context, r Request) (Submitted, error) {
	statement, err := c.statementOf(r)
	if err != nil {
		return Submitted{}, err
	}
	// Another value of Inputs makes this a new request, which gets its own release.
	if r.again {
		if statement.Inputs, err = c.unusedInputs(ctx, statement); err != nil {
			return Submitted{}, err
		}
	}
	s, err := c.signAndSubmit(ctx, statement, r.Claim, r.Files)
	s.Try = r.Try
	return s, err
}

// statementOf returns r.Statement with the digest of the claim. It returns a usage error if
// the statement is invalid, so that every rebuilder would refuse it.
func (c *Client) statementOf(r Request) (attest.Request, error) {
	statement := r.Statement
	if r.Claim != nil {
		statement.Claim = r.Claim.Digest()
	}
	return statement, failure.New(failure.Usage, errors.Join(statement.Check(), c.CheckRecipe(statement)))
}

func (c *Client) signAndSubmit(ctx context.Context, statement attest.Request, claim *attest.Claim, files []publisher.File) (Submitted, error) {
	sealed, err := statement.Seal(c.Key)
	if err != nil {
		return Submitted{}, err
	}
	if err := c.checkSources(ctx, sealed.Digest(), statement); err != nil {
		return Submitted{}, err
	}
	files = distinct(files)
	q := bus.SubmitRequest{Request: sealed, Claim: claim, Files: publisher.RepositoryFilesOf(files)}
	reply, err := c.send(ctx, q)
	for uploads := 0; err == nil && len(reply.Missing) > 0; uploads++ {
		err = c.UploadMissing(ctx, files, reply.Missing, uploads)
		if err == nil {
			reply, err = c.send(ctx, q)
		}
	}
	if bus.KindOf(err) == bus.KindDenied && c.isLeftOutOf(statement.Suite) {
		return Submitted{}, failure.Advise(err, leftOutAdvice, statement.Suite, c.Name)
	}
	if err != nil {
		return Submitted{}, submitFailed(err)
	}
	return Submitted{Statement: statement, Request: sealed.Digest(), Release: reply.Release, Attempt: reply.Attempt}, nil
}

// send submits q, marked as urgent if c.Urgent is set.
func (c *Client) send(ctx context.Context, q bus.SubmitRequest) (bus.SubmitReply, error) {
	q.Urgent = c.Urgent
	return c.Conn.Submit(ctx, c.Name, q)
}

const leftOutAdvice = "nothing was opened; the admins can allow it: reprosign suite add %s --publisher %s"

// isLeftOutOf reports whether c.Policy has both suite and this publisher, but does not let
// the publisher request releases in suite.
func (c *Client) isLeftOutOf(suite string) bool {
	if c.Policy == nil {
		return false
	}
	if _, err := c.Policy.Suite(suite); err != nil {
		return false
	}
	own, err := c.Policy.Publisher(c.Name)
	return err == nil && !slices.Contains(own.Suites, suite)
}

// submitFailed adds advice for the user to an error from submitting a request. It returns
// nil if err is nil.
func submitFailed(err error) error {
	switch bus.KindOf(err) {
	case bus.KindDenied:
		if code := reason.OfError(err); code == bus.CodeNoPolicy || code == bus.CodeWrongKey {
			return err // The publisher's rights are not the cause.
		}
		return failure.Advise(err, "nothing was opened; the policy says what this publisher may request: reprosign policy check TRUST-FILE")
	case bus.KindUnavailable:
		return failure.Advise(err, "it is safe to submit the same request again: it does not open a second release")
	default:
		return err
	}
}
