package coordinator

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// leasingStore notes why a job was put back last, or refused.
type leasingStore struct {
	fullStore

	waits, refused string
}

func (*leasingStore) Now(context.Context) (time.Time, error) { return evidencetest.Opened.Time(), nil }

func note(to *string, reason string) error {
	*to = reason
	return nil
}

func (s *leasingStore) RetryJob(_ context.Context, _ Job, reason string, _ time.Time) error {
	return note(&s.waits, reason)
}

func (s *leasingStore) RetryIndex(_ context.Context, _ IndexJob, reason string, _ time.Time, _ bool) error {
	return note(&s.waits, reason)
}

func (s *leasingStore) RetryApproved(_ context.Context, _ ApprovedJob, reason string, _ time.Time, _ bool) error {
	return note(&s.waits, reason)
}

func (s *leasingStore) RefuseJob(_ context.Context, _ Job, reason string) error {
	return note(&s.refused, reason)
}

func (s *leasingStore) EndIndex(_ context.Context, _ IndexJob, reason string, _ bus.Code, _ *bus.IndexVerdict) error {
	return note(&s.refused, reason)
}

func (s *leasingStore) RefuseApproved(_ context.Context, _ ApprovedJob, reason string) error {
	return note(&s.refused, reason)
}

func (s *leasingStore) Expire(_ context.Context, _ attest.Digest, _ int64, reason string, _ policy.ReasonKind, _ bool) error {
	return note(&s.refused, reason)
}

func (s *leasingStore) Postpone(_ context.Context, _ attest.Digest, _ int64, reason string, _ time.Time) error {
	return note(&s.waits, reason)
}

// promptLog publishes without delay.
type promptLog struct{ Prover }

func (promptLog) Delay() string { return "" }

func newLeasing(t *testing.T) (*Coordinator, *leasingStore) {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{})
	store := &leasingStore{}
	c := testkit.Must(New(Config{Store: store, Prover: promptLog{}, Trust: testkit.Must(policy.Pin(w.Envelope)), Key: w.Coordinator}))
	return c, store
}

var (
	errAway   = bus.Errorf(bus.KindUnavailable, "nobody is there")
	errSilent = bus.Unanswered{Err: bus.Errorf(bus.KindUnavailable, "no answer")}
	errDenied = bus.Errorf(bus.KindDenied, "a key is stolen")
)

// runFailing has the step of a job fail with each error in turn; for nil, another job succeeds. It
// returns after how many of them the job was refused, and why; or 0.
func runFailing(t *testing.T, kind string, faults ...error) (int, string) {
	t.Helper()
	c, store := newLeasing(t)
	q := map[string]*jobQueue{"release": c.releases, "index": c.indexes, "approval": c.approved}[kind]
	for i, fault := range faults {
		j := map[string]job{
			"release":  c.releaseJob(Job{Certificate: "A", Attempts: i + 1}),
			"index":    c.indexJob(IndexJob{Attempts: i + 1}),
			"approval": c.approvedJob(ApprovedJob{Envelope: &attest.Envelope{}, Attempts: i + 1}),
		}[kind]
		j.step = func(context.Context) error { return fault }
		if fault == nil {
			j.id = attest.Digest{1}
		}
		c.runLeased(t.Context(), q, j)
		if store.refused != "" {
			return i + 1, store.refused
		}
		if fault != nil && !strings.HasSuffix(store.waits, fault.Error()) {
			t.Errorf("after %q, the %s waits with %q", fault, kind, store.waits)
		}
	}
	return 0, ""
}

func TestARequestThatKeepsCrashingTheSignerIsGivenUp(t *testing.T) {
	t.Parallel()
	faults := append(slices.Repeat([]error{errAway}, 6), errSilent, errAway, nil, errSilent, errAway, nil, errSilent)
	for _, kind := range []string{"release", "index", "approval"} {
		if n, why := runFailing(t, kind, faults...); n != len(faults) || !strings.Contains(why, "did not answer about this "+kind+" 3 times") {
			t.Errorf("%s: given up after %d of %d steps: %q", kind, n, len(faults), why)
		}
	}
}

func TestARefusalEndsEveryKindOfJob(t *testing.T) {
	t.Parallel()
	for kind, want := range map[string]int{"release": maxRefusals, "index": 1, "approval": 1} {
		if n, why := runFailing(t, kind, errDenied, errDenied, errDenied); n != want || !strings.Contains(why, errDenied.Message) {
			t.Errorf("%s: ended after %d refusals, want %d: %q", kind, n, want, why)
		}
	}
}

func TestNoOutageEndsALoggedRelease(t *testing.T) {
	t.Parallel()
	for name, faults := range map[string][]error{
		"the device hangs":          {errSilent},
		"the signer is restarted":   {errDenied, errAway},
		"the policy has expired":    {denial((&policy.Policy{}).InForce(1))},
		"the same in other words":   {&bus.Error{Kind: bus.KindDenied, Message: "reworded", Code: bus.CodeNoPolicy}},
		"the coordinator has a bug": {errors.New("unforeseen")},
	} {
		if n, why := runFailing(t, "release", slices.Repeat(faults, 10)...); n > 0 {
			t.Errorf("%s: ended after %d steps: %s", name, n, why)
		}
	}
}

func TestAReleaseThatTheSignerKeepsRefusingToDecideEndsBeforeItsDeadline(t *testing.T) {
	t.Parallel()
	for why, ends := range map[error]bool{
		errDenied: true,
		errAway:   false,
		&bus.Error{Kind: bus.KindDenied, Message: "reworded", Code: bus.CodeExpired}:               false,
		&bus.Error{Kind: bus.KindDenied, Message: "expired.deb is withdrawn", Code: bus.CodeOther}: true,
	} {
		c, store := newLeasing(t)
		for range maxRefusals {
			testkit.Check(t, c.postponeOrRefuse(t.Context(), Undecided{Terms: attest.Opening{Deadline: evidencetest.Opened + 1}}, why))
		}
		if !strings.HasSuffix(store.waits, why.Error()) || strings.HasSuffix(store.refused, why.Error()) != ends {
			t.Errorf("%v: waited with %q, ended with %q", why, store.waits, store.refused)
		}
	}
}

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
