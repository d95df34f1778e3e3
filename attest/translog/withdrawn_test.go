package translog_test

import (
	"fmt"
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

// wantWithdrawn compares whether a file is withdrawn, for a follower that read the log and for
// one that learned its stored facts.
func wantWithdrawn(t *testing.T, w *evidencetest.World, file attest.Digest, want bool) {
	t.Helper()
	read, facts := follow(t, w)
	for _, f := range []*translog.Follower{read, relearn(t, w, facts)} {
		_, named := f.WithdrawnFile(file)
		_, barred := f.WithdrawnFiles("anybody")[file]
		if named != want || barred != want {
			t.Errorf("withdrawn %t, barred from indexes %t, want %t", named, barred, want)
		}
	}
}

func relearn(t *testing.T, w *evidencetest.World, facts []translog.Fact) *translog.Follower {
	t.Helper()
	f := newFollower(t, w.Envelope)
	for _, fact := range facts {
		stored, err := fact.Encode()
		if err == nil {
			fact, err = translog.ParseFact(stored)
		}
		if err == nil {
			err = f.Learn(fact)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return f
}

func TestAFileWithoutAReleaseIsWithdrawnUntilTheAdminsLiftIt(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{})
	file := attest.SHA256([]byte("firmware"))
	withdrawal := attest.Withdrawal{Role: attest.RoleAdmin, File: file}
	first := w.LogWithdrawal(t, w.Admins[0], withdrawal)
	wantWithdrawn(t, w, file, true)
	wantWithdrawn(t, w, attest.SHA256([]byte("another")), false)
	lift := evidencetest.Lift(t, w.Admins, first)
	w.Log.Record(t, attest.RecordApproval, w.Coordinator, lift)
	wantWithdrawn(t, w, file, false)
	w.LogWithdrawal(t, w.Admins[0], withdrawal) // anybody can deliver it again
	wantWithdrawn(t, w, file, false)
	w.LogWithdrawal(t, w.Admins[1], withdrawal)
	wantWithdrawn(t, w, file, true)
	w.Log.Record(t, attest.RecordApproval, w.Coordinator, lift) // and this
	wantWithdrawn(t, w, file, true)
}

func TestNobodyButAnAdminWithdrawsAFile(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{})
	file := attest.SHA256([]byte("firmware"))
	for _, key := range []attest.SigningKey{w.Publisher, evidencetest.Ed25519Key(t, "impostor", w.Admins[0].Name())} {
		w.LogWithdrawal(t, key, attest.Withdrawal{Role: attest.RoleAdmin, File: file})
	}
	_, facts := follow(t, w)
	for i, fact := range facts {
		if !strings.Contains(fact.Problem, "opening withdrawal") {
			t.Errorf("entry %d: %q", i, fact.Problem)
		}
	}
	wantWithdrawn(t, w, file, false)
}

func TestAFileStaysWithdrawnUnderAPinnedPolicyWithoutItsAdmin(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{})
	file := attest.SHA256([]byte("firmware"))
	w.LogWithdrawal(t, w.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: file})
	successor := evidencetest.Ed25519Key(t, "new", "admin-3")
	later := w.Seal(t, next(w, w.Envelope, func(p *policy.Policy) {
		p.Admins.Keys = []attest.VerifierKey{w.Admins[1].VerifierKey, successor.VerifierKey}
	}))
	if err := later.AddSignature(successor); err != nil {
		t.Fatal(err)
	}
	f := newFollower(t, later)
	if err := f.Chain().Precede(w.Envelope); err != nil {
		t.Fatal(err)
	}
	facts, err := f.Append(w.Log.Entries)
	if _, withdrawn := f.WithdrawnFile(file); err != nil || !withdrawn {
		t.Errorf("withdrawn %t: %+v, %v", withdrawn, facts, err)
	}
}

func TestAPublishersWithdrawalLeavesOthersTheFilesOfAnotherRelease(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{})
	shared, alone := evidencetest.File(t, "a.deb", "shared"), evidencetest.File(t, "b.deb", "alone")
	first, second := w.Open(t, evidencetest.Suite, "hello", 1), w.Open(t, evidencetest.Suite, "other", 1)
	first.Decide(t, w, shared, alone)
	second.Decide(t, w, evidencetest.File(t, "c.deb", "shared"))
	want := func(publisher string, files ...attest.Artifact) {
		t.Helper()
		f, _ := follow(t, w)
		got := f.WithdrawnFiles(publisher)
		for _, file := range files {
			if _, barred := got[file.SHA256]; !barred || len(got) != len(files) {
				t.Errorf("barred for %s: %v, want %s among %d", publisher, got, file.Name, len(files))
			}
		}
	}
	w.LogWithdrawal(t, w.Publisher, attest.Withdrawal{Role: attest.RolePublisher, Release: first.ID})
	want(w.Publisher.Name(), shared, alone)
	want("somebody-else", alone)
	w.LogWithdrawal(t, w.Publisher, attest.Withdrawal{Role: attest.RolePublisher, Release: second.ID})
	want("somebody-else", shared, alone)
}

// The time must be the same for every number of releases.
func BenchmarkWithdrawnFiles(b *testing.B) {
	w := evidencetest.New(b, evidencetest.Options{})
	for _, releases := range []int{1000, 100_000} {
		f := newFollower(b, w.Envelope)
		for i := range releases {
			id := attest.SHA256(fmt.Append(nil, i))
			file := translog.NamedBytes{Name: id.String(), SHA256: id}
			copy(file.SHA512[:], id[:])
			facts := []translog.Fact{
				{Kind: translog.KindOpening, Statement: id, Opening: &translog.OpeningFact{Request: id, Policy: w.Envelope.Digest(), Attempt: 1}},
				{Kind: translog.KindDecision, Decision: &translog.DecisionFact{Release: id, Artifacts: []translog.NamedBytes{file}}},
			}
			if i < 100 {
				record := &translog.RecordFact{Bodies: []attest.Digest{id}, Release: id, Role: attest.RolePublisher, By: "publisher"}
				facts = append(facts, translog.Fact{Kind: translog.KindWithdrawal, Record: record})
			}
			for _, fact := range facts {
				if err := f.Learn(fact); err != nil {
					b.Fatal(err)
				}
			}
		}
		b.Run(fmt.Sprint(releases, " releases"), func(b *testing.B) {
			for b.Loop() {
				if n := len(f.WithdrawnFiles("somebody-else")); n != 100 {
					b.Fatalf("%d files", n)
				}
			}
		})
	}
}
