package store_test

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAReleaseTakesNoSignatureWhileAnotherReleasesWithdrawalCoversItsFile(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello.deb")
	releases := []attest.Digest{w.loggedWith("1.7", b), w.loggedWith("1.8", b)}
	job := w.jobs()[0]
	withdrawal, err := w.withdraw(attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", Release: otherThan(job.Release, releases)})
	testkit.Check(t, err)
	if err := w.writer.FinishJob(t.Context(), w.made(job)); !errors.Is(err, coordinator.ErrTooLate) {
		t.Fatalf("storing the signature: got %v, want ErrTooLate", err)
	}

	testkit.Check(t, w.writer.RetryJob(t.Context(), job, "not signed yet", w.now()))
	testkit.Check(t, w.lift(1, withdrawal))
	testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(w.jobs()[0])))
	if got := w.state(job.Release); got != bus.StateSigned {
		t.Errorf("after the lift, the release is %s, want signed", got)
	}
}

func otherThan(one attest.Digest, pair []attest.Digest) attest.Digest {
	if pair[0] == one {
		return pair[1]
	}
	return pair[0]
}

func TestAWithdrawalWaitsForASignatureOfItsFileThatIsBeingStored(t *testing.T) {
	t.Parallel()
	// Each function returns the release to withdraw, and the call that stores the signature.
	for table, prepare := range map[string]func(w *fixture, b built) (attest.Digest, func() error){
		"signatures": func(w *fixture, b built) (attest.Digest, func() error) {
			releases := []attest.Digest{w.loggedWith("1.7", b), w.loggedWith("1.8", b)}
			made := w.made(w.jobs()[0])
			return otherThan(made.Job.Release, releases), func() error { return w.writer.FinishJob(w.t.Context(), made) }
		},
		"approved_signatures": func(w *fixture, b built) (attest.Digest, func() error) {
			release := w.loggedWith("1.7", b)
			a := w.fileApproval("", "urgent fix")
			a.SHA256 = b.artifacts[0].SHA256
			a = w.sealApproval(a.SigningApproval, a.state)
			job := w.decideApproval(a)
			return release, func() error { return w.finishApproval(a, job.Decision) }
		},
	} {
		t.Run(table, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			release, store := prepare(w, build(t, "content", "hello.deb"))
			waiting := func() int {
				return w.count(`SELECT count(*) FROM pg_locks JOIN pg_database d ON d.oid = database WHERE datname = current_catalog AND NOT granted`)
			}
			delay := testkit.Must(w.connect("").Begin(t.Context()))
			testkit.Must(delay.Exec(t.Context(), `LOCK TABLE `+table+` IN SHARE MODE`))
			stored, withdrawn := make(chan error, 1), make(chan error, 1)
			go func() { stored <- store() }()
			testkit.Eventually(t, "the signature's wait", func() bool { return waiting() == 1 })
			go func() {
				_, err := w.withdraw(attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", Release: release})
				withdrawn <- err
			}()
			testkit.Eventually(t, "the withdrawal's wait or end", func() bool { return waiting() == 2 || len(withdrawn) > 0 })
			if len(withdrawn) > 0 {
				t.Error("the withdrawal has ended before the signature was stored")
			}
			testkit.Check(t, delay.Rollback(t.Context()))
			testkit.Check(t, <-stored)
			testkit.Check(t, <-withdrawn)
		})
	}
}
