package coordinator

import (
	"errors"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/reason"
)

const (
	// maxFailedAttempts bounds the attempts at a step that fails for a reason that does not pass.
	maxFailedAttempts = 5
	// maxSilentAttempts bounds how often the signer may take a request and not answer. The
	// request may be what crashes it, and others wait behind it.
	maxSilentAttempts = 3
	// maxRefusals is how many refusals in a row end a release. One is not enough: a signer
	// that is being stopped may refuse what it has in hand.
	maxRefusals = 3
)

// failureTracker decides when to give up on a job, by what this replica has seen of it.
//
// An index or an approval is submitted again in a moment. A release must be built again, so it
// ends only if the cause is in the release itself, never because of an outage.
type failureTracker struct {
	mu      sync.Mutex
	streaks map[attest.Digest]streak
	signed  map[string]int // how many releases each certificate has signed
}

// streak counts the failures of one job in a row.
type streak struct {
	silent, refused int
	signed          int // by its certificate, at the last silence
}

// update changes a streak under the lock. If change reports that the job is over, it is forgotten.
func (f *failureTracker) update(id attest.Digest, change func(*streak) (over bool)) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.streaks == nil {
		f.streaks = map[attest.Digest]streak{}
		f.signed = map[string]int{}
	}
	s := f.streaks[id]
	over := change(&s)
	f.streaks[id] = s
	if over || s.silent+s.refused == 0 {
		delete(f.streaks, id)
	}
	return over
}

func (f *failureTracker) recordSuccess(j job) {
	f.update(j.id, func(*streak) bool {
		f.signed[j.certificate]++
		return true
	})
}

// countSilence counts a failure, and reports whether it was the last request that the signer may leave
// unanswered. A signer that is not running takes no request, and does not count. For a release,
// neither does one whose certificate has signed nothing else meanwhile: its device may hang.
func (f *failureTracker) countSilence(j job, err error) bool {
	return f.update(j.id, func(s *streak) bool {
		_, silent := errors.AsType[bus.Unanswered](err)
		switch {
		case silent && (j.certificate == "" || s.silent == 0 || f.signed[j.certificate] > s.signed):
			s.silent++
			s.signed = f.signed[j.certificate]
		case bus.KindOf(err) != bus.KindUnavailable:
			s.silent = 0
		}
		return s.silent == maxSilentAttempts
	})
}

// countFailure reports whether a failed step is not to be retried.
func (f *failureTracker) countFailure(j job, err error) bool {
	if j.certificate != "" {
		return f.countRefusal(j.id, isRefusal(err))
	}
	kind := toBusError(err).Kind
	transient := kind == bus.KindNotReady || kind == bus.KindUnavailable
	return isRefusalKind(kind) || !transient && j.attempts >= maxFailedAttempts
}

// countRefusal counts a failure of a release, and reports whether it was refused often enough.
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

// isRefusal reports whether the signer has said no to this request, not to all. Without a policy
// in force it denies everything until the admins sign one.
func isRefusal(err error) bool {
	return bus.Answered(err) && isRefusalKind(bus.KindOf(err)) && reason.OfError(err) != bus.CodeNoPolicy
}
