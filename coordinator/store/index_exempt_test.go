package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func (w *fixture) exemptFiles(at, until attest.Time, files ...attest.Digest) error {
	w.t.Helper()
	e := evidencetest.Exempt(w.t, []attest.SigningKey{ed(w.t, "admin")}, at, until, files...)
	a, err := attest.ParseApproval(e.Payload)
	testkit.Check(w.t, err)
	return w.writer.Exempt(w.t.Context(), e.Digest(), a, 1, w.record(attest.RecordApproval, e))
}

// wantExempt compares the ends of the exemptions that are shown.
func (w *fixture) wantExempt(want map[attest.Digest]attest.Time) {
	w.t.Helper()
	w.publish()
	got, err := w.reader.Exemptions(w.t.Context())
	testkit.Check(w.t, err)
	same := len(got) == len(want)
	for _, e := range got {
		same = same && want[e.SHA256] == e.Until
	}
	if !same {
		w.t.Errorf("exempt are %+v, want %v", got, want)
	}
}

func TestOnlyTheNewestExemptionOfAFileIsTakenAndShown(t *testing.T) {
	t.Parallel()
	w := newPrivateFixture(t)
	now := attest.At(w.now())
	one, other := attest.Digest{1}, attest.Digest{2}
	long, short := now.Add(48*time.Hour), now.Add(time.Hour)
	testkit.Check(t, w.exemptFiles(now-100, long, one, other))
	// Approvals from before the schema knew their times count as well.
	testkit.Check(t, store.Unmigrate(t.Context(), w.dsn, 60))
	testkit.Check(t, store.Migrate(t.Context(), w.dsn))
	w.writer, w.reader = openWriter(t, w.dsn), openReader(t, w.dsn)
	testkit.Check(t, w.exemptFiles(now-90, short, one))
	w.wantExempt(map[attest.Digest]attest.Time{one: short, other: long})
	for what, err := range map[string]error{
		"the older one again":             w.exemptFiles(now-100, long, one, other),
		"an older one that was kept back": w.exemptFiles(now-95, long, one),
		"a longer one in the same second": w.exemptFiles(now-90, long, one),
	} {
		if !errors.Is(err, coordinator.ErrNewerApproval) {
			t.Errorf("%s: %v", what, err)
		}
	}
	testkit.Check(t, w.exemptFiles(now-80, now-70, one)) // its last signature came after its end
	w.wantExempt(map[attest.Digest]attest.Time{other: long})
	if got, err := w.writer.Exemption(t.Context(), one); err != nil || *got != (attest.Period{At: now - 80, Until: now - 70}) {
		t.Errorf("the exemption that ended: %+v, %v", got, err)
	}
	withdrawal, err := w.withdrawFile(other, now)
	testkit.Check(t, err)
	w.wantExempt(nil)
	testkit.Check(t, w.lift(1, withdrawal))
	w.wantExempt(map[attest.Digest]attest.Time{other: long})
}

func TestOnlyTheRecentExemptionsByNameIncludeThoseThatHaveEnded(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	now := attest.At(w.now())
	admins := evidencetest.New(t, evidencetest.Options{})
	for name, until := range map[string]attest.Time{"old": now.Add(-48 * time.Hour), "ended": now - 60, "lasting": now.Add(time.Hour)} {
		e := admins.ExemptNames(t, until.Add(-2*time.Hour), until, name)
		x := testkit.Must(attest.ParseNameExemption(e.Payload))
		testkit.Check(t, w.writer.ExemptNames(t.Context(), e.Digest(), x, 1, w.record(attest.RecordApproval, e)))
	}
	w.publish()
	if recent := testkit.Must(w.reader.RecentNameExemptions(t.Context(), 24*time.Hour)); len(recent) != 2 {
		t.Errorf("the recent exemptions are %+v", recent)
	}
	if lasting := testkit.Must(w.reader.NameExemptions(t.Context())); len(lasting) != 1 {
		t.Errorf("the lasting exemptions are %+v", lasting)
	}
}

func TestARollbackHoldsUpTheSignerUntilItIsPublishedAndIsServedUntilItEnds(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	admins := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt})
	now := attest.At(w.now())
	for _, r := range []attest.Rollback{admins.Rollback("main", now), admins.Rollback("other", now), admins.Rollback("main", now.Add(-2*time.Hour))} {
		e := evidencetest.Permit(t, admins.Admins, r)
		testkit.Check(t, w.writer.PermitRollback(t.Context(), e.Digest(), r, admins.Version, w.record(attest.RecordApproval, e)))
	}
	if got := testkit.Must(w.writer.Rollbacks(t.Context(), bus.IndexName{Suite: evidencetest.Suite, Index: "main"})); len(got) != 1 {
		t.Errorf("%d permissions are served, want 1", len(got))
	}
	if !testkit.Must(w.writer.UnpublishedWithdrawal(t.Context())) {
		t.Error("the signer would be asked before it can know the permission")
	}
	w.publish()
	if testkit.Must(w.writer.UnpublishedWithdrawal(t.Context())) {
		t.Error("the signer still waits after the checkpoint")
	}
}
