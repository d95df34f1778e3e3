package bus

import (
	"context"
	"math"
	"time"

	"github.com/reprosign/reprosign/attest"
)

const (
	// pollSeconds is the duration of one long poll, in seconds. A client that wants to wait
	// longer repeats the request. pollSlack is the additional time for the reply to arrive.
	pollSeconds = 10
	pollSlack   = 5 * time.Second
)

// StatusAPI is the interface that a coordinator serves on api.v1.status. Clients use the
// methods of [Conn] with the same names.
type StatusAPI interface {
	ApprovedAPI
	DeliveryAPI
	LastIndexAPI
	ListedAPI
	SearchAPI

	// Status handles the requests that have no method of their own, such as those for one
	// release, a proof or items. It replies at once, or waits as q specifies, for at most
	// [MaxWait] seconds.
	Status(ctx context.Context, q StatusRequest) StatusReply
	ListReleases(ctx context.Context, q ListRequest) ([]*ReleaseStatus, *Error)
	IndexStatus(ctx context.Context, request attest.Digest, waitSeconds int) (*IndexStatus, *Error)
	// IndexEvidence is called only for an index that IndexStatus has reported as signed.
	IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, *Error)
}

// Dispatch validates q and calls the matching method of api.
func (q StatusRequest) Dispatch(ctx context.Context, api StatusAPI) (r StatusReply) {
	r.Error = q.check()
	switch {
	case r.Error != nil:
	case q.Health != nil:
		r.Health, r.Error = q.Health.dispatch(ctx, api)
	case q.Requested:
		r.Requested, r.Error = api.RequestedReleases(ctx, q.WaitSeconds)
	case q.Search != "":
		r.Found, r.Error = dispatchSearch(ctx, api, q.Search)
	case q.Listed != nil:
		r.Listed, r.Error = q.Listed.dispatch(ctx, api)
	case q.LastIndex != nil:
		r.Index, r.Error = api.LastIndex(ctx, *q.LastIndex)
	case q.List != nil:
		r.List, r.Error = api.ListReleases(ctx, *q.List)
	case !q.Approved.IsZero():
		r = q.dispatchApproved(ctx, api)
	case !q.Index.IsZero():
		r.Index, r.Error = api.IndexStatus(ctx, q.Index, q.WaitSeconds)
		if r.Error == nil && q.Evidence && r.Index.State == IndexSigned {
			r.Evidence, r.Error = api.IndexEvidence(ctx, q.Index)
		}
	default:
		r = api.Status(ctx, q)
	}
	return r
}

// check returns an error unless q has exactly one selector and a valid WaitSeconds.
func (q StatusRequest) check() *Error {
	selectors := countTrue(!q.Release.IsZero(), !q.Request.IsZero(), !q.Artifact.IsZero(), q.Source != "", !q.Index.IsZero(), !q.Approved.IsZero(),
		q.List != nil, q.Search != "", q.Items != nil, q.Listed != nil, q.Health != nil, q.Proof != nil, q.Requested, q.UrgentFor != "", q.ExemptName != "",
		!q.Contradicted.IsZero(), q.LastIndex != nil, q.Rollbacks != nil, q.Revocations)
	if selectors != 1 {
		return Errorf(KindInvalid, "status request names %d of release, request, artifact, source, index, approved, list, search, items, listed, health, proof, requested, urgentFor, exemptName, rollbacks, contradicted, lastIndex and revocations, must name one", selectors)
	}
	if q.WaitSeconds < 0 || q.WaitSeconds > MaxWait {
		return Errorf(KindInvalid, "status request waits %d seconds, at most %d allowed", q.WaitSeconds, MaxWait)
	}
	return nil
}

// Status sends q and returns the reply.
//
// If q.WaitFor is set, Status polls until the release has reached that state or is final,
// q.WaitSeconds have passed, or ctx ends. In that case q.WaitSeconds may exceed [MaxWait],
// and zero means no limit. Status keeps polling while the coordinators are unavailable.
// When q.WaitSeconds have passed, it returns the result of the last poll.
func (c *Conn) Status(ctx context.Context, q StatusRequest) (StatusReply, error) {
	if q.WaitFor == "" {
		return c.statusOnce(ctx, q)
	}
	var end time.Time
	if q.WaitSeconds > 0 {
		end = time.Now().Add(time.Duration(q.WaitSeconds) * time.Second)
	}
	pauses := newPauses()
	for {
		q.WaitSeconds = pollSeconds
		if !end.IsZero() {
			q.WaitSeconds = min(pollSeconds, max(0, int(math.Ceil(time.Until(end).Seconds()))))
		}
		r, err := c.statusOnce(ctx, q)
		switch {
		// The coordinators are unavailable: poll again after a pause.
		case KindOf(err) == KindUnavailable && ctx.Err() == nil:
		// Polling ends with any other error, with a reply that has no release, and with a
		// release that is final or has reached the wanted state.
		case err != nil, r.Release == nil, r.Release.Final, Reached(r.Release.State, q.WaitFor):
			return r, err
		case q.WaitSeconds == pollSeconds:
			pauses.Reset() // the coordinator did the waiting, so the pause can be short
		}
		if !end.IsZero() && !time.Now().Before(end) {
			return r, err
		}
		if pauses.Wait(ctx) != nil {
			return r, c.classify(ctx, ctx.Err(), "waiting for a release to be %s", q.WaitFor)
		}
	}
}

// ListReleases returns at most [MaxList] releases, newest first, without votes and
// artifacts. If q.State is "queued" or [ListEnded], it lists requests that have no release
// instead, in an order of their own.
func (c *Conn) ListReleases(ctx context.Context, q ListRequest) ([]*ReleaseStatus, error) {
	r, err := c.statusOnce(ctx, StatusRequest{List: &q})
	return r.List, err
}

// IndexStatus returns the status of the index whose request has the given digest. The error
// is of [KindNotFound] if the request is unknown. While the state is [IndexWaiting], the
// coordinator waits up to waitSeconds for the state or the reason to change. waitSeconds
// must not exceed [MaxWait].
func (c *Conn) IndexStatus(ctx context.Context, request attest.Digest, waitSeconds int) (IndexStatus, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Index: request, WaitSeconds: waitSeconds})
	return required(r.Index, err, KindInternal, "the coordinator's answer has no status of the index")
}

// LastIndexAPI is the part of a [StatusAPI] that serves [Conn.LastIndex].
type LastIndexAPI interface {
	LastIndex(ctx context.Context, name IndexName) (*IndexStatus, *Error)
}

// LastIndex returns the status of the last signed version of an index, or nil if none was
// signed.
func (c *Conn) LastIndex(ctx context.Context, name IndexName) (*IndexStatus, error) {
	r, err := c.statusOnce(ctx, StatusRequest{LastIndex: &name})
	return r.Index, err
}

// IndexEvidence returns the evidence bundle of an index without verifying it. The result is
// nil unless the index is signed.
func (c *Conn) IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Index: request, Evidence: true})
	return r.Evidence, err
}

// UsualSigning is how long a client waits for the signer and the log before it tells the
// user the reason for the delay.
const UsualSigning = 5 * time.Second

// AwaitIndex polls the status of a requested index until it is signed or refused, or ctx
// ends. After [UsualSigning], it passes the reason for the delay to [Config.Waiting]. It
// keeps polling while the coordinators are unavailable.
func (c *Conn) AwaitIndex(ctx context.Context, request attest.Digest) (IndexStatus, error) {
	return await(ctx, c, "an index",
		func(waitSeconds int) (IndexStatus, error) { return c.IndexStatus(ctx, request, waitSeconds) },
		func(s IndexStatus) (string, bool) { return s.Reason, s.State == IndexWaiting })
}

// await calls poll until isWaiting reports that the status is no longer waiting, and
// returns that status. It retries errors of [KindUnavailable] with backoff. awaited names the
// object in error messages.
func await[S any](ctx context.Context, c *Conn, awaited string, poll func(waitSeconds int) (S, error), isWaiting func(S) (reason string, waiting bool)) (none S, _ error) {
	pauses := newPauses()
	began := time.Now()
	// Polls last one second at first. After [UsualSigning], their length doubles up to
	// pollSeconds, and starts again at one second when the reason changes, because it may
	// soon change again.
	for waitSeconds, reported := 1, ""; ; {
		status, err := poll(waitSeconds)
		reason, waiting := isWaiting(status)
		switch {
		case KindOf(err) == KindUnavailable && ctx.Err() == nil:
			if pauses.Wait(ctx) != nil {
				return none, c.classify(ctx, ctx.Err(), "waiting for %s to be signed", awaited)
			}
			continue
		case err != nil:
			return none, err
		case !waiting:
			return status, nil
		}
		pauses.Reset()
		if time.Since(began) < UsualSigning {
			continue
		}
		waitSeconds = min(2*waitSeconds, pollSeconds)
		if reason != reported {
			waitSeconds = 1
			reported = reason
		}
		c.retries.notify(reason)
	}
}

// statusOnce makes a single status call, without the polling loop of [Conn.Status]. The
// connection's retry policy still applies.
func (c *Conn) statusOnce(ctx context.Context, q StatusRequest) (StatusReply, error) {
	timeout := requestTimeout
	if q.WaitSeconds > 0 {
		timeout = time.Duration(q.WaitSeconds)*time.Second + pollSlack
	}
	r, err := callRetrying[StatusReply](ctx, c, subjectStatus, timeout, q)
	return r, replyError(err, r.Error)
}

// Proof returns the proof, in canonical JSON, that the decision at the given log index was
// logged before the next policy replaced its policy. The error is of [KindNotFound] until a
// later policy is published.
func (c *Conn) Proof(ctx context.Context, index int64) ([]byte, error) {
	r, err := c.Status(ctx, StatusRequest{Proof: &index})
	return r.Evidence, err
}
