package translog_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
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
