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
	"github.com/reprosign/reprosign/coordinator/internal/optional"
	"github.com/reprosign/reprosign/internal/base/httpclient"
)

const (
	// maxRetryAfter bounds the pause that a witness can ask for, so that one wrong answer does not
	// stop the log for good.
	maxRetryAfter = time.Hour

	// headStart is how much longer than the interval a replica waits after its round has failed.
	// Another one, which may reach the witnesses, then gets the next round.
	headStart = time.Second
)

// earlyError says that the policy's interval between checkpoints has not passed. It is no fault.
type earlyError struct{ interval, wait time.Duration }

func (e *earlyError) Error() string {
	return fmt.Sprintf("waiting for the next checkpoint: the policy allows one every %v", e.interval)
}

// rateLimitError says that a witness wants no requests for a while.
type rateLimitError struct{ until time.Time }

func (e *rateLimitError) Error() string {
	return "limits requests until " + e.until.UTC().Format("15:04:05 MST")
}

// checkRateLimit returns the [rateLimitError] that an answer means, or nil.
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

// shareLimit tells the other replicas if an exchange has ended with a [rateLimitError].
func (s *Sequencer) shareLimit(ctx context.Context, w *witness, result error) {
	limit, limited := errors.AsType[*rateLimitError](result)
	store, shared := s.store.(optional.PaceStore)
	if !limited || !shared {
		return
	}
	if err := store.PauseWitness(ctx, w.key.String(), time.Until(limit.until)); err != nil {
		s.log.WarnContext(ctx, "other coordinators may ask the witness too early", slog.String("witness", w.key.Name()), slog.Any("reason", err))
	}
}

// applySharedPauses returns how many witnesses have not asked any replica for a pause.
func (s *Sequencer) applySharedPauses(ctx context.Context, all []*witness) (int, error) {
	store, shared := s.store.(optional.PaceStore)
	if !shared {
		return len(all), nil
	}
	pauses, err := store.WitnessPauses(ctx)
	n := 0
	for _, w := range all {
		if left, paused := pauses[w.key.String()]; paused {
			w.pauseUntil(time.Now().Add(left))
		} else {
			n++
		}
	}
	return n, err
}

// recentFailure returns why the last round failed, while it is too early to try again.
func (s *Sequencer) recentFailure(r rule) error {
	if r.interval > 0 && time.Since(s.lastRoundEnd) < r.interval+headStart {
		return s.failure
	}
	return nil
}

// takeTurn returns nil if this replica may have a checkpoint cosigned now.
func (s *Sequencer) takeTurn(ctx context.Context, r rule) error {
	if err := s.recentFailure(r); err != nil || r.interval == 0 {
		return err
	}
	store, shared := s.store.(optional.PaceStore)
	if !shared {
		return errors.New("the policy has a checkpoint_interval, which this store cannot keep")
	}
	wait, err := store.BeginWitnessRound(ctx, r.interval)
	if err != nil {
		return err
	}
	if wait > 0 {
		return cmp.Or[error](s.failure, &earlyError{r.interval, wait})
	}
	// Another replica may have had the last turn. Learning its size from a witness costs a request.
	last, _, err := s.store.Checkpoint(ctx)
	if err != nil && !errors.Is(err, coordinator.ErrNotFound) {
		return err
	}
	for _, w := range s.witnessesOf(r) {
		w.assumeCosigned(last.Size)
	}
	return nil
}
