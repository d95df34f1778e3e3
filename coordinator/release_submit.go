package coordinator

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
)

const (
	// openBatch limits how many requests or tasks are opened or published in one batch.
	openBatch = 100
	// openGracePeriod is how long the replica that stored or dequeued a request has to open
	// its first attempt. After that, [Coordinator.openNext] assumes that the replica has
	// failed, and opens the request.
	openGracePeriod = 5 * time.Second
)

// Submit verifies and stores a release request, and opens it if there is room. To open a
// request is to start a release, one attempt at building it; if the attempt expires,
// another may follow. publisher is the identity of the connection.
//
// If the request is already stored and still valid, Submit returns its newest release. For
// a queued request, the reply has the request's digest in place of a release ID.
func (c api) Submit(ctx context.Context, publisher string, r bus.SubmitRequest) bus.SubmitReply {
	release, attempt, err := c.submitRequest(ctx, publisher, r)
	if missing, ok := errors.AsType[MissingFiles](err); ok {
		return bus.SubmitReply{Missing: missing}
	}
	return bus.SubmitReply{Release: release, Attempt: attempt, Error: c.publisherBusError(ctx, publisher, err)}
}

// SubmitPolicy verifies and stores the next policy. Any publisher may deliver it.
func (c api) SubmitPolicy(ctx context.Context, publisher string, e *attest.Envelope) (attest.Digest, *bus.Error) {
	digest, err := c.submitPolicy(ctx, e)
	return digest, c.publisherBusError(ctx, publisher, err)
}

// publisherBusError logs err, if it is not nil, as the refusal of a publisher's submission,
// and converts it with [toBusError].
func (c api) publisherBusError(ctx context.Context, publisher string, err error) *bus.Error {
	if err != nil {
		c.log.InfoContext(ctx, "submission refused", slog.Any("publisher", publisher), slog.Any("reason", err))
	}
	return toBusError(err)
}

// submitRequest implements Submit. It returns the release ID and the number of the attempt.
func (c *Coordinator) submitRequest(ctx context.Context, publisher string, r bus.SubmitRequest) (attest.Digest, int, error) {
	none := attest.Digest{}
	version := c.trust.Newest()
	request, err := attest.OpenRequest(r.Request, version.PublisherKey)
	if errors.Is(err, attest.ErrBadSignature) {
		return none, 0, &bus.Error{Kind: bus.KindDenied, Message: err.Error(), Code: bus.CodeWrongKey}
	}
	if err != nil {
		return none, 0, err
	}
	if request.Publisher != publisher {
		return none, 0, bus.Errorf(bus.KindDenied, "request of publisher %q came on the connection of %q", request.Publisher, publisher)
	}
	if err := version.Admit(request); err != nil {
		return none, 0, denial(err)
	}
	now, err := c.store.Now(ctx)
	if err != nil {
		return none, 0, err
	}
	// Check this before storing the request, which no coordinator could open without a
	// policy in force.
	if err := version.InForce(attest.At(now)); err != nil {
		return none, 0, denial(err)
	}
	// The claim lists the files that the publisher has built itself, and the request has
	// only its salted digest. A repeated request may come without the claim, which is then
	// taken from the earlier submission.
	if r.Claim == nil && !request.Claim.IsZero() {
		r.Claim, err = c.store.EarlierClaim(ctx, request)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return none, 0, err
		}
	}
	// A claim must be present exactly if the request has a digest for one, and must match
	// that digest.
	if request.Claim.IsZero() != (r.Claim == nil) || r.Claim != nil && !r.Claim.Matches(request.Claim) {
		return none, 0, bus.Errorf(bus.KindInvalid, "the claim does not match the salted digest in the request")
	}
	rules, err := version.Publisher(publisher)
	if err != nil {
		return none, 0, err
	}
	s := Submission{Digest: r.Request.Digest(), Envelope: r.Request, Request: request, Claim: r.Claim}
	if s.Files, err = c.requestFiles(ctx, request, r.Files); err != nil {
		return none, 0, err
	}
	// The request is valid. After storing it, it either has a release already, waits in the
	// queue, or must be opened here.
	newest, waits, err := c.storeRequest(ctx, s, rules.Quota, r.Urgent)
	if err != nil {
		return none, 0, explainUnnamedFiles(err, request, r.Files)
	}
	if newest != nil {
		return newest.ID, newest.Attempt, nil
	}
	if waits { // clients use the request's digest in place of a release ID
		return s.Digest, 1, nil
	}
	// A new policy may have been loaded since the checks above.
	if err := c.checkStillAdmitted(s); err != nil {
		return none, 0, denial(err)
	}
	return c.openAttempt(ctx, s, 1)
}

// openAttempt opens the given attempt at s, and returns the release ID and attempt. If the
// attempt is already open, for example through another replica, it returns the ID of the
// request's newest release.
func (c *Coordinator) openAttempt(ctx context.Context, s Submission, attempt int) (attest.Digest, int, error) {
	version := c.trust.Newest()
	r, err := c.newRelease(ctx, version, s, attempt)
	if err != nil {
		return attest.Digest{}, 0, err
	}
	err = c.store.Open(ctx, r)
	// The store has a newer policy than this replica. Load it, and start over under that
	// policy.
	if errors.Is(err, ErrSuperseded) {
		if err := c.refreshPolicies(ctx); err != nil {
			return attest.Digest{}, 0, err
		}
		if err := c.checkStillAdmitted(s); err != nil {
			return attest.Digest{}, 0, denial(err)
		}
		return c.openAttempt(ctx, s, attempt)
	}
	if errors.Is(err, ErrExists) {
		newest, err := c.reader.NewestOf(ctx, s.Digest)
		return newest, attempt, err
	}
	if err != nil {
		return attest.Digest{}, 0, err
	}
	c.metrics.opened.Inc()
	c.log.InfoContext(ctx, "release opened", slog.Any("release", r.ID), slog.Any("suite", r.Suite), slog.Any("source", s.Request.Source), slog.Any("version", s.Request.Version), slog.Any("architecture", s.Request.Architecture), slog.Any("attempt", attempt))
	return r.ID, attempt, nil
}

// newRelease signs the opening, the statement that starts an attempt at s under the
// policy version, and returns the release, ready to be stored.
//
// attempt counts all openings of the request, from 1. The attempt number in the signed
// opening can be lower, because it counts only the attempts that use up a retry.
func (c *Coordinator) newRelease(ctx context.Context, version *policy.Version, s Submission, attempt int) (NewRelease, error) {
	suite, err := version.Suite(s.Request.Suite)
	if err != nil {
		return NewRelease{}, err
	}
	if key, err := version.CoordinatorKey(c.key.Name()); err != nil || key.Fingerprint() != c.key.Fingerprint() {
		return NewRelease{}, bus.Errorf(bus.KindUnavailable, "opening key %s of this coordinator is not in policy %d", c.key.Name(), version.Serial)
	}
	now, err := c.store.Now(ctx)
	if err != nil {
		return NewRelease{}, err
	}
	if err := version.InForce(attest.At(now)); err != nil {
		return NewRelease{}, denial(err)
	}
	counted, err := c.countedAttempt(ctx, s.Digest, attempt)
	if err != nil {
		return NewRelease{}, err
	}
	o := attest.Opening{
		Coordinator: c.key.Name(), Request: s.Digest, Policy: version.Digest, PolicySerial: version.Serial,
		// Verifiers refuse an attempt beyond the retries, and a new policy may allow fewer.
		Attempt: min(counted, suite.Retries+1), Opened: attest.At(now), Deadline: attest.At(now).Add(suite.Deadline.Duration()),
	}
	if _, err := rand.Read(o.Nonce[:]); err != nil {
		return NewRelease{}, fmt.Errorf("nonce: %w", err)
	}
	sealed, err := o.Seal(c.key)
	if err != nil {
		return NewRelease{}, err
	}
	logged, err := newLogEntry(sealed, c.key.VerifierKey)
	if err != nil {
		return NewRelease{}, err
	}
	// Attach the request to the log entry. Artifact names belong to a suite and a source,
	// and only the request states those.
	if logged.Bodies[s.Digest], err = s.Envelope.Encode(); err != nil {
		return NewRelease{}, err
	}
	r := NewRelease{
		ID: sealed.Digest(), Opening: o, Envelope: sealed, Entry: logged, Suite: suite.Name,
		Threshold: suite.Threshold, Retries: suite.Retries, Number: attempt, FilesUntil: filesUntil(suite, o.Deadline),
	}
	// Evaluate the release without votes, to get its first status text and the time of its
	// next evaluation.
	initial := Judge(version, Case{Case: policy.Case{Request: s.Request, RequestDigest: s.Digest, Opening: o, Release: r.ID, Claim: s.Claim}}, o.Opened)
	r.Reason, r.Due = initial.Reason, initial.Due
	operators := map[string]bool{}
	for _, invited := range version.Invited(suite, s.Request.Architecture) {
		r.Invited = append(r.Invited, Invited{invited.Key.Name(), invited.Operator})
		operators[invited.Operator] = true
	}
	r.Operators = len(operators)
	return r, nil
}

// countedAttempt returns the attempt number to write into the number-th opening of request.
// If the previous attempt ended because its policy did, the number stays the same, so that
// a policy change uses up no retry.
func (c *Coordinator) countedAttempt(ctx context.Context, request attest.Digest, number int) (int, error) {
	if number == 1 {
		return number, nil
	}
	return c.store.CountedAttempt(ctx, request, number)
}

// openNext opens the next attempts of expired releases that have attempts left. These do
// not go through the queue again. It also opens requests that were stored or dequeued, but
// left unopened by a crash or an error.
func (c *Coordinator) openNext(ctx context.Context) error {
	if err := c.refreshPolicies(ctx); err != nil {
		return err
	}
	for {
		submissions, attempts, err := c.store.Unopened(ctx, openBatch, openGracePeriod)
		if err != nil || len(submissions) == 0 {
			return err
		}
		for i, s := range submissions {
			if err := c.openOrAbandon(ctx, s, attempts[i]); err != nil {
				return err
			}
		}
	}
}

// openOrAbandon opens an attempt at a stored request, or ends the request if the policy no longer admits it.
func (c *Coordinator) openOrAbandon(ctx context.Context, s Submission, attempt int) error {
	// Load new policies before giving up, because another replica may have accepted the
	// request under a policy that this replica does not have yet.
	if c.checkStillAdmitted(s) != nil {
		if err := c.refreshPolicies(ctx); err != nil {
			return err
		}
	}
	if err := c.checkStillAdmitted(s); err != nil {
		return c.store.Abandon(ctx, s.Digest, "the policy now in force does not admit it: "+err.Error())
	}
	if _, _, err := c.openAttempt(ctx, s, attempt); err != nil && !errors.Is(err, ErrTooLate) {
		return err
	}
	return nil
}

// checkStillAdmitted returns an error if the newest policy does not admit the stored
// request s, or no longer has the key that signed it.
func (c *Coordinator) checkStillAdmitted(s Submission) error {
	newest := c.trust.Newest()
	if err := newest.Admit(s.Request); err != nil {
		return err
	}
	if _, err := attest.OpenRequest(s.Envelope, newest.PublisherKey); err != nil {
		return fmt.Errorf("publisher %s has another key now, and must submit it with --again", s.Request.Publisher)
	}
	return nil
}

// publishTasks sends the tasks of newly opened releases to the rebuilders. A task is marked
// as published only after it was sent, so it may be sent twice. Rebuilders recognize a task
// that they have already begun.
func (c *Coordinator) publishTasks(ctx context.Context) error {
	for {
		releases, err := c.store.UnpublishedTasks(ctx, openBatch)
		if err != nil || len(releases) == 0 {
			return err
		}
		done := make([]attest.Digest, 0, len(releases))
		tasks := map[string][]bus.Task{}
		for _, r := range releases {
			request, err := attest.ParseRequest(r.Body.Payload)
			if err != nil {
				return err
			}
			tasks[request.Suite] = append(tasks[request.Suite], bus.Task{Opening: r.Opening, Request: r.Body})
			done = append(done, r.ID)
		}
		for suite, suiteTasks := range tasks {
			if err := c.bus.PublishTask(ctx, suite, suiteTasks...); err != nil {
				return err
			}
		}
		if err := c.store.TasksPublished(ctx, done); err != nil {
			return err
		}
	}
}

// toBusError converts err to the error that is sent to the other party; nil stays nil. An
// unexpected error becomes a generic internal error, so that its details do not leave the
// coordinator.
func toBusError(err error) *bus.Error {
	var known *bus.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known):
		return known
	case errors.Is(err, policy.ErrUnjustified):
		return denial(err)
	case errors.Is(err, attest.ErrMalformed), errors.Is(err, attest.ErrSignatureCount):
		return bus.Errorf(bus.KindInvalid, "%v", err)
	case errors.Is(err, attest.ErrBadSignature), errors.Is(err, policy.ErrUnknown):
		return denial(err)
	case errors.Is(err, ErrNotFound):
		return bus.Errorf(bus.KindNotFound, "no such release, or it is not public yet")
	case errors.Is(err, ErrTooLate), errors.Is(err, ErrExists):
		return bus.Errorf(bus.KindConflict, "%v", err)
	case errors.Is(err, ErrUnavailable):
		return bus.Errorf(bus.KindUnavailable, "the coordinator's database is unavailable; try again later")
	}
	return bus.Errorf(bus.KindInternal, "internal error at the coordinator; see its log")
}

// denial returns the error for a request that the policy does not permit, with the reason
// code of cause.
func denial(cause error) *bus.Error {
	return &bus.Error{Kind: bus.KindDenied, Message: cause.Error(), Code: reason.OfError(cause)}
}
