package coordinator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// extendingStore notes until when the lease on a decision was extended.
type extendingStore struct {
	Store

	until time.Time
}

func (*extendingStore) Now(context.Context) (time.Time, error) { return time.Now(), nil }

func (s *extendingStore) Postpone(_ context.Context, _ attest.Digest, _ int64, reason string, until time.Time) error {
	if reason == "" {
		s.until = until
	}
	return nil
}

// slowDecider needs longer than a lease lasts.
type slowDecider struct{ Bus }

func (slowDecider) Decide(ctx context.Context, _ bus.DecideRequest) (bus.DecideReply, error) {
	return bus.DecideReply{}, retry.Sleep(ctx, leaseTime+time.Second)
}

func TestOnlyAnAbleCoordinatorKeepsItsLeaseWhileTheSignerIsSlow(t *testing.T) {
	for _, unable := range []error{nil, errAway} {
		c, leasing := newLeasing(t)
		store := &extendingStore{Store: leasing}
		c.store = store
		c.bus = slowDecider{}
		c.unable = func() error { return unable }
		synctest.Test(t, func(t *testing.T) {
			var u Undecided
			u.Opening = &attest.Envelope{}
			u.Request = &attest.Envelope{}
			testkit.Check(t, c.decideClaimed(t.Context(), []Undecided{u}))
			if kept := store.until.After(time.Now()); kept != (unable == nil) {
				t.Errorf("unable: %v, lease kept: %v", unable, kept)
			}
		})
	}
}

func TestAnUnableCoordinatorTakesNoLeaseAndLooksAgain(t *testing.T) {
	c, _ := newLeasing(t)
	c.unable = func() error { return errAway }
	next, err := c.runRound(t.Context(), &loop{needsAble: true, work: func(context.Context) error { return errDenied }})
	if err != nil || next <= 0 {
		t.Errorf("got %v and the next look in %v", err, next)
	}
}
