package translog_test

import (
	"reflect"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

func TestTheNewestApprovalSetsTheEndOfAnExemption(t *testing.T) {
	const start = evidencetest.Opened
	file := attest.SHA256([]byte("firmware"))
	for name, test := range map[string]struct {
		approvals [][2]attest.Time // signed at and until, in the order of the log
		end       attest.Time
	}{
		"a longer one":                     {[][2]attest.Time{{0, 100}, {1, 900}}, 900},
		"a shorter one":                    {[][2]attest.Time{{0, 900}, {1, 100}}, 100},
		"the older one again":              {[][2]attest.Time{{0, 900}, {1, 100}, {0, 900}}, 100},
		"an older one that was kept back":  {[][2]attest.Time{{1, 100}, {0, 900}}, 100},
		"an older and shorter one":         {[][2]attest.Time{{1, 900}, {0, 100}}, 900},
		"a shorter one in the same second": {[][2]attest.Time{{0, 900}, {0, 100}}, 100},
		"a longer one in the same second":  {[][2]attest.Time{{0, 100}, {0, 900}}, 100},
	} {
		t.Run(name, func(t *testing.T) {
			w := evidencetest.New(t, evidencetest.Options{})
			for _, a := range test.approvals {
				w.Log.Record(t, attest.RecordApproval, w.Coordinator, evidencetest.Exempt(t, w.Admins, start+a[0], start+a[1], file))
			}
			f, facts := follow(t, w)
			wantEnd(t, f, file, start+test.end)
			wantEnd(t, relearn(t, w, facts), file, start+test.end)
			for i, fact := range facts {
				if fact.Problem != "" { // an older program logged such approvals
					t.Errorf("entry %d: %s", i, fact.Problem)
				}
				fact.Record.At = 0
			}
			wantEnd(t, relearn(t, w, facts), file, start+900) // the facts of an older program mean what they did
		})
	}
}

func wantEnd(t *testing.T, f *translog.Follower, file attest.Digest, end attest.Time) {
	t.Helper()
	for at, want := range map[attest.Time]bool{end - 1: true, end: false} {
		if exempt, ended := f.Exempt(file, at); exempt != want || ended == want {
			t.Errorf("at %v: exempt %t, ended %t; want the end at %v", at, exempt, ended, end)
		}
	}
}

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
