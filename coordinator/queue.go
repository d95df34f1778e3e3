package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/retry"
)

const (
	// failedAttempts bounds the attempts at a step that fails for a reason that does not pass.
	failedAttempts = 5
	// silentAttempts bounds how often the signer may take a request and not answer. The
	// request may be what crashes it, and others wait behind it.
	silentAttempts = 3
)

// queue has the indexes, or the approvals, in hand, and who waits for one. The signer is asked
// twice about each: for a decision, and for signatures when the published log shows it.
type queue struct {
	jobs

	changed *broadcast

	mu     sync.Mutex
	silent map[attest.Digest]int // by request, see [silentAttempts]
}

func newQueue(atOnce int64) *queue {
	return &queue{jobs: jobs{room: semaphore.NewWeighted(atOnce)}, changed: newBroadcast(), silent: map[attest.Digest]int{}}
}

// givesUp counts the end of an attempt, and reports whether it was the last one that the signer
// may leave unanswered. A signer that is not running takes no request, and does not count.
func (q *queue) givesUp(request attest.Digest, err error) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	_, silent := errors.AsType[bus.Unanswered](err)
	switch {
	case silent && q.silent[request]+1 < silentAttempts:
		q.silent[request]++
		return false
	case !silent && bus.KindOf(err) == bus.KindUnavailable: // such as while it starts again
		return false
	}
	delete(q.silent, request)
	return silent
}

// await calls read after each change, until it returns no reason to wait or another one than at
// first, or the time is over.
func (q *queue) await(ctx context.Context, seconds int, read func() (waitsFor string, err error)) error {
	timer := time.NewTimer(time.Duration(min(seconds, bus.MaxWait)) * time.Second)
	defer timer.Stop()
	first := ""
	for over := seconds <= 0; ; {
		changed := q.changed.wait() // before reading, so that no change falls between
		reason, err := read()
		first = cmp.Or(first, reason)
		if err != nil || over || reason == "" || reason != first {
			return err
		}
		select {
		case <-changed:
		case <-timer.C:
			over = true
		case <-ctx.Done():
			return bus.Errorf(bus.KindUnavailable, "coordinator is stopping; try again")
		}
	}
}

// withDelay adds to the reason of a wait what keeps entries out of the published log.
func (c *Coordinator) withDelay(reason string) string {
	if delay := c.prover.Delay(); delay != "" {
		return reason + "; the log is " + delay
	}
	return reason
}

// isFinal reports whether a step that failed with an error of this kind is not to be retried.
func isFinal(kind bus.Kind, attempts int) bool {
	passes := kind == bus.KindNotReady || kind == bus.KindUnavailable
	refused := kind == bus.KindDenied || kind == bus.KindInvalid || kind == bus.KindConflict
	return refused || !passes && attempts >= failedAttempts
}

// stepPause returns the pause after so many attempts at a step.
func stepPause(attempts int) time.Duration {
	return retry.Jitter(min(firstPause<<min(attempts, 2*retryDoubling), longestRetry))
}

// askSigner makes a call that the signer answers under the newest policy.
func (c *Coordinator) askSigner(ctx context.Context, about string, patience time.Duration, call func(context.Context) (bus.SignReply, error)) (bus.SignReply, error) {
	// The signer learns policies from the published log, and would judge by the one before.
	switch serial, err := c.store.UnpublishedPolicy(ctx); {
	case err != nil:
		return bus.SignReply{}, err
	case serial > 0:
		return bus.SignReply{}, bus.Errorf(bus.KindNotReady, "policy %d is not in the published log yet", serial)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	reply, err := call(ctx)
	if refusal, ok := errors.AsType[*bus.Error](err); ok && bus.Answered(err) {
		return reply, refusal // people read it, and need no subject of the bus
	}
	if err != nil {
		return reply, fmt.Errorf("asking the signer about %s: %w", about, err)
	}
	return reply, nil
}

// decidedUnder returns the policy that a decision names.
func (c *Coordinator) decidedUnder(ctx context.Context, digest attest.Digest, serial uint64) (*policy.Version, error) {
	if version, known := c.trust.ByDigest(digest); known {
		return version, nil
	}
	if err := c.refresh(ctx); err != nil { // the signer may have read it in the log before us
		return nil, err
	}
	if version, known := c.trust.ByDigest(digest); known {
		return version, nil
	}
	return nil, bus.Errorf(bus.KindNotReady, "policy %d, under which the signer decided, is not loaded yet", serial)
}

// decisionEntry makes the log entry of a verified decision, unless that is from the future.
func (c *Coordinator) decisionEntry(ctx context.Context, sealed *attest.Envelope, under *policy.Version, signer string, decided attest.Time) (Entry, error) {
	now, err := c.store.Now(ctx)
	if err != nil {
		return Entry{}, err
	}
	if err := fromTheFuture(decided, now); err != nil {
		return Entry{}, err
	}
	key, err := under.SignerKey(signer)
	if err != nil {
		return Entry{}, err
	}
	return entry(sealed, key)
}

func errNotWitnessed(decision int64, under *policy.Version) error {
	return bus.Errorf(bus.KindNotReady, "no checkpoint over entry %d, the decision, is witnessed as policy %d requires", decision, under.Serial)
}

// certificateOf parses the certificate that the signer sent, which must be the one in its statement.
func certificateOf(sent []byte, fingerprint string) (*openpgp.Certificate, error) {
	certificate, err := openpgp.ParseCertificate(sent)
	if err != nil {
		return nil, fmt.Errorf("certificate from the signer: %w", err)
	}
	if certificate.Fingerprint() != fingerprint {
		return nil, fmt.Errorf("signer's statement is about certificate %s, but it sent %s", fingerprint, certificate.Fingerprint())
	}
	return certificate, nil
}
