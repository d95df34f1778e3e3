package submit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/source/project"
)

// Retry submits a new request for a release that has ended without a signature, for example
// because it expired or ended in conflict.
//
// The coordinator treats an identical request as a duplicate, so the new request differs
// from the old request in its field Inputs. The coordinator may have opened several
// releases, called attempts, for the old request. The new Inputs are derived from the
// newest attempt, so a second call makes the same request and opens no further release.
//
// If the newest attempt is open, signed or withdrawn, Retry makes no new request, and
// returns that attempt. If c.Urgent is set, a queued or open release becomes urgent.
func (c *Client) Retry(ctx context.Context, release attest.Digest) (Submitted, error) {
	old, err := fetchOpened(ctx, c.Conn, release)
	if err == nil && old.status.Newest != release {
		// Use the newest attempt, so that the new request is the same whichever attempt is
		// named.
		named := old
		old, err = fetchOpened(ctx, c.Conn, old.status.Newest)
		if err == nil && old.request.Digest() != named.request.Digest() {
			err = errors.New("the coordinator returned a release of another request as the newest attempt")
		}
	}
	if err != nil {
		return Submitted{}, err
	}
	// If the newest attempt is open, signed or withdrawn, return it. Sending the same
	// request again only marks it as urgent. submitFailed returns nil for a nil error.
	if d := query.Describe(old.status); !d.EndedUnsigned() || d.State == bus.StateWithdrawn {
		statement, err := attest.ParseRequest(old.request.Payload)
		newest := bus.SubmitReply{Release: d.Release, Attempt: d.Attempt}
		if err == nil && c.Urgent && !d.Final {
			newest, err = c.send(ctx, bus.SubmitRequest{Request: old.request})
		}
		return Submitted{Statement: statement, Request: old.request.Digest(), Release: newest.Release, Attempt: newest.Attempt}, submitFailed(err)
	}
	statement, err := old.retryRequest(c.Key)
	if err != nil {
		return Submitted{}, err
	}
	if statement.Recipe.Backend == attest.GitBackend && project.RulesOf(statement.Recipe) == project.RetiredRules {
		return Submitted{}, failure.Advise(failure.New(failure.Refused, project.ErrRetiredRules),
			"if the commit has no decided release, submit its tag again, which uses the newest rules")
	}
	if c.lacksDerived(statement, old.status) {
		c.Progress.Warnf("this request does not ask for all derived values that the policy now uses; to get them, submit its source again")
	}
	// No claim and no files are sent, so the coordinators must still have those of the old
	// request.
	s, err := c.signAndSubmit(ctx, statement, nil, nil)
	if bus.KindOf(err) == bus.KindInvalid && slices.ContainsFunc(statement.Recipe.Sources, func(s attest.Source) bool { return len(s.URLs) == 0 }) {
		return s, failure.Advise(err, "retry uploads no files; %s", adviceOnUploads(statement.Recipe))
	}
	return s, err
}

// followRetries returns the latest release that [Client.Retry] has opened in place of s, or
// s if there is none. A job that runs again after a retry thus gets the result of the
// retry.
func (c *Client) followRetries(ctx context.Context, s Submitted) Submitted {
	for range maxRetries {
		next, ok := c.retryOf(ctx, s.Release)
		if !ok {
			break
		}
		c.Progress.Notef("release %v was not signed, and was retried; continuing with the retry", s.Release)
		s = next
	}
	return s
}

// retryOf returns the release that [Client.Retry] has opened in place of release. ok is
// false if there is none, or if the lookup fails.
func (c *Client) retryOf(ctx context.Context, release attest.Digest) (_ Submitted, ok bool) {
	old, err := fetchOpened(ctx, c.Conn, release)
	if err != nil || !query.Describe(old.status).EndedUnsigned() {
		return Submitted{}, false
	}
	statement, err := old.retryRequest(c.Key)
	if err != nil {
		return Submitted{}, false
	}
	sealed, err := statement.Seal(c.Key)
	if err != nil {
		return Submitted{}, false
	}
	reply, err := c.Conn.Status(ctx, bus.StatusRequest{Request: sealed.Digest()})
	if err != nil || reply.Release == nil {
		return Submitted{}, false
	}
	return Submitted{Statement: statement, Request: sealed.Digest(), Release: reply.Release.Release, Attempt: reply.Release.Attempt, Earlier: true}, true
}

// adviceOnUploads returns advice on how to request a failed release again, together with
// its uploaded files.
func adviceOnUploads(r attest.Recipe) string {
	if r.Backend == attest.GitBackend {
		return "run the same reprosign submit command again, which makes a new request"
	}
	return "use reprosign submit --again, which makes a new request"
}

// openedRelease is a release with the request that it was opened for.
type openedRelease struct {
	status  *bus.ReleaseStatus
	request *attest.Envelope
}

// fetchOpened downloads the status and the signed request of release. Callers may sign a
// new request that is derived from it, so the request is verified: a release id is the
// digest of the opening, which contains the digest of the request. The status is not
// verified.
func fetchOpened(ctx context.Context, conn *bus.Conn, release attest.Digest) (openedRelease, error) {
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: release, Task: true})
	if err != nil {
		return openedRelease{}, err
	}
	if reply.Release == nil || reply.Task == nil || reply.Task.Request == nil {
		return openedRelease{}, errors.New("the coordinator answered without the release's request")
	}
	// A queued request has no opening, and its own digest serves as the release id.
	if reply.Release.Request == release && reply.Task.Request.Digest() == release {
		return openedRelease{reply.Release, reply.Task.Request}, nil
	}
	if reply.Task.Opening == nil {
		return openedRelease{}, errors.New("the coordinator answered without the release's opening")
	}
	o, err := attest.ParseOpening(reply.Task.Opening.Payload)
	if err != nil {
		return openedRelease{}, err
	}
	if reply.Release.Release != release || reply.Task.Opening.Digest() != release || reply.Task.Request.Digest() != o.Request {
		return openedRelease{}, fmt.Errorf("the coordinator returned a request that does not belong to release %v", release)
	}
	return openedRelease{reply.Release, reply.Task.Request}, nil
}

// retryRequest returns a copy of o's request with a new Inputs digest, which makes it a
// different request. The digest is derived as docs/spec/envelope-and-statements.md
// describes. retryRequest fails unless o's request is signed with key.
func (o openedRelease) retryRequest(key attest.SigningKey) (attest.Request, error) {
	r, err := attest.OpenRequest(o.request, func(name string) (attest.VerifierKey, error) {
		if name != key.Name() {
			return attest.VerifierKey{}, fmt.Errorf("publisher %s requested it, not %s", name, key.Name())
		}
		return key.VerifierKey, nil
	})
	if err != nil {
		return attest.Request{}, failure.Advise(failure.Newf(failure.Denied, "release %v: %w", o.status.Release, err),
			"only the publisher who requested it can retry it, with the same key; with another key, submit its source again")
	}
	description, err := attest.MarshalCanonical(struct {
		Inputs  attest.Digest `json:"inputs,omitzero"`
		Release attest.Digest `json:"release"`
		Request attest.Digest `json:"request"`
	}{r.Inputs, o.status.Release, o.request.Digest()})
	if err != nil {
		return attest.Request{}, err
	}
	r.Inputs = attest.SHA256(description)
	return r, nil
}

// maxRetries is the maximum number of times that one request is repeated. It also limits
// the queries to a dishonest coordinator that claims to know every request.
const maxRetries = 100

// unusedInputs returns a digest for q.Inputs that makes q a new request, or a request whose
// release is still open. It takes the first such value from the fixed sequence of
// [inputsOfTries].
func (c *Client) unusedInputs(ctx context.Context, q attest.Request) (attest.Digest, error) {
	for _, inputs := range inputsOfTries(q.Inputs, maxRetries) {
		q.Inputs = inputs
		sealed, err := q.Seal(c.Key)
		if err != nil {
			return attest.Digest{}, err
		}
		switch reply, err := c.Conn.Status(ctx, bus.StatusRequest{Request: sealed.Digest()}); {
		case bus.KindOf(err) == bus.KindNotFound:
			return inputs, nil
		case err != nil:
			return attest.Digest{}, fmt.Errorf("looking for an earlier release: %w", err)
		case reply.Release != nil && !reply.Release.Final:
			return inputs, nil
		}
	}
	return attest.Digest{}, fmt.Errorf("%s %s was requested %d times; submit a new version", q.Source, q.Version, maxRetries)
}

// fitsClaimOf reports whether e has the same claim (the digests of the publisher's own
// build) as r, or r has no claim. r's claim may be new, or copied by [Client.repeatClaim].
func (e earlierRelease) fitsClaimOf(r *Request) bool {
	if r.Claim != nil {
		return e.request.Claim == r.Claim.Digest()
	}
	return r.Statement.Claim.IsZero() || e.request.Claim == r.Statement.Claim
}

// againGit looks for an earlier release that can serve r, a request from reprosign submit
// --again. earlier holds the releases of the commit: queued requests, and then the others,
// newest first. withEnvironment is true if r will get pinned packages, a list of exact
// package versions, as its build environment.
//
// againGit reuses only a matching release that is still open. Otherwise, if the newest
// release matches and was signed, and the user has given no inputs, it requests that
// release again with the same pinned packages, because today's packages might produce
// different files. It returns nil if the caller must submit r, with today's packages.
func (c *Client) againGit(ctx context.Context, r *Request, withEnvironment bool, earlier []earlierRelease) (*Submitted, error) {
	isAlike := func(e earlierRelease) bool {
		return e.request.Publisher == c.Name && e.hasEnvironment() == withEnvironment && e.fitsClaimOf(r)
	}
	if at := slices.IndexFunc(earlier, func(e earlierRelease) bool { return isAlike(e) && e.mayProceed(c.Key) }); at >= 0 {
		return c.resume(ctx, earlier[at], r.Claim)
	}
	// Pinned packages can be reused only if there is an earlier release, r needs such
	// packages, and the user has given no inputs.
	if len(earlier) == 0 || !withEnvironment || !r.Statement.Inputs.IsZero() {
		return nil, nil
	}
	newest := earlier[0]
	// In the state "stolen", the release depends on a key that has been declared stolen.
	wasSigned := newest.status.State == bus.StateSigned || newest.status.State == bus.StateStolen
	if !wasSigned || !isAlike(newest) || !sameParameters(newest.request.Recipe, r.Statement.Recipe) {
		return nil, nil
	}
	statement, err := openedRelease{newest.status, newest.envelope}.retryRequest(c.Key)
	if err != nil {
		return nil, nil //nolint:nilerr // The earlier request was signed with another key.
	}
	s, err := c.signAndSubmit(ctx, statement, r.Claim, nil)
	switch {
	case bus.KindOf(err) == bus.KindInvalid, errors.Is(err, ErrSourceMissing):
		c.Progress.Notef("the files of release %v are gone; building with today's packages", newest.status.Release)
		return nil, nil
	case err != nil:
		return nil, err
	}
	c.Progress.Notef("building again with the packages of release %v", newest.status.Release)
	return &s, nil
}

// sameParameters reports whether two recipes from Git differ at most in the address of the repository.
// CI and a person often spell that address differently, and the commit identifies the source anyway.
func sameParameters(a, b attest.Recipe) bool {
	withoutAddress := func(r attest.Recipe) map[string]string {
		parameters := maps.Clone(r.Parameters)
		delete(parameters, "repository")
		return parameters
	}
	return maps.Equal(withoutAddress(a), withoutAddress(b))
}

// hintAtNewCertificates sends a hint for each artifact certificate of the suite that has
// not signed the first file of the release s, for example because it was added later. It
// does nothing unless s is signed.
func (c *Client) hintAtNewCertificates(s *bus.ReleaseStatus) {
	suite, err := c.Policy.Suite(s.Suite)
	if err != nil || s.State != bus.StateSigned || len(s.Artifacts) == 0 {
		return
	}
	for _, certificate := range suite.SigningCertificates(nil) {
		if !slices.ContainsFunc(s.Artifacts[0].Signatures, func(g bus.SignatureStatus) bool { return g.Certificate == certificate }) {
			c.Progress.Hintf("it has no signature by certificate %s; to get one, add --again", certificate)
		}
	}
}
