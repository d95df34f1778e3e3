package translog_test

import (
	"reflect"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

func TestARollbackCountsOnlyForItsIndexAndExemptsNothing(t *testing.T) {
	w := withIndex(t)
	r := w.Rollback("main", evidencetest.Opened)
	e := evidencetest.Permit(t, w.Admins, r)
	w.Log.Record(t, attest.RecordApproval, w.Coordinator, e)
	f := followUpTo(t, w, "")
	want := []translog.Rollback{{Rollback: r, Approval: e.Digest()}}
	if got := f.Rollbacks(r.Suite, r.Index); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := f.Rollbacks(r.Suite, "other"); got != nil {
		t.Errorf("another index has %+v", got)
	}
	if _, known := f.Exemption(r.Entries[0].SHA256); known {
		t.Error("the file is exempt")
	}
}

func TestARollbackNeedsTheAdminsTheLogAndAnIndexOfThePolicy(t *testing.T) {
	for problem, spoil := range map[string]func(*evidencetest.World, *attest.Rollback){
		"1 admins signed": func(w *evidencetest.World, _ *attest.Rollback) { w.Admins = w.Admins[:1] },
		"other.example":   func(_ *evidencetest.World, r *attest.Rollback) { r.Log = "other.example" },
		"other-suite":     func(_ *evidencetest.World, r *attest.Rollback) { r.Suite = "other-suite" },
		"other-index":     func(_ *evidencetest.World, r *attest.Rollback) { r.Index = "other-index" },
	} {
		w := withIndex(t)
		r := w.Rollback("main", evidencetest.Opened)
		spoil(w, &r)
		w.Log.Record(t, attest.RecordApproval, w.Coordinator, evidencetest.Permit(t, w.Admins, r))
		if got := followUpTo(t, w, problem).Rollbacks(r.Suite, r.Index); got != nil {
			t.Errorf("%s: got %+v", problem, got)
		}
	}
}

func TestATheftVoidsTheLaterRollbacksForGood(t *testing.T) {
	w := withIndex(t)
	w.Log.Record(t, attest.RecordPolicy, w.Coordinator, w.Envelope)
	permit := func(at attest.Time) int64 {
		return w.Log.Record(t, attest.RecordApproval, w.Coordinator, evidencetest.Permit(t, w.Admins, w.Rollback("main", at)))
	}
	permit(evidencetest.Opened)
	theft := policy.Stolen{Key: w.Admins[0].VerifierKey, Since: permit(evidencetest.Opened + 1)}
	first := *w
	succeed(t, w, replace(t, w, 0))
	for _, declared := range [][]policy.Stolen{{theft}, nil} {
		succeed(t, w, func(p *policy.Policy) { p.Stolen = declared })
		got := followUpTo(t, &first, "").Rollbacks(evidencetest.Suite, "main")
		if got[0].Stolen {
			t.Errorf("with %d stolen keys, the permission from before the theft is void", len(declared))
		}
		if !got[1].Stolen {
			t.Errorf("with %d stolen keys, the thief's permission counts", len(declared))
		}
	}
}
