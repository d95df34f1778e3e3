package store_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// lostWithdrawal is one by an admin, whose signed statement nobody has kept.
func lostWithdrawal(request attest.Digest, files ...attest.Digest) attest.LostWithdrawal {
	return attest.LostWithdrawal{Statement: attest.SHA256([]byte("lost")), Role: attest.RoleAdmin, By: "alice", Request: request, Files: files}
}

func (w *fixture) logLost(withdrawals ...attest.LostWithdrawal) {
	w.t.Helper()
	lost := attest.Lost{Withdrawals: withdrawals}
	e, err := attest.Loss{Coordinator: w.coordinator.Name(), Lost: lost}.Seal(w.coordinator)
	testkit.Check(w.t, err)
	testkit.Check(w.t, w.writer.AddLost(w.t.Context(), lost, 1, w.entry(e, w.coordinator)))
	w.publish()
}

func (w *fixture) requestOf(release attest.Digest) attest.Digest {
	w.t.Helper()
	r, err := w.writer.Release(w.t.Context(), release)
	testkit.Check(w.t, err)
	return r.Request
}

// loggedWith returns a release whose decision is in the published log.
func (w *fixture) loggedWith(version string, b built) attest.Digest {
	w.t.Helper()
	release := w.closed("publisher-1", version, b)
	w.decide(release, fingerprint)
	w.publish()
	return release
}

func (w *fixture) wantWithdrawnBeforeRestore(release attest.Digest) {
	w.t.Helper()
	v := w.view(release)
	if v.State != bus.StateWithdrawn {
		w.t.Fatalf("%s is shown as %s, want withdrawn", v.Version, v.State)
	}
	if !v.Final {
		w.t.Errorf("%s is not final", v.Version)
	}
	if !strings.Contains(v.Reason, "before a restore") {
		w.t.Errorf("%s has the reason %q, which names no restore", v.Version, v.Reason)
	}
}

func TestALostWithdrawalStopsItsSignedReleaseAndOthersWithItsFiles(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello.deb")
	own := w.loggedWith("1.7", b)
	other := w.loggedWith("1.8", b)
	for range 2 { // releases with the same bytes are signed one after the other
		testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(w.jobs()[0])))
	}
	lost := lostWithdrawal(w.requestOf(own))
	w.logLost(lost)
	w.wantWithdrawnBeforeRestore(own)
	w.wantWithdrawnBeforeRestore(other)
	if got := w.state(w.closed("publisher-1", "1.9", b)); got != bus.StateConflict {
		t.Errorf("a new release with the file is %s, want conflict", got)
	}

	testkit.Check(t, w.lift(1, lost.ID()))
	if got := w.view(other).State; got != bus.StateSigned {
		t.Errorf("after the lift, the other release is %s, want signed", got)
	}
	if got := w.view(own).Reason; !strings.Contains(got, "the admins lifted this") {
		t.Errorf("after the lift, the withdrawn release has the reason %q", got)
	}
}

func TestALostWithdrawalEndsAnUndecidedReleaseAtOnce(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	open := w.open("hello", "1.7", pair)
	later := w.submission("hello", "1.8", nil)
	w.logLost(lostWithdrawal(open.Opening.Request), lostWithdrawal(later.Digest))
	w.wantWithdrawnBeforeRestore(open.ID)

	_, _, err := w.writer.Enqueue(t.Context(), later, 10, false)
	testkit.Check(t, err)
	r := w.newRelease(later, pair)
	testkit.Check(t, w.writer.Open(t.Context(), r))
	w.wantWithdrawnBeforeRestore(r.ID)
}

func TestOneLiftOfALostAndASignedWithdrawalHasADecidedReleaseSigned(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello.deb")
	first := w.loggedWith("1.7", b)
	waiting := w.loggedWith("1.8", b)
	lost := lostWithdrawal(w.requestOf(first))
	w.logLost(lost)
	for _, j := range w.jobs() { // the signer refuses it
		testkit.Check(t, w.writer.RetryJob(t.Context(), j, "refused", w.now()))
	}
	// An admin repeats the withdrawal, and the log must get it for repositories.
	repeated, err := w.withdraw(attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", Release: first})
	testkit.Check(t, err)

	testkit.Check(t, w.lift(1, lost.ID(), repeated))
	if got := w.view(waiting).State; got != bus.StateLogged {
		t.Errorf("after the lift, the release is %s, want logged", got)
	}
	if jobs := w.jobs(); len(jobs) != 1 {
		t.Errorf("after the lift there are %d signing jobs, want 1", len(jobs))
	}
}

func TestAFileWhoseReleaseIsLostIsListedAsWithdrawn(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	file := attest.SHA256([]byte("file"))
	w.logLost(lostWithdrawal(attest.SHA256([]byte("request")), file))
	found, err := w.reader.FileWithdrawals(t.Context(), file, 10)
	testkit.Check(t, err)
	if len(found) != 1 {
		t.Errorf("%d withdrawals of the file are listed, want 1", len(found))
	}
}

func TestThePagesOfLostItemsHaveThemAll(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	file := attest.SHA256([]byte("LICENSE"))
	var all []attest.LostWithdrawal
	for i := range 9 {
		all = append(all, lostWithdrawal(attest.SHA256(fmt.Append(nil, i)), file))
	}
	w.logLost(all...)
	seen := map[attest.Digest]bool{}
	var after attest.Digest
	for range all {
		page, err := w.writer.LostAbout(t.Context(), file, after)
		testkit.Check(t, err)
		for _, id := range page.IDs() {
			seen[id] = true
			after = id
		}
	}
	if len(seen) != len(all) {
		t.Errorf("the pages have %d items, want %d", len(seen), len(all))
	}
}

func TestARestoreRefusesAWaitingIndex(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	n := w.request(randomFile(10))
	testkit.Check(t, w.writer.Pause(t.Context(), 2))
	status := w.index(n)
	if status.State != bus.IndexRefused {
		t.Errorf("the index is %s, want refused", status.State)
	}
	if !strings.Contains(status.Reason, "publish the index again") {
		t.Errorf("the reason %q has no next step", status.Reason)
	}
	if jobs := w.claimIndexes(time.Minute); len(jobs) != 0 {
		t.Errorf("%d indexes are brought to the signer", len(jobs))
	}
}

func TestARestorePausesAReleaseThatIsDecidedAndNotSigned(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	release := w.loggedWith("1.7", build(t, "content", "hello.deb"))
	testkit.Check(t, w.writer.Pause(t.Context(), 2))
	w.addPolicy(2)
	for _, j := range w.jobs() {
		testkit.Check(t, w.writer.RefuseJob(t.Context(), j, "its log has ended"))
	}

	paused, err := w.writer.Paused(t.Context())
	testkit.Check(t, err)
	if paused != 1 {
		t.Errorf("%d releases are paused, want 1", paused)
	}
	waiting, _, err := w.writer.Unopened(t.Context(), 10, 0)
	testkit.Check(t, err)
	if len(waiting) != 0 {
		t.Errorf("%d requests get another attempt without an admin", len(waiting))
	}
	if got := w.view(release).Reason; !strings.Contains(got, "restore --resume") {
		t.Errorf("the reason %q has no next step", got)
	}
}
