package coordinator

import (
	"errors"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
)

const (
	// maxFailedAttempts limits the attempts at a step of an index or approval whose error
	// is neither transient nor a refusal.
	maxFailedAttempts = 5
	// maxSilentAttempts limits how often the signer may receive a job's request without
	// replying. The request may be crashing the signer, and other requests wait behind it.
	maxSilentAttempts = 3
	// maxRefusals is the number of consecutive refusals that end a release. One is not
	// enough, because a signer that is shutting down may refuse the requests in progress.
	maxRefusals = 3
)

// failureTracker counts the failures of signing jobs in memory, and decides when to give
// up on a job. It sees only the attempts of this replica. The zero value is ready to use,
// and it is safe for concurrent use.
//
// It distinguishes three kinds of failure:
//
//   - A silence: the request to the signer timed out although the bus was connected.
//   - A refusal: the signer or the coordinator rejects this request; see [isRefusal].
//   - Any other error, such as an outage.
//
// An index or an approval is cheap to submit again. A release would have to be built
// again, so it is given up only if the cause seems to lie in the release itself, and not
// in an outage. A job is for a release if its certificate is not empty.
type failureTracker struct {
	mu      sync.Mutex
	streaks map[attest.Digest]streak
	signed  map[string]int // how many releases each certificate has signed
}

// streak counts the failures of one job: requests that the signer left unanswered (silent),
// and consecutive refusals.
type streak struct {
	silent, refused int
	signedAtSilence int // failureTracker.signed for the job's certificate, when silent last grew
}

// update calls change with the streak of id while it holds the lock, and returns change's
// result. It deletes the streak if that result is true, or if the streak is empty.
func (f *failureTracker) update(id attest.Digest, change func(*streak) (done bool)) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.streaks == nil {
		f.streaks = map[attest.Digest]streak{}
		f.signed = map[string]int{}
	}
	s := f.streaks[id]
	done := change(&s)
	f.streaks[id] = s
	if done || s.silent+s.refused == 0 {
		delete(f.streaks, id)
	}
	return done
}

// recordSuccess deletes the streak of j, and counts a success for its certificate.
func (f *failureTracker) recordSuccess(j job) {
	f.update(j.id, func(*streak) bool {
		f.signed[j.certificate]++
		return true
	})
}

// countSilence counts err if it means that the signer received the request and did not
// reply. It reports whether the count has reached maxSilentAttempts.
//
// A signer that is not running receives no request, so that does not count. For a release,
// a further silence counts only if its certificate has signed something else since the last
// one, because otherwise the HSM may simply hang. Other errors reset the count, unless
// their kind is [bus.KindUnavailable].
func (f *failureTracker) countSilence(j job, err error) bool {
	return f.update(j.id, func(s *streak) bool {
		_, silent := errors.AsType[bus.Unanswered](err)
		switch {
		// A silence counts if the job is for an index or an approval, if it is the first,
		// or if the certificate has signed another release since the last counted one.
		case silent && (j.certificate == "" || s.silent == 0 || f.signed[j.certificate] > s.signedAtSilence):
			s.silent++
			s.signedAtSilence = f.signed[j.certificate]
		case bus.KindOf(err) != bus.KindUnavailable:
			s.silent = 0
		}
		return s.silent == maxSilentAttempts
	})
}

// countFailure records that a step of j failed with err, and reports whether to give up.
// It is not called for a conflict that leads to a new decision.
//
// A release is given up after maxRefusals consecutive refusals (see [isRefusal]).
//
// An index or approval is given up at once after a denial, a conflict or invalid input.
// It is not given up after a transient error. After any other error, it is given up if it
// has had at least maxFailedAttempts attempts.
func (f *failureTracker) countFailure(j job, err error) bool {
	if j.certificate != "" {
		return f.countRefusal(j.id, isRefusal(err))
	}
	kind := toBusError(err).Kind
	transient := kind == bus.KindNotReady || kind == bus.KindUnavailable
	return isRefusalKind(kind) || !transient && j.attempts >= maxFailedAttempts
}

// countRefusal extends the release's streak of refusals if refused is true, and otherwise
// resets it. It reports whether the streak has reached maxRefusals.
func (f *failureTracker) countRefusal(release attest.Digest, refused bool) bool {
	return f.update(release, func(s *streak) bool {
		s.refused++
		if !refused {
			s.refused = 0
		}
		return s.refused == maxRefusals
	})
}

func isRefusalKind(kind bus.Kind) bool {
	return kind == bus.KindDenied || kind == bus.KindInvalid || kind == bus.KindConflict
}

// isRefusal reports whether err is a refusal of this particular request, by the signer or
// by a check of the coordinator such as [Coordinator.proveDecision]. A denial for lack of a
// policy in force is not, because the signer then denies every request until the admins
// sign a new policy.
func isRefusal(err error) bool {
	return bus.Answered(err) && isRefusalKind(bus.KindOf(err)) && reason.OfError(err) != bus.CodeNoPolicy
}
