package coordinator

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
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

const (
	// MaxRequestFiles bounds the files of one release request together, in bytes.
	MaxRequestFiles = 1 << 30
	// RequestFilesStay is how long a request's files are kept after the deadline of its
	// last release, unless the suite sets keep_packages.
	RequestFilesStay = 30 * 24 * time.Hour
)

// backendsNeedingUploads are the back-ends that can get a source without a URL only from
// the coordinators.
var backendsNeedingUploads = []string{"archlinux", "command", "debian", attest.GitBackend}

// MissingFiles is an error that lists the files of a request that are not completely
// uploaded.
type MissingFiles []attest.Digest

// Error implements error.
func (m MissingFiles) Error() string {
	return fmt.Sprintf("%d files that the request names are missing", len(m))
}

// requestFiles returns the files that rebuilders must download from the coordinator to
// build r, or nil if the build needs none. These are the files that the publisher has
// declared, and the recipe's non-empty sources without a URL.
//
// If there are such sources but declared is empty, the publisher may be repeating a
// request. The files of the earlier request then take the place of declared.
func (c *Coordinator) requestFiles(ctx context.Context, r attest.Request, declared []bus.RepositoryFile) ([]bus.RepositoryFile, error) {
	if err := checkFiles(declared); err != nil {
		return nil, err
	}
	withoutURL := slices.DeleteFunc(slices.Clone(r.Recipe.Sources), func(s attest.Source) bool { return len(s.URLs) > 0 || s.Size == 0 })
	files := slices.Clone(declared)
	if len(declared) == 0 && len(withoutURL) > 0 {
		var err error
		if files, err = c.store.EarlierFiles(ctx, r, withoutURL); err != nil {
			return nil, err
		}
	}
	// The build needs no uploads if all of these hold: there are no declared or earlier
	// files, its back-end is not one of backendsNeedingUploads, and the package list of
	// its build environment is not among the sources without a URL.
	if len(files) == 0 && !slices.Contains(backendsNeedingUploads, r.Recipe.Backend) && !slices.ContainsFunc(withoutURL, func(s attest.Source) bool { return s.Name == buildenv.SourceName }) {
		return nil, nil // the back-end gets its sources elsewhere, such as Go modules from a proxy
	}
	for _, s := range withoutURL {
		if f := (bus.RepositoryFile{SHA256: s.SHA256, Size: s.Size}); !slices.Contains(files, f) {
			files = append(files, f)
		}
	}
	return files, nil
}

// explainUnnamedFiles returns err, unless it is a [MissingFiles] with a file that is not in
// declared. The publisher's client does not know that it should upload such a file, so the
// result is then an error that explains this.
func explainUnnamedFiles(err error, r attest.Request, declared []bus.RepositoryFile) error {
	missing, _ := errors.AsType[MissingFiles](err)
	for _, d := range missing {
		if slices.ContainsFunc(declared, func(f bus.RepositoryFile) bool { return f.SHA256 == d }) {
			continue
		}
		what := "file " + d.String()
		if i := slices.IndexFunc(r.Recipe.Sources, func(s attest.Source) bool { return s.SHA256 == d }); i >= 0 {
			what = fmt.Sprintf("source %q", r.Recipe.Sources[i].Name)
		}
		return bus.Errorf(bus.KindInvalid, "%s has no URL, and is neither stored nor among the files of the request; submit the package again together with this file", what)
	}
	return err
}

// checkFiles returns an error if there are too many files, if one is empty, or if they
// exceed [MaxRequestFiles] in total.
func checkFiles(files []bus.RepositoryFile) error {
	if n := len(files); n > bus.MaxRepositoryFiles {
		return bus.Errorf(bus.KindInvalid, "%d files in the request, at most %d allowed", n, bus.MaxRepositoryFiles)
	}
	left := int64(MaxRequestFiles)
	for _, f := range files {
		if f.Size < 1 {
			return bus.Errorf(bus.KindInvalid, "file %s of the request has %d bytes; leave out empty files", f.SHA256, f.Size)
		}
		left -= f.Size
		if left < 0 {
			return bus.Errorf(bus.KindInvalid, "the files of the request have more than %d MiB together; give large sources a URL", MaxRequestFiles>>20)
		}
	}
	return nil
}

// filesUntil returns the time until which the files of a release with the given deadline
// are kept.
func filesUntil(s *policy.Suite, deadline attest.Time) attest.Time {
	return deadline.Add(cmp.Or(s.KeepPackages.Duration(), RequestFilesStay))
}

// withTask adds the release's task to reply, if wanted is true. The task is the publisher's
// request and the opening, the coordinator's statement that starts the release. Both are
// logged, so every client may have them. For a request without a release, it adds only the
// request.
func (c *Coordinator) withTask(ctx context.Context, reply bus.StatusReply, wanted bool) bus.StatusReply {
	if !wanted || reply.Release == nil {
		return reply
	}
	// A request without a release is shown with its own digest as the release ID.
	if reply.Release.Release == reply.Release.Request {
		s, err := c.store.Request(ctx, reply.Release.Request)
		if err != nil {
			return bus.StatusReply{Error: toBusError(err)}
		}
		reply.Task = &bus.Task{Request: s.Envelope}
		return reply
	}
	release, err := c.store.Release(ctx, reply.Release.Release)
	if err != nil {
		return bus.StatusReply{Error: toBusError(err)}
	}
	reply.Task = &bus.Task{Opening: release.Opening, Request: release.Body}
	return reply
}

// topicQueue names the loop of [Coordinator.openQueued]. [TopicEvaluate] and [TopicEvents]
// wake it, because votes and state changes can make room for another release.
const topicQueue Topic = "queue"

// storeRequest stores s. If s joins the queue, storeRequest advances the queue at once
// instead of waiting for the queue's loop.
//
// If the request already has a release, it returns that as newest. If the request must stay
// in the queue, waits is true. If neither is set, the caller must open the request.
func (c *Coordinator) storeRequest(ctx context.Context, s Submission, quota int, urgent bool) (newest *Release, waits bool, err error) {
	newest, queued, err := c.store.Enqueue(ctx, s, quota, urgent)
	if err != nil || !queued {
		return newest, false, err
	}
	// The request is queued, but there may be room for it now, and then the publisher
	// should get the release in the reply. The request must not overtake others, so dequeue
	// in the usual order until its turn comes, up to openBatch requests.
	for range openBatch {
		next, err := c.dequeue(ctx)
		if err != nil {
			return nil, false, err
		}
		// There is no more room, or the queue is empty.
		if next == nil {
			break
		}
		// It is this request's turn. It has left the queue, and the caller opens it.
		if next.Digest == s.Digest {
			return nil, false, nil
		}
		// Another request was ahead. It has left the queue, so it must be opened here.
		if err := c.openOrAbandon(ctx, *next, 1); err != nil { // openNext retries it
			c.log.WarnContext(ctx, "opening a queued request failed, retrying", slog.Any("request", next.Digest), slog.Any("reason", err))
			break
		}
	}
	// A queue loop or another submission may have dequeued the request meanwhile. Then
	// waits is false and the caller opens it too, but the store keeps only one of the two
	// openings.
	waits, err = c.store.IsQueued(ctx, s.Digest)
	return nil, waits, err
}

// openQueued dequeues requests one at a time and opens attempt 1 of each, until the queue
// is empty or no request has room. A request that the policy no longer admits is ended
// instead of opened.
func (c *Coordinator) openQueued(ctx context.Context) error {
	for {
		next, err := c.dequeue(ctx)
		if err != nil || next == nil {
			return err
		}
		if err := c.openOrAbandon(ctx, *next, 1); err != nil {
			return err
		}
	}
}

// dequeue removes the next request from the queue and returns it, or returns nil if no
// request can be opened now. The caller must pass the request to
// [Coordinator.openOrAbandon], or open it itself.
func (c *Coordinator) dequeue(ctx context.Context) (*Submission, error) {
	return c.store.Dequeue(ctx, openGracePeriod, func(s backlog.State) (backlog.Head, bool) {
		// This callback runs while the store holds the lock of the queue.
		version := c.trust.Newest()
		// Nothing can be opened without a policy in force, so all requests keep their
		// places.
		if version.InForce(attest.At(time.Now())) != nil {
			return backlog.Head{}, false
		}
		// Next lets suites and publishers take turns. It picks the first request whose
		// publisher is below the usable part of its quota, and for which enough operators
		// have room. It also picks a request that the policy no longer admits, for example
		// because its suite is gone, so that the caller ends it.
		return s.Next(version)
	})
}

// urgentFor handles the query [bus.StatusRequest].UrgentFor, by which a rebuilder learns
// which tasks to build first.
func (c *Coordinator) urgentFor(ctx context.Context, rebuilder string) bus.StatusReply {
	urgent, err := c.store.UrgentFor(ctx, rebuilder)
	return bus.StatusReply{Urgent: urgent, Error: toBusError(err)}
}

// withdrawRequest handles a verified withdrawal whose Release field is the digest of a
// request. That is the only name that a queued request has.
//
// The log accepts withdrawals of releases, but not of requests. So withdrawRequest stops
// the request in the store, and then opens it as a release that is withdrawn from its
// start. The author's command then signs a second withdrawal, of that release, which is
// logged. If the request cannot be opened, it stays stopped without a log entry.
func (c *Coordinator) withdrawRequest(ctx context.Context, w attest.Withdrawal) error {
	s, err := c.store.Request(ctx, w.Release)
	if err != nil {
		return err
	}
	if w.Role == attest.RolePublisher && s.Request.Publisher != w.By {
		return bus.Errorf(bus.KindDenied, "release was requested by another publisher than %q", w.By)
	}
	// Stop the request first, so that the release that is opened below is never built.
	err = c.store.WithdrawRequest(ctx, s.Digest, w.Reason)
	if errors.Is(err, ErrTooLate) {
		return c.alreadyOpenedError(ctx, s.Digest)
	}
	if err != nil {
		return err
	}
	c.log.WarnContext(ctx, "request withdrawn", slog.Any("request", s.Digest), slog.Any("role", w.Role), slog.Any("by", w.By), slog.Any("reason", w.Reason))
	// Create the release that the second withdrawal can name. The request is stopped
	// whether or not that succeeds.
	if c.checkStillAdmitted(s) != nil {
		return nil //nolint:nilerr // no coordinator may open it, and it stays stopped
	}
	if _, _, err := c.openAttempt(ctx, s, 1); err != nil && !errors.Is(err, ErrTooLate) {
		c.log.WarnContext(ctx, "a withdrawn request has no release that the log could show", slog.Any("request", s.Digest), slog.Any("reason", err))
	}
	return nil
}

// alreadyOpenedError returns the error for a withdrawal of a request that came too late. It
// names the release to withdraw instead.
func (c *Coordinator) alreadyOpenedError(ctx context.Context, request attest.Digest) error {
	newest, err := c.reader.NewestOf(ctx, request)
	if err != nil {
		return err
	}
	return bus.Errorf(bus.KindConflict, "this request was opened as release %v; withdraw that release", newest)
}
