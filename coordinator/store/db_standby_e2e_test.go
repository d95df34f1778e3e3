//go:build e2e

package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func errorOf[T any](_ T, err error) error { return err }

func errorOfTwo[T, U any](_ T, _ U, err error) error { return err }

// Each call is made twice: the second one finds the rows that the first has left at the primary.
func TestE2ENothingIsAcknowledgedThatTheStandbyLacks(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	pair := storetest.NewPair(t)
	w := fixtureOn(t, pair.DSN)
	s := w.writer
	logged := w.logged(2, fingerprint)
	made := w.made(testkit.Must(s.ClaimJobs(ctx, 1, time.Hour))[0])
	index := w.request(randomFile(10))
	w.decideIndex(index)
	approved := w.fileApproval("image", "monthly")
	approvedJob := w.decideApproval(approved)
	indexJob := w.claimIndex(index)
	signedIndex := w.signedIndex(indexJob)
	w.request(randomFile(11))
	w.closed("publisher-1", "3.0", build(t, "content", "closed.deb"))
	request := w.submission("hello", "2.0", nil)
	testkit.Check(t, errorOfTwo(s.Enqueue(ctx, request, 100, false)))
	release := w.newRelease(request, rules{invited: operators("alpha", "beta"), threshold: 2})
	vote := w.vote(release.ID, "alpha", build(t, "content", "hello.deb"))
	policy := testkit.Must(attest.Seal(attest.PolicyType, []byte(`{"serial":2}`), ed(t, "admin")))
	file := attest.SHA256([]byte("file"))
	now := attest.At(w.now())
	checkpoints := w.count(`SELECT count(*) FROM log_checkpoints`)

	pair.CutOff(t)
	for _, step := range []struct {
		name string
		call func() error
	}{
		{"opening", func() error { return s.Open(ctx, release) }},
		{"request", func() error { return errorOfTwo(s.Enqueue(ctx, request, 100, false)) }},
		{"release", func() error { return errorOf(s.Release(ctx, release.ID)) }},
		{"tasks", func() error { return errorOf(s.UnpublishedTasks(ctx, 10)) }},
		{"events", func() error { return errorOf(s.UnpublishedEvents(ctx, 10)) }},
		{"vote", func() error { return errorOf(s.Ingest(ctx, []coordinator.Incoming{vote})) }},
		{"receipt", func() error { return errorOfTwo(s.Statements(ctx, "alpha", []attest.Digest{vote.Statement})) }},
		{"deposit", func() error { return errorOf(s.Deposit(ctx, "alpha", bus.Deposit{Release: release.ID})) }},
		{"release to decide", func() error { return errorOf(s.ClaimUndecided(ctx, 1, 0)) }},
		{"release to sign", func() error { return errorOf(s.ClaimJobs(ctx, 1, 0)) }},
		{"signatures of a release", func() error { return s.FinishJob(ctx, made) }},
		{"signatures of an index", func() error { return s.FinishIndex(ctx, indexJob, signedIndex) }},
		{"request of an index", func() error { return errorOf(s.RequestIndex(ctx, index)) }},
		{"signed index", func() error { return errorOf(s.Index(ctx, index.Digest)) }},
		{"index to decide", func() error { return errorOf(s.ClaimIndexes(ctx, 1, 0)) }},
		{"signature of an approval", func() error { return w.finishApproval(approved, approvedJob.Decision) }},
		{"signed approval", func() error { return errorOf(s.ApprovedStatus(ctx, approved.id())) }},
		{"approval", func() error { return w.deliverApproval(w.fileApproval("other", "monthly")) }},
		{"approval to decide", func() error { return errorOf(s.ClaimApproved(ctx, 1, 0)) }},
		{"exemption", func() error { return w.exemptFiles(now, now+60, file) }},
		{"stored exemption", func() error { return errorOf(s.Exemption(ctx, file)) }},
		{"withdrawal of a release", func() error {
			return errorOf(w.withdraw(attest.Withdrawal{Release: logged[0], Role: attest.RoleAdmin, By: "admin"}))
		}},
		{"withdrawal of a file", func() error { return errorOf(w.withdrawFile(file, now)) }},
		{"stored withdrawal", func() error { return errorOf(s.Withdrawable(ctx, file)) }},
		{"policy", func() error {
			return s.AddPolicy(ctx, 2, policy.Digest(), policy, w.record(attest.RecordPolicy, policy))
		}},
		{"stored policy", func() error { return errorOf(s.Policies(ctx, 1)) }},
		{"checkpoint", func() error { return w.sequencer.Drain(ctx) }},
		{"tree to sign", func() error { return errorOfTwo(s.Committed(ctx)) }},
	} {
		for try := 1; try <= 2; try++ {
			if err := step.call(); !errors.Is(err, coordinator.ErrUnavailable) {
				t.Errorf("%s, try %d: got %v, want ErrUnavailable", step.name, try, err)
			}
		}
	}
	if n := w.count(`SELECT count(*) FROM log_checkpoints`); n != checkpoints {
		t.Errorf("%d checkpoints were signed without the standby", n-checkpoints)
	}
}
