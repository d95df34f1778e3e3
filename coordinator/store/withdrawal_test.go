package store_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var pair = rules{invited: operators("alpha", "beta"), threshold: 2, retries: 3}

// closed opens a release of a publisher that two operators vote for, and evaluates it.
func (w *fixture) closed(publisher, version string, b built) attest.Digest {
	w.t.Helper()
	s := w.submission("hello", version, nil)
	s.Request.Publisher = publisher
	e, err := s.Request.Seal(ed(w.t, publisher))
	testkit.Check(w.t, err)
	s.Envelope, s.Digest = e, e.Digest()
	_, _, err = w.writer.Enqueue(w.t.Context(), s, 1<<20, false)
	testkit.Check(w.t, err)
	r := w.newRelease(s, pair)
	testkit.Check(w.t, w.writer.Open(w.t.Context(), r))
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	w.evaluate()
	return r.ID
}

// withdraw stores a withdrawal, for a reason that names nothing else.
func (w *fixture) withdraw(x attest.Withdrawal) (attest.Digest, error) {
	w.t.Helper()
	x.Reason = "malware"
	if x.At.IsZero() {
		x.At = attest.At(w.now())
	}
	e, err := x.Seal(ed(w.t, x.By))
	testkit.Check(w.t, err)
	return e.Digest(), w.writer.Withdraw(w.t.Context(), e.Digest(), x, e, w.record(attest.RecordWithdrawal, e))
}

func (w *fixture) lift(policy uint64, withdrawals ...attest.Digest) error {
	w.t.Helper()
	attest.SortDigests(withdrawals)
	a := attest.Approval{Kind: attest.ApprovalLift, Digests: withdrawals, Reason: "a false alarm", At: attest.At(w.now())}
	e, err := a.Seal(ed(w.t, "admin"))
	testkit.Check(w.t, err)
	return w.writer.Lift(w.t.Context(), e.Digest(), a, policy, w.record(attest.RecordApproval, e))
}

func TestAReleaseWithAWithdrawnFileEndsInConflict(t *testing.T) {
	t.Parallel()
	own, other := "publisher-1", "publisher-2"
	for name, test := range map[string]struct {
		withdrawal attest.Withdrawal
		publisher  string // of the next release
		want       bus.State
	}{
		"withdrawn by an admin":            {attest.Withdrawal{Role: attest.RoleAdmin, By: "alice"}, other, bus.StateConflict},
		"by its publisher":                 {attest.Withdrawal{Role: attest.RolePublisher, By: own}, own, bus.StateConflict},
		"by another publisher":             {attest.Withdrawal{Role: attest.RolePublisher, By: own}, other, bus.StateBuilding},
		"not withdrawn, but its release":   {attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", OnlyRelease: true}, own, bus.StateBuilding},
		"by an admin called like somebody": {attest.Withdrawal{Role: attest.RoleAdmin, By: own}, other, bus.StateConflict},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			more := build(t, "content", "hello-doc.deb", "hello.deb") // the file and another one
			first := w.closed(own, "1.7", build(t, "content", "hello.deb"))
			w.decide(first, fingerprint)
			test.withdrawal.Release = first
			withdrawal, err := w.withdraw(test.withdrawal)
			testkit.Check(t, err)
			second := w.closed(test.publisher, "1.8", more)
			if got := w.state(second); got != test.want {
				t.Fatalf("the next release with the file is %s, want %s", got, test.want)
			}
			if test.want == bus.StateBuilding {
				return
			}
			by := string(test.withdrawal.Role) + " " + test.withdrawal.By
			want := "agreed, but the file hello.deb was withdrawn by " + by + " with hello 1.7: malware"
			if v := w.view(second); v.Reason != want || !v.Final {
				t.Errorf("final %v, reason %q\nwant %q", v.Final, v.Reason, want)
			}
			if got := w.view(second).Code.WithdrawnFile; got != "hello.deb" {
				t.Errorf("the code names the withdrawn file %q", got)
			}
			testkit.Check(t, w.lift(1, withdrawal))
			third := w.closed(test.publisher, "1.9", more)
			if got := w.state(third); got != bus.StateBuilding {
				t.Errorf("after the withdrawal was lifted: %s", got)
			}
			if got := w.state(first); got != bus.StateWithdrawn {
				t.Errorf("the withdrawn release is %s", got)
			}
		})
	}
}

// A withdrawal may come between any two steps of another release.
func TestAWithdrawalStopsAReleaseThatHasClosed(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello.deb")
	first := w.closed("publisher-1", "1.7", b)
	w.decide(first, fingerprint)
	waiting, decided, asked := w.closed("publisher-1", "1.8", b), w.closed("publisher-1", "1.9", b), w.closed("publisher-1", "1.10", b)
	var at coordinator.Undecided
	for _, u := range w.claim(time.Nanosecond) { // the signer has them all in hand
		switch u.Release {
		case decided:
			_, err := w.writer.Decide(t.Context(), []coordinator.Decision{w.decision(u, fingerprint)})
			testkit.Check(t, err)
		case asked:
			at = u
		}
	}
	w.publish()
	withdrawal, err := w.withdraw(attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", Release: first})
	testkit.Check(t, err)

	if refused, err := w.writer.Decide(t.Context(), []coordinator.Decision{w.decision(at, fingerprint)}); err != nil || len(refused) != 1 {
		t.Errorf("a decision that comes after the withdrawal: refused %v, %v", refused, err)
	}
	if again := w.claim(time.Minute); len(again) != 0 {
		t.Errorf("%d releases are brought to the signer again", len(again))
	}
	for _, release := range []attest.Digest{waiting, asked} {
		if got := w.state(release); got != bus.StateConflict {
			t.Errorf("it is %s, want conflict", got)
		}
	}
	for _, j := range w.jobs() { // the signer refuses it
		testkit.Check(t, w.writer.RetryJob(t.Context(), j, "refused", w.now()))
	}
	if jobs := w.jobs(); len(jobs) != 0 {
		t.Errorf("%d signing jobs with the file are brought to the signer again", len(jobs))
	}
	// Decided before: it waits, and says for what.
	if v := w.view(decided); v.State != bus.StateWithdrawn || !v.Final || !strings.Contains(v.Reason, "the file hello.deb was withdrawn by admin alice") {
		t.Errorf("it is shown as %s, final %v: %s", v.State, v.Final, v.Reason)
	}
	testkit.Check(t, w.lift(1, withdrawal))
	if jobs := w.jobs(); len(jobs) != 1 || jobs[0].Release != decided {
		t.Errorf("after the withdrawal was lifted: %+v", jobs)
	}
	if v := w.view(decided); v.State != bus.StateLogged {
		t.Errorf("it is shown as %s", v.State)
	}
}

func TestALiftFindsASigningJobThatIsBeingTakenBack(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello.deb")
	first := w.closed("publisher-1", "1.7", b)
	w.decide(first, fingerprint)
	decided := w.closed("publisher-1", "1.8", b)
	w.decide(decided, fingerprint)
	w.publish()
	withdrawal, err := w.withdraw(attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", Release: first})
	testkit.Check(t, err)

	tx, err := w.connect("").Begin(t.Context()) // does what RetryJob does, and is slow
	testkit.Check(t, err)
	for _, sql := range []string{
		`SELECT FROM releases WHERE id = $1 FOR NO KEY UPDATE`,
		`UPDATE signing_jobs SET state = 'cancelled', claimable_at = NULL, finished_at = now() WHERE release = $1`,
	} {
		_, err := tx.Exec(t.Context(), sql, decided[:])
		testkit.Check(t, err)
	}
	lifted := make(chan error, 1)
	go func() { lifted <- w.lift(1, withdrawal) }()
	for waits := false; !waits && len(lifted) == 0; {
		testkit.Check(t, tx.QueryRow(t.Context(), `SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid)))`).Scan(&waits))
	}
	testkit.Check(t, tx.Commit(t.Context()))
	testkit.Check(t, <-lifted)
	if jobs := w.jobs(); len(jobs) != 1 || jobs[0].Release != decided {
		t.Errorf("after the withdrawal was lifted: %+v", jobs)
	}
}

func TestAFileIsShownAsWithdrawnIfAllReleasesWithItAre(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello.deb")
	sign := func(release attest.Digest) {
		t.Helper()
		w.decide(release, fingerprint)
		w.publish()
		for _, j := range w.jobs() {
			testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(j)))
		}
	}
	wantFile := func(release attest.Digest, state bus.State, reason string) {
		t.Helper()
		id, err := w.reader.ByArtifact(t.Context(), b.artifacts[0].SHA256)
		testkit.Check(t, err)
		v := w.view(id)
		if id != release || v.State != state || !strings.Contains(v.Reason, reason) {
			t.Errorf("the file is found in %s, %s: %s\nwant %s, %s: %s", id.Short(), v.State, v.Reason, release.Short(), state, reason)
		}
		listed, err := w.reader.Releases(t.Context(), coordinator.Filter{Request: v.Request}, 1)
		testkit.Check(t, err)
		if listed[0].State != state {
			t.Errorf("the list shows %s", listed[0].State)
		}
	}
	first := w.closed("publisher-1", "1.7", b)
	sign(first)
	second := w.closed("publisher-2", "1.7", b)
	sign(second)
	wantFile(first, bus.StateSigned, "alpha and beta agree")

	_, err := w.withdraw(attest.Withdrawal{Role: attest.RolePublisher, By: "publisher-1", Release: first})
	testkit.Check(t, err)
	wantFile(second, bus.StateSigned, "alpha and beta agree")
	withdrawal, err := w.withdraw(attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", Release: first})
	testkit.Check(t, err)
	wantFile(first, bus.StateWithdrawn, "withdrawn: malware")
	others, err := w.reader.Releases(t.Context(), coordinator.Filter{Request: w.view(second).Request}, 1)
	if err != nil || others[0].State != bus.StateWithdrawn {
		t.Errorf("the list shows it as %s, %v", others[0].State, err)
	}
	if v := w.view(second); v.State != bus.StateWithdrawn || v.Withdrawn != "the file hello.deb was withdrawn by admin alice with hello 1.7: malware" {
		t.Errorf("the other release with the file is shown as %s: %s", v.State, v.Withdrawn)
	}

	found, err := w.writer.Withdrawable(t.Context(), b.artifacts[0].SHA256)
	testkit.Check(t, err)
	if len(found.Holders) != 2 || found.Holders[0].Release != first || found.Holders[1].Publisher != "publisher-2" || len(found.Withdrawals) != 2 {
		t.Errorf("there is to withdraw and to lift: %+v", found)
	}
	testkit.Check(t, w.lift(1, withdrawal))
	wantFile(second, bus.StateSigned, "alpha and beta agree")
	for about, want := range map[attest.Digest]int{withdrawal: 0, first: 1, second: 0} {
		found, err := w.writer.Withdrawable(t.Context(), about)
		testkit.Check(t, err)
		if len(found.Withdrawals) != want {
			t.Errorf("%d withdrawals stand, want %d", len(found.Withdrawals), want)
		}
	}
	if v := w.view(first); v.State != bus.StateWithdrawn {
		t.Errorf("the withdrawn release is shown as %s", v.State)
	}
}

func TestAWithdrawalIsStoredIfItStopsMore(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	release := w.closed("publisher-1", "1.7", build(t, "content", "hello.deb"))
	w.decide(release)
	w.publish()
	admin, publisher := attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", Release: release}, attest.Withdrawal{Role: attest.RolePublisher, By: "publisher-1", Release: release}
	alone := admin
	alone.OnlyRelease = true
	var last attest.Digest
	for i, step := range []struct {
		withdrawal attest.Withdrawal
		want       error
	}{
		{alone, nil},
		{alone, coordinator.ErrExists},
		{publisher, nil},
		{publisher, coordinator.ErrExists},
		{alone, coordinator.ErrExists},
		{admin, nil},
		{publisher, coordinator.ErrExists},
		{admin, coordinator.ErrExists},
	} {
		step.withdrawal.At = attest.At(w.now()).Add(time.Duration(i) * time.Second) // no two are the same
		d, err := w.withdraw(step.withdrawal)
		if !errors.Is(err, step.want) {
			t.Errorf("withdrawal %d: %v, want %v", i+1, err, step.want)
		}
		if err == nil {
			last = d
		}
	}
	if err := w.lift(0, last); !errors.Is(err, coordinator.ErrTooLate) {
		t.Errorf("lifted under an older policy: %v", err)
	}
	if err := w.lift(1, last, attest.Digest{1}); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("lifted with one that is not known: %v", err)
	}
	testkit.Check(t, w.lift(1, last))
	if err := w.lift(1, last); !errors.Is(err, coordinator.ErrExists) {
		t.Errorf("lifted again: %v", err)
	}
	if v := w.view(release); !strings.Contains(v.Reason, "withdrawn by publisher publisher-1") {
		t.Errorf("what stands is not shown: %s", v.Reason)
	}
}

func (w *fixture) withdrawFile(file attest.Digest, at attest.Time) (attest.Digest, error) {
	w.t.Helper()
	x := attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", File: file, Reason: "malware", At: at}
	e, err := x.Seal(ed(w.t, x.By))
	testkit.Check(w.t, err)
	return e.Digest(), w.writer.WithdrawFile(w.t.Context(), x, e, w.record(attest.RecordWithdrawal, e))
}

func TestAFileThatWasWithdrawnWithoutAReleaseEndsReleasesUntilItIsLifted(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello.deb")
	file, now := b.artifacts[0].SHA256, attest.At(w.now())
	withdrawal, err := w.withdrawFile(file, now)
	testkit.Check(t, err)
	if _, err := w.withdrawFile(file, now+1); !errors.Is(err, coordinator.ErrExists) {
		t.Errorf("withdrawn twice: %v", err)
	}
	const why = "the file hello.deb was withdrawn by admin alice: malware"
	if v := w.view(w.closed("publisher-1", "1.7", b)); v.State != bus.StateConflict || !v.Final || v.Reason != "agreed, but "+why {
		t.Errorf("a release with the file is %s, final %t: %s", v.State, v.Final, v.Reason)
	}
	testkit.Check(t, w.lift(1, withdrawal))
	if _, err := w.withdrawFile(file, now); !errors.Is(err, coordinator.ErrTooLate) {
		t.Errorf("the lifted withdrawal again: %v", err)
	}
	decided := w.closed("publisher-1", "1.8", b)
	w.decide(decided, fingerprint)
	w.publish()
	_, err = w.withdrawFile(file, now+2)
	testkit.Check(t, err)
	if v := w.view(decided); v.State != bus.StateWithdrawn || v.Reason != why {
		t.Errorf("a release that was decided before is shown as %s: %s", v.State, v.Reason)
	}
}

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
