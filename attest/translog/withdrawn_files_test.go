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
