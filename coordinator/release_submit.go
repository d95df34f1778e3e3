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
	"github.com/reprosign/reprosign/internal/status/reason"
)

const (
	// openBatch bounds how many attempts one round of the retry loop opens.
	openBatch = 100
	// openGracePeriod is how long whoever submitted a request has to open its first
	// attempt. Only after a crash in between is it the retry loop's.
	openGracePeriod = 5 * time.Second
)

// Submit takes a release request from the publisher whose connection it came on. The same
// request again answers with its newest release.
func (c api) Submit(ctx context.Context, publisher string, r bus.SubmitRequest) bus.SubmitReply {
	release, attempt, err := c.submitRequest(ctx, publisher, r)
	if missing, ok := errors.AsType[MissingFiles](err); ok {
		return bus.SubmitReply{Missing: missing}
	}
	return bus.SubmitReply{Release: release, Attempt: attempt, Error: c.publisherBusError(ctx, publisher, err)}
}

// SubmitPolicy takes the next policy, whichever publisher delivers it.
func (c api) SubmitPolicy(ctx context.Context, publisher string, e *attest.Envelope) (attest.Digest, *bus.Error) {
	digest, err := c.submitPolicy(ctx, e)
	return digest, c.publisherBusError(ctx, publisher, err)
}

// publisherBusError is [toBusError] for a submission, whose refusal is logged.
func (c api) publisherBusError(ctx context.Context, publisher string, err error) *bus.Error {
	if err != nil {
		c.log.InfoContext(ctx, "submission refused", slog.Any("publisher", publisher), slog.Any("reason", err))
	}
	return toBusError(err)
}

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
	// Before anything is stored: what nobody may open would only lie there.
	if err := version.InForce(attest.At(now)); err != nil {
		return none, 0, bus.Errorf(bus.KindDenied, "%v", err)
	}
	if r.Claim == nil && !request.Claim.IsZero() {
		r.Claim, err = c.store.EarlierClaim(ctx, request)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return none, 0, err
		}
	}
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
	newest, waits, err := c.storeRequest(ctx, s, rules.Quota, r.Urgent)
	if err != nil {
		return none, 0, explainUnnamedFiles(err, request, r.Files)
	}
	if newest != nil {
		return newest.ID, newest.Attempt, nil
	}
	if waits { // the digest of the request stands for its release wherever a client names it
		return s.Digest, 1, nil
	}
	if err := c.checkStillAdmitted(s); err != nil {
		return none, 0, bus.Errorf(bus.KindDenied, "%v", err)
	}
	return c.openAttempt(ctx, s, 1)
}

// openAttempt opens a release. If another replica opens the same attempt at
// the same time, the store keeps one of the two and that one is returned.
func (c *Coordinator) openAttempt(ctx context.Context, s Submission, attempt int) (attest.Digest, int, error) {
	version := c.trust.Newest()
	r, err := c.newRelease(ctx, version, s, attempt)
	if err != nil {
		return attest.Digest{}, 0, err
	}
	err = c.store.Open(ctx, r)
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
		return NewRelease{}, bus.Errorf(bus.KindDenied, "%v", err)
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
	// Suite and source, which names belong to, stand in the request alone.
	if logged.Bodies[s.Digest], err = s.Envelope.Encode(); err != nil {
		return NewRelease{}, err
	}
	r := NewRelease{
		ID: sealed.Digest(), Opening: o, Envelope: sealed, Entry: logged, Suite: suite.Name,
		Threshold: suite.Threshold, Retries: suite.Retries, Number: attempt, FilesUntil: filesUntil(suite, o.Deadline),
	}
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

// attemptCounter is the part of a [Store] that knows which attempts have ended with their policy.
type attemptCounter interface {
	CountedAttempt(ctx context.Context, request attest.Digest, number int) (int, error)
}

// countedAttempt returns the attempt that an opening states. After a change of policy it is the
// same as before, so that the change uses up no retry.
func (c *Coordinator) countedAttempt(ctx context.Context, request attest.Digest, number int) (int, error) {
	if number == 1 {
		return number, nil
	}
	return c.store.CountedAttempt(ctx, request, number)
}

// openNext opens what a crash between submission and opening left unopened,
// and the next attempts of releases that expired with attempts left.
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
	if c.checkStillAdmitted(s) != nil { // another replica may have taken the request under a newer policy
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

// checkStillAdmitted checks a stored request by the newest policy, in which its publisher may have another key.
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

// publishTasks hands openings to the rebuilders. A task may be published
// twice; agents know what they have begun.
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
		for suite, some := range tasks {
			if err := c.bus.PublishTask(ctx, suite, some...); err != nil {
				return err
			}
		}
		if err := c.store.TasksPublished(ctx, done); err != nil {
			return err
		}
	}
}

// toBusError turns an error into what travels. What is not a refusal of ours is
// not explained to the other side; the log has it.
func toBusError(err error) *bus.Error {
	var known *bus.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known):
		return known
	case errors.Is(err, policy.ErrUnjustified):
		return bus.Errorf(bus.KindDenied, "%v", err)
	case errors.Is(err, attest.ErrMalformed), errors.Is(err, attest.ErrSignatureCount):
		return bus.Errorf(bus.KindInvalid, "%v", err)
	case errors.Is(err, attest.ErrBadSignature), errors.Is(err, policy.ErrUnknown):
		return denial(err)
	case errors.Is(err, ErrQuota):
		return bus.Errorf(bus.KindDenied, "%v; wait until some are signed or withdraw them", err)
	case errors.Is(err, ErrNotFound):
		return bus.Errorf(bus.KindNotFound, "no such release, or it is not public yet")
	case errors.Is(err, ErrTooLate), errors.Is(err, ErrExists):
		return bus.Errorf(bus.KindConflict, "%v", err)
	case errors.Is(err, ErrUnavailable):
		return bus.Errorf(bus.KindUnavailable, "the coordinator's database is unavailable; try again later")
	}
	return bus.Errorf(bus.KindInternal, "internal error at the coordinator; see its log")
}

// denial returns the answer to a request that the policy does not permit, with the code of the cause.
func denial(cause error) *bus.Error {
	return &bus.Error{Kind: bus.KindDenied, Message: cause.Error(), Code: reason.OfError(cause)}
}
