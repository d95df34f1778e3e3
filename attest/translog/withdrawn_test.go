package translog_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// wantCovered compares whether a file is covered for its publisher and for others.
func wantCovered(t *testing.T, w *evidencetest.World, file attest.Artifact, own, others bool) {
	t.Helper()
	f, facts := follow(t, w)
	for i, fact := range facts {
		if fact.Problem != "" {
			t.Errorf("entry %d: %s", i, fact.Problem)
		}
	}
	for publisher, want := range map[string]bool{w.Publisher.Name(): own, "somebody-else": others} {
		if by, covered := f.Covered(file.SHA512, publisher); covered != want {
			t.Errorf("covered for %s: %t (%+v), want %t", publisher, covered, by, want)
		}
		// No other release holds the file, so that no index may list it, whoever requests it.
		if by, barred := f.WithdrawnFiles(publisher)[file.SHA256]; barred != own {
			t.Errorf("barred from the indexes of %s: %t (%+v), want %t", publisher, barred, by, own)
		}
	}
}

func TestAWithdrawalCoversTheFilesOfItsRelease(t *testing.T) {
	file := evidencetest.File(t, "a.deb", "malware")
	for name, test := range map[string]struct {
		withdraw    func(w *evidencetest.World, o *evidencetest.Other)
		own, others bool
	}{
		"an admin's everywhere": {func(w *evidencetest.World, o *evidencetest.Other) {
			w.LogWithdrawal(t, w.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: o.ID})
		}, true, true},
		"a publisher's in its own requests": {func(w *evidencetest.World, o *evidencetest.Other) {
			w.LogWithdrawal(t, w.Publisher, attest.Withdrawal{Role: attest.RolePublisher, Release: o.ID})
		}, true, false},
		"none if it is of the release alone": {func(w *evidencetest.World, o *evidencetest.Other) {
			w.LogWithdrawal(t, w.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: o.ID, OnlyRelease: true})
		}, false, false},
		"more if the next one says more": {func(w *evidencetest.World, o *evidencetest.Other) {
			w.LogWithdrawal(t, w.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: o.ID, OnlyRelease: true})
			w.LogWithdrawal(t, w.Publisher, attest.Withdrawal{Role: attest.RolePublisher, Release: o.ID})
			w.LogWithdrawal(t, w.Admins[1], attest.Withdrawal{Role: attest.RoleAdmin, Release: o.ID})
		}, true, true},
		"not less if the next one says less": {func(w *evidencetest.World, o *evidencetest.Other) {
			w.LogWithdrawal(t, w.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: o.ID})
			w.LogWithdrawal(t, w.Admins[1], attest.Withdrawal{Role: attest.RoleAdmin, Release: o.ID, OnlyRelease: true})
		}, true, true},
		"also those of a later attempt": {func(w *evidencetest.World, o *evidencetest.Other) {
			w.LogWithdrawal(t, w.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: w.Open(t, evidencetest.Suite, "hello", 2).ID})
		}, true, true},
		"not those of other requests": {func(w *evidencetest.World, _ *evidencetest.Other) {
			other := w.Open(t, evidencetest.Suite, "other", 1)
			other.Decide(t, w, evidencetest.File(t, "other.deb", "harmless"))
			w.LogWithdrawal(t, w.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: other.ID})
		}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := evidencetest.New(t, evidencetest.Options{})
			o := w.Open(t, evidencetest.Suite, "hello", 1)
			o.Decide(t, w, file)
			wantCovered(t, w, file, false, false)
			test.withdraw(w, o)
			wantCovered(t, w, file, test.own, test.others)
		})
	}
}

// What was lawful when it was logged stays so: a decision about covered bytes
// counts, and nobody who reads the log is alarmed.
func TestADecisionAboutCoveredBytesCounts(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{})
	first, second := w.Open(t, evidencetest.Suite, "hello", 1), w.Open(t, evidencetest.Suite, "other", 1)
	first.Decide(t, w, evidencetest.File(t, "a.deb", "malware"))
	w.Withdraw(t, first.ID)
	second.Decide(t, w, evidencetest.File(t, "b.deb", "malware"))
	wantCovered(t, w, evidencetest.File(t, "b.deb", "malware"), true, true)
	f, _ := follow(t, w)
	if got, _ := f.Release(second.ID); got.Decision == nil || got.Withdrawn {
		t.Errorf("the later release: %+v", got)
	}
}

func TestALiftedWithdrawalCoversNothingUntilThereIsAnother(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{})
	file := evidencetest.File(t, "a.deb", "a false alarm")
	o := w.Open(t, evidencetest.Suite, "hello", 1)
	o.Decide(t, w, file)
	withdrawal := attest.Withdrawal{Role: attest.RoleAdmin, Release: o.ID}
	first := w.LogWithdrawal(t, w.Admins[0], withdrawal)
	lift := evidencetest.Lift(t, w.Admins, first)
	w.Log.Record(t, attest.RecordApproval, w.Coordinator, lift)
	wantCovered(t, w, file, false, false)
	f, _ := follow(t, w)
	if got, _ := f.Release(o.ID); !got.Withdrawn {
		t.Error("the withdrawn release is none any more")
	}
	w.LogWithdrawal(t, w.Admins[0], withdrawal) // anybody can deliver it again
	wantCovered(t, w, file, false, false)
	withdrawal.At = evidencetest.Opened + 90
	w.LogWithdrawal(t, w.Admins[0], withdrawal)
	wantCovered(t, w, file, true, true)
	w.Log.Record(t, attest.RecordApproval, w.Coordinator, lift) // and this
	wantCovered(t, w, file, true, true)
}

func TestALiftThatIsNotTheAdminsChangesNothing(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{})
	file := evidencetest.File(t, "a.deb", "malware")
	o := w.Open(t, evidencetest.Suite, "hello", 1)
	o.Decide(t, w, file)
	unlogged, err := attest.Withdrawal{Role: attest.RoleAdmin, By: "admin-1", Release: o.ID, Reason: "so", At: evidencetest.Opened}.Seal(w.Admins[0])
	if err != nil {
		t.Fatal(err)
	}
	withdrawn := w.LogWithdrawal(t, w.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, Release: o.ID})
	newcomers := []attest.SigningKey{evidencetest.Ed25519Key(t, "new", "admin-3"), evidencetest.Ed25519Key(t, "new", "admin-4")}
	for name, test := range map[string]struct {
		lift   *attest.Envelope
		change bool // of the admins, before it
		reason string
	}{
		"one admin alone":       {evidencetest.Lift(t, w.Admins[:1], withdrawn), false, "too few admins signed"},
		"one admin twice":       {evidencetest.Lift(t, []attest.SigningKey{w.Admins[0], w.Admins[0]}, withdrawn), false, "too few admins signed"},
		"strangers":             {evidencetest.Lift(t, newcomers, withdrawn), false, "too few admins signed"},
		"admins of before":      {evidencetest.Lift(t, w.Admins, withdrawn), true, "too few admins signed"},
		"of what is not logged": {evidencetest.Lift(t, w.Admins, unlogged, withdrawn), false, "not in the log before it"},
		"a withdrawal":          {withdrawn, false, "parsing approval"},
	} {
		t.Run(name, func(t *testing.T) {
			log := *w.Log
			defer func() { *w.Log = log }()
			if test.change {
				p := next(w, w.Envelope, func(p *policy.Policy) {
					p.Admins.Keys = []attest.VerifierKey{newcomers[0].VerifierKey, newcomers[1].VerifierKey}
				})
				e := w.Seal(t, p)
				for _, key := range newcomers {
					if err := e.AddSignature(key); err != nil {
						t.Fatal(err)
					}
				}
				w.Log.Record(t, attest.RecordPolicy, w.Coordinator, e)
			}
			w.Log.Record(t, attest.RecordApproval, w.Coordinator, test.lift)
			f, facts := follow(t, w)
			last := facts[len(facts)-1]
			if last.Kind != translog.KindApproval || !strings.Contains(last.Problem, test.reason) {
				t.Errorf("got %s %q, want %q in it", last.Kind, last.Problem, test.reason)
			}
			if _, covered := f.Covered(file.SHA512, "anybody"); !covered {
				t.Error("the withdrawal is lifted")
			}
		})
	}
}
