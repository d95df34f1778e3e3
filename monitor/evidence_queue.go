package monitor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/translog"
)

const (
	// maxRetryDelay is the longest pause between two requests for the same evidence.
	maxRetryDelay = time.Hour
	// evaluateTime is how long one run through the queue of evidence checks, or of
	// complaints, may start new checks. The remaining ones wait for the next run.
	evaluateTime = 5 * time.Minute
	// maxCertificateFile bounds an armored certificate, in bytes.
	maxCertificateFile = 2 * openpgp.MaxCertificate
)

// enqueue queues a check of the evidence that fact, the summary of a log entry, creates or
// extends. The check is queued because evidence is served apart from the log, and may
// appear later than the entry. enqueue merges it with a pending check for the same
// decision.
func (w *watch) enqueue(fact *translog.Fact) {
	p, due := w.auditor.pendingFor(fact)
	if !due {
		return
	}
	p.Since = w.time()
	p.Next = p.Since
	for i, earlier := range w.state.Pending {
		if earlier.subject == p.subject {
			p.Signatures = append(p.Signatures, earlier.Signatures...)
			w.state.Pending[i] = p
			return
		}
	}
	w.state.Pending = append(w.state.Pending, p)
}

// evaluatePending checks the evidence of the pending decisions that are due, and then
// judges complaints. It does nothing if part of the log was already unreachable in this
// pass.
//
// It stops early if evidence is unreachable or evaluateTime has passed, so that a log that
// stalls every request cannot hold back its alarms. Unreachable decisions move to the end
// of the queue, so the skipped ones come first in the next pass.
func (w *watch) evaluatePending(ctx context.Context) error {
	if w.incomplete {
		return nil
	}
	now := w.time()
	outcomes, err := w.evaluateDue(ctx, now)
	if err != nil {
		return err
	}
	var waiting, unreachable []pending
	for i, p := range w.state.Pending {
		switch {
		case errors.Is(outcomes[i], errSkipped):
			waiting = append(waiting, p)
		case errors.Is(outcomes[i], ErrUnreachable):
			w.recordUnreachable(outcomes[i])
			unreachable = append(unreachable, p)
		// handleOutcome raises or resolves the alarms. A finished check leaves the queue.
		case w.handleOutcome(&p, outcomes[i], now):
			waiting = append(waiting, p)
		}
	}
	w.state.Pending = append(waiting, unreachable...)
	return w.judgeComplaints(ctx)
}

// evaluateDue checks the evidence of the decisions that are due, concurrently. It returns
// one outcome for each pending decision, which is errSkipped if it was not checked.
//
// The workers take decisions in queue order, and finish those they have started. Otherwise
// later decisions with unreachable evidence could fail first in every pass, and hide the
// first decision.
func (w *watch) evaluateDue(ctx context.Context, now attest.Time) ([]error, error) {
	until := w.now().Add(evaluateTime)
	outcomes := make([]error, len(w.state.Pending))
	due := make(chan int, len(outcomes))
	for i, p := range w.state.Pending {
		outcomes[i] = errSkipped
		if p.Next <= now {
			due <- i
		}
	}
	close(due)
	var unreachable atomic.Bool
	var workers sync.WaitGroup
	for range min(parallel, len(due)) {
		workers.Go(func() {
			for ctx.Err() == nil && !unreachable.Load() && !w.now().After(until) {
				i, more := <-due
				if !more {
					return
				}
				outcomes[i] = w.auditor.checkEvidence(ctx, w.state.Pending[i])
				if errors.Is(outcomes[i], ErrUnreachable) {
					unreachable.Store(true)
				}
			}
		})
	}
	workers.Wait()
	return outcomes, ctx.Err()
}

// errSkipped is the outcome of an evaluation that was left for a later pass.
var errSkipped = errors.New("not requested")

// judgeComplaints judges the queued complaints that are due. In a complaint, a rebuilder
// claims that a decision left out its statement. As in evaluatePending, an unreachable one
// ends the run and moves to the end of the queue. judgeComplaints has its own time budget,
// and runs even if evaluatePending has just found evidence unreachable.
func (w *watch) judgeComplaints(ctx context.Context) error {
	now, until := w.time(), w.now().Add(evaluateTime)
	var waiting, unreachable []complaint
	for _, c := range w.state.Complaints {
		// Leave c for later if this run has ended, or if c is not due yet.
		if len(unreachable) > 0 || c.Next > now || w.now().After(until) {
			waiting = append(waiting, c)
			continue
		}
		a, err := w.auditor.judgeComplaint(ctx, c)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			w.raiseOnce(a)
		case errors.Is(err, ErrUnreachable):
			w.recordUnreachable(err)
			unreachable = append(unreachable, c)
		// The complaint cannot be judged, and the time for retries is over.
		case now >= c.Since.Add(w.patience.Evidence):
			w.raiseOnce(w.auditor.unjudgedAlarm(c, err))
		default:
			c.Next = now.Add(retryDelay(c.Since, now))
			waiting = append(waiting, c)
		}
	}
	w.state.Complaints = append(waiting, unreachable...)
	return nil
}

// retryDelay returns the pause before the next request for something that has been missing
// since the given time. It is a quarter of the elapsed time, between one second and
// maxRetryDelay.
func retryDelay(since, now attest.Time) time.Duration {
	return min(maxRetryDelay, max(time.Second, time.Duration(now-since)*time.Second/4))
}

// handleOutcome raises or resolves alarms for the outcome of checking p's evidence, which
// must not be [ErrUnreachable]. It reports whether the check should be retried, and then
// sets p.Next.
func (w *watch) handleOutcome(p *pending, outcome error, now attest.Time) bool {
	if outcome == nil {
		w.resolveCause(MissingEvidence, p.cause())
		w.logger.Debug("decision re-evaluated", slog.String("of", p.cause()))
		return false
	}
	a := w.auditor.evidenceAlarm(*p, outcome)
	if a.Kind != MissingEvidence {
		w.raiseOnce(a)
		return false
	}
	// This applies to unsigned decisions too: a log must serve the evidence for every
	// decision.
	if now >= p.Since.Add(w.patience.Evidence) {
		w.raiseStanding(a)
	}
	p.Next = now.Add(retryDelay(p.Since, now))
	return true
}

// auditExpiries raises or resolves the alarms about upcoming expiry: of exemptions, of the
// newest policy, of its rebuilders' keys, and of its certificates if the log serves them.
func (w *watch) auditExpiries(ctx context.Context) {
	if w.auditor == nil {
		return
	}
	w.auditExemptions()
	p, soon := w.auditor.follower.Chain().Newest(), w.time().Add(w.patience.Expiry)
	// expiring collects the causes of the KeyExpires alarms that remain standing.
	var expiring []string
	if p.Expires <= soon {
		cause := fmt.Sprint(p.Serial)
		w.resolveKind(PolicyExpires, cause)
		w.raiseStanding(alarm(PolicyExpires, cause, "policy %d of %s expires at %v", p.Serial, w.origin, p.Expires))
	} else {
		w.resolveKind(PolicyExpires)
	}
	checkKeyExpiry := func(cause string, until attest.Time, format string, args ...any) {
		if until <= soon {
			expiring = append(expiring, cause)
			w.raiseStanding(alarm(KeyExpires, cause, format, args...))
		}
	}
	for _, r := range p.Rebuilders {
		checkKeyExpiry("rebuilder "+r.Key.String(), r.ValidUntil, "the key of rebuilder %s in policy %d expires at %v", r.Key.Name(), p.Serial, r.ValidUntil)
	}
	for i := range p.Suites {
		for _, c := range p.Suites[i].Certificates {
			cause := "certificate " + c.Fingerprint
			switch until, ends, err := w.certificateEnd(ctx, c.Fingerprint); {
			case err != nil: // keep any standing alarm about it
				expiring = append(expiring, cause)
			case ends:
				checkKeyExpiry(cause, until, "certificate %s of suite %s expires at %v", c.Fingerprint, p.Suites[i].Name, until)
			}
		}
	}
	w.resolveKind(KeyExpires, expiring...)
}

// certificateEnd downloads the certificate with the given fingerprint, and returns the
// expiry time that it states. ends is false if it does not expire.
func (w *watch) certificateEnd(ctx context.Context, fingerprint string) (until attest.Time, ends bool, err error) {
	c, err := w.downloadCertificate(ctx, fingerprint)
	if err != nil {
		return 0, false, err
	}
	end, ends := c.Expires()
	return attest.At(end), ends, nil
}

// downloadCertificate returns the certificate that the log's server has for a signing key. The fingerprint
// proves the key, but the server may have an outdated expiry date.
func (w *watch) downloadCertificate(ctx context.Context, fingerprint string) (*openpgp.Certificate, error) {
	data, err := w.Source.Get(ctx, "certificates/"+fingerprint+".asc", maxCertificateFile)
	if err != nil {
		return nil, err
	}
	c, err := openpgp.ParsePublishedKey(data, fingerprint)
	if err != nil {
		return nil, fmt.Errorf("certificate %s: another one is served: %w", fingerprint, err)
	}
	return c.Certificate(), nil
}
