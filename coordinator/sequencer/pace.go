package sequencer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/httpclient"
)

const (
	// maxRetryAfter limits the pause that a witness (a party that cosigns the log's
	// checkpoints) can request, so that one wrong response cannot stop the log
	// indefinitely.
	maxRetryAfter = time.Hour

	// headStart is how long a replica of the coordinator waits, in addition to the
	// checkpoint interval, after its round of requests to the witnesses has failed. This
	// leaves the next round to another replica, which may be able to reach the witnesses.
	headStart = time.Second
)

// earlyError reports that the policy's interval between checkpoints has not passed; wait is
// the remaining time. It is not a failure.
type earlyError struct{ interval, wait time.Duration }

func (e *earlyError) Error() string {
	return fmt.Sprintf("waiting for the next checkpoint: the policy allows one every %v", e.interval)
}

// rateLimitError reports that a witness wants no requests before the time until.
type rateLimitError struct{ until time.Time }

func (e *rateLimitError) Error() string {
	return "limits requests until " + e.until.UTC().Format("15:04:05 MST")
}

// checkRateLimit returns a [rateLimitError] if resp asks for a pause. The pause is the one
// that [httpclient.RetryAfter] finds, up to maxRetryAfter. A 429 response without one gets
// longBackOff.
func checkRateLimit(resp *http.Response) error {
	pause := min(httpclient.RetryAfter(resp), maxRetryAfter)
	if resp.StatusCode == http.StatusTooManyRequests && pause == 0 {
		pause = longBackOff
	}
	if pause == 0 {
		return nil
	}
	return &rateLimitError{time.Now().Add(pause)}
}

// shareLimit stores w's pause for the other replicas if result is a [rateLimitError].
func (s *Sequencer) shareLimit(ctx context.Context, w *witness, result error) {
	limit, limited := errors.AsType[*rateLimitError](result)
	if !limited {
		return
	}
	if err := s.store.PauseWitness(ctx, w.key.String(), time.Until(limit.until)); err != nil {
		s.log.WarnContext(ctx, "other coordinators may ask the witness too early", slog.String("witness", w.key.Name()), slog.Any("reason", err))
	}
}

// applySharedPauses loads the rate limits that the replicas have stored, and applies them
// to the given witnesses. It returns how many of these witnesses have no stored limit.
func (s *Sequencer) applySharedPauses(ctx context.Context, all []*witness) (int, error) {
	pauses, err := s.store.WitnessPauses(ctx)
	unpaused := 0
	for _, w := range all {
		if left, paused := pauses[w.key.String()]; paused {
			w.pauseUntil(time.Now().Add(left))
		} else {
			unpaused++
		}
	}
	return unpaused, err
}

// recentFailure returns the error of the last round of requests to the witnesses, if r
// has a checkpoint interval and it is too early to retry. It returns nil otherwise, and
// if that round succeeded.
func (s *Sequencer) recentFailure(r rule) error {
	if r.interval > 0 && time.Since(s.lastRoundEnd) < r.interval+headStart {
		return s.lastRoundErr
	}
	return nil
}

// takeTurn returns nil if this replica may request cosignatures now. If the policy has a
// checkpoint interval, the replicas share one round for each interval, and takeTurn claims
// that round in the store. If it is too early, takeTurn returns the last round's error, or
// else an [earlyError].
func (s *Sequencer) takeTurn(ctx context.Context, r rule) error {
	if err := s.recentFailure(r); err != nil || r.interval == 0 {
		return err
	}
	wait, err := s.store.BeginWitnessRound(ctx, r.interval)
	if err != nil {
		return err
	}
	if wait > 0 {
		return cmp.Or[error](s.lastRoundErr, &earlyError{r.interval, wait})
	}
	// Another replica may have run the last round. Assume that the witnesses cosigned its
	// checkpoint, which saves asking each witness which tree size it last cosigned.
	last, _, err := s.store.Checkpoint(ctx)
	if err != nil && !errors.Is(err, coordinator.ErrNotFound) {
		return err
	}
	for _, w := range s.witnessesOf(r) {
		w.assumeCosigned(last.Size)
	}
	return nil
}
