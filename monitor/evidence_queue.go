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
	// maxRetryDelay bounds the wait between two questions for a release's evidence.
	maxRetryDelay = time.Hour
	// evaluateTime is when a round of evaluations begins no more of them: what is
	// left comes in the next round.
	evaluateTime = 5 * time.Minute
	// maxCertificateFile bounds an armored certificate, in bytes.
	maxCertificateFile = 2 * openpgp.MaxCertificate
)

// enqueue notes that the evidence which a fact creates or extends is to be checked.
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

// evaluatePending evaluates the decisions that are due, and then judges complaints. When
// evidence is out of reach the rest is left for the next pass, and asked for first
// then, and when time is up for the next round: a log that lets every question wait
// must not keep its alarms from being told.
func (w *watch) evaluatePending(ctx context.Context) error {
	if w.incomplete {
		return nil
	}
	now := w.time()
	outcomes, err := w.evaluateDue(ctx, now)
	if err != nil {
		return err
	}
	var left, last []pending
	for i, p := range w.state.Pending {
		switch {
		case errors.Is(outcomes[i], errSkipped):
			left = append(left, p)
		case errors.Is(outcomes[i], ErrUnreachable):
			w.recordUnreachable(outcomes[i])
			last = append(last, p)
		case w.handleOutcome(&p, outcomes[i], now):
			left = append(left, p)
		}
	}
	w.state.Pending = append(left, last...)
	return w.judgeComplaints(ctx)
}

// evaluateDue evaluates the decisions that are due, several at a time, and returns an outcome
// for each pending one. Workers take them from one queue and finish what they took. Otherwise
// later ones that are out of reach could overtake the first in every pass, and hide it.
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

// judgeComplaints judges the complaints that are due, as evaluate does decisions, and whatever
// became of those: with time of its own, and also when their evidence was out of reach.
func (w *watch) judgeComplaints(ctx context.Context) error {
	now, until := w.time(), w.now().Add(evaluateTime)
	var left, last []complaint
	for _, c := range w.state.Complaints {
		if len(last) > 0 || c.Next > now || w.now().After(until) {
			left = append(left, c)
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
			last = append(last, c)
		case now >= c.Since.Add(w.patience.Evidence):
			w.raiseOnce(w.auditor.unjudgedAlarm(c, err))
		default:
			c.Next = now.Add(retryDelay(c.Since, now))
			left = append(left, c)
		}
	}
	w.state.Complaints = append(left, last...)
	return nil
}

// retryDelay is how long to wait with another question for what is missing since a time.
func retryDelay(since, now attest.Time) time.Duration {
	return min(maxRetryDelay, max(time.Second, time.Duration(now-since)*time.Second/4))
}

// handleOutcome settles what came of one evaluation that the log answered, and reports
// whether it is to be tried again.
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
	// Also of a decision that nothing was signed on: a log shows why it decides,
	// whatever comes of it.
	if now >= p.Since.Add(w.patience.Evidence) {
		w.raiseStanding(a)
	}
	p.Next = now.Add(retryDelay(p.Since, now))
	return true
}

// auditExpiries looks for what ends soon: the newest policy, its rebuilders' keys,
// and the certificates that it names, as far as they are served.
func (w *watch) auditExpiries(ctx context.Context) {
	if w.auditor == nil {
		return
	}
	w.auditExemptions()
	p, soon := w.auditor.follower.Chain().Newest(), w.time().Add(w.patience.Expiry)
	var ending []string
	if p.Expires <= soon {
		cause := fmt.Sprint(p.Serial)
		w.resolveKind(PolicyExpires, cause)
		w.raiseStanding(alarm(PolicyExpires, cause, "policy %d of %s expires at %v", p.Serial, w.origin, p.Expires))
	} else {
		w.resolveKind(PolicyExpires)
	}
	key := func(cause string, until attest.Time, format string, args ...any) {
		if until <= soon {
			ending = append(ending, cause)
			w.raiseStanding(alarm(KeyExpires, cause, format, args...))
		}
	}
	for _, r := range p.Rebuilders {
		key("rebuilder "+r.Key.String(), r.ValidUntil, "the key of rebuilder %s in policy %d expires at %v", r.Key.Name(), p.Serial, r.ValidUntil)
	}
	for i := range p.Suites {
		for _, c := range p.Suites[i].Certificates {
			cause := "certificate " + c.Fingerprint
			switch until, ends, err := w.certificateEnd(ctx, c.Fingerprint); {
			case err != nil: // what was known of it stays as it is
				ending = append(ending, cause)
			case ends:
				key(cause, until, "certificate %s of suite %s expires at %v", c.Fingerprint, p.Suites[i].Name, until)
			}
		}
	}
	w.resolveKind(KeyExpires, ending...)
}

// certificateEnd returns when a certificate of the policy expires, if it is
// served: it says so about itself, and its fingerprint is in the policy.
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
