package store_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
