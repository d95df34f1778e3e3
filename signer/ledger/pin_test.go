package ledger_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/signer/ledger"
)

// successor returns the policy after the world's, and has the world use it.
func successor(t *testing.T, w *evidencetest.World, change func(*policy.Policy)) *attest.Envelope {
	t.Helper()
	p := w.Policy
	p.Serial, p.Previous = p.Serial+1, w.Version.Digest
	if change != nil {
		change(&p)
	}
	w.Use(t, w.Seal(t, p))
	return w.Envelope
}

// submit logs and publishes policies.
func (s *fakeLogReader) submit(t *testing.T, w *evidencetest.World, policies ...*attest.Envelope) {
	t.Helper()
	for _, e := range policies {
		w.Log.Record(t, attest.RecordPolicy, w.Coordinator, e)
	}
	s.policies = append(s.policies, policies...)
	s.publish(t, w.Log)
}

// look starts a ledger, asks it once and stops it.
func look(t *testing.T, dir string, pinned *attest.Envelope, s *fakeLogReader, nextLog string) (int64, error) {
	t.Helper()
	chain, err := policy.Pin(pinned)
	if err != nil {
		t.Fatal(err)
	}
	l, err := ledger.Open(ledger.Config{Directory: dir, Trust: chain, Reader: s, NextLog: nextLog})
	if err != nil {
		return 0, err
	}
	defer l.Close()
	return syncedSize(t, l)
}

func wantLook(t *testing.T, dir string, pinned *attest.Envelope, s *fakeLogReader, nextLog string) {
	t.Helper()
	if n, err := look(t, dir, pinned, s, nextLog); err != nil || n != int64(len(s.entries)) {
		t.Fatalf("knows %d of %d entries, %v", n, len(s.entries), err)
	}
}

func TestAnyPolicyOfTheChainCanBePinnedAndNothingIsForgotten(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	dir, first := t.TempDir(), w.Envelope
	wantLook(t, dir, first, s, "")
	second, third, fourth := successor(t, w, nil), successor(t, w, nil), successor(t, w, nil)
	if _, err := look(t, dir, fourth, s, ""); !errors.Is(err, translog.ErrPinNotLogged) || !strings.Contains(err.Error(), "submit it") {
		t.Errorf("a policy that is not logged yet: %v", err)
	}
	wantLook(t, dir, first, s, "")
	s.submit(t, w, second, third)
	shorter, entries := s.note, s.entries
	s.submit(t, w, fourth)
	for _, pinned := range []*attest.Envelope{fourth, first, third} {
		s.publish(t, w.Log)
		wantLook(t, dir, pinned, s, "")
		s.setLog(shorter, entries)
		if _, err := look(t, dir, second, s, ""); !errors.Is(err, ledger.ErrShrunk) {
			t.Errorf("a shorter log: %v", err)
		}
	}
	chain, err := policy.Pin(first)
	if err != nil {
		t.Fatal(err)
	}
	if err := ledger.RecallPolicies(dir, chain); err != nil || chain.Newest().Serial != 4 {
		t.Errorf("recalled policy %d, %v", chain.Newest().Serial, err)
	}
}

func TestAFileOfAReleasedVersionStaysBindingUnderALaterPin(t *testing.T) {
	t.Parallel()
	dir, first, s := released(t)
	notes := checkpoints(t, read(t, logFile(dir)))
	s.policies = []*attest.Envelope{first}
	for _, e := range s.entries[1:] {
		if len(e.Bodies) == 1 && e.Bodies[0].PayloadType == attest.PolicyType {
			s.policies = append(s.policies, e.Bodies[0])
		}
	}
	second, whole, entries := s.policies[1], s.note, s.entries
	s.setLog(notes[len(notes)-2], entries[:16])
	if _, err := look(t, dir, second, s, ""); !errors.Is(err, ledger.ErrShrunk) {
		t.Errorf("a shorter log: %v", err)
	}
	s.setLog(whole, entries)
	wantLook(t, dir, second, s, "")
}

func TestAPolicyOfAnotherChainIsRefusedAndChangesNothing(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	dir, first, fork := t.TempDir(), w.Envelope, *w
	s.submit(t, w, successor(t, w, nil))
	wantLook(t, dir, first, s, "")
	for name, pinned := range map[string]*attest.Envelope{
		"another installation": evidencetest.New(t, evidencetest.Options{Rebuilders: 5}).Envelope,
		"a fork":               successor(t, &fork, func(p *policy.Policy) { p.Issued++ }),
		"after a fork":         successor(t, &fork, nil),
	} {
		if _, err := open(t, dir, pinned, s); !errors.Is(err, policy.ErrOtherChain) || !strings.Contains(err.Error(), "keep the signer's state") {
			t.Errorf("%s: %v", name, err)
		}
	}
	wantLook(t, dir, w.Envelope, s, "")
}

func TestAPolicyThatTheEarlierAdminsCouldNotSignCountsOnceItIsPinned(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	dir, first := t.TempDir(), w.Envelope
	s.policies = []*attest.Envelope{first}
	w.Admins = []attest.SigningKey{evidencetest.Ed25519Key(t, "new", "admin-1"), evidencetest.Ed25519Key(t, "new", "admin-2")}
	second := successor(t, w, func(p *policy.Policy) {
		p.Admins.Keys = []attest.VerifierKey{w.Admins[0].VerifierKey, w.Admins[1].VerifierKey}
	})
	s.submit(t, w, second)
	wantLook(t, dir, first, s, "")
	wantLook(t, dir, second, s, "")
	s.submit(t, w, successor(t, w, nil))
	wantLook(t, dir, first, s, "")
	wantLook(t, dir, w.Envelope, s, "")
}

func TestANextLogThatLacksEntriesIsFollowedOnlyWithConsent(t *testing.T) {
	t.Parallel()
	const origin = "next.example.org"
	for name, test := range map[string]struct{ kept, more int }{"shorter": {2, 0}, "as long": {2, 4}, "longer": {2, 9}, "complete": {7, 1}} {
		w, s := sampleLog(t)
		dir, first, restored := t.TempDir(), w.Envelope, *w
		s.submit(t, w, successor(t, w, nil)) // lost with the entries
		wantLook(t, dir, first, s, "")
		if test.kept == len(w.Log.Entries) {
			restored = *w
		}
		restored.Log = &evidencetest.Log{Key: evidencetest.Ed25519Key(t, "next log", origin)}
		for _, e := range w.Log.Entries[:test.kept] {
			restored.Log.Add(t, e)
		}
		next := newFakeLogReader()
		next.submit(t, &restored, successor(t, &restored, func(p *policy.Policy) {
			p.Serial, p.Log.Origin, p.Log.Key = 20270301120000, origin, restored.Log.Key.VerifierKey
		}))
		for range test.more {
			restored.Open(t, evidencetest.Suite, "more", 1)
		}
		next.publish(t, restored.Log)
		if name == "complete" {
			wantLook(t, dir, first, next, "")
			continue
		}
		for _, pinned := range []*attest.Envelope{first, restored.Envelope} {
			if _, err := look(t, dir, pinned, next, "other.example.org"); !errors.Is(err, ledger.ErrNextLog) || !strings.Contains(err.Error(), `next_log = "`+origin+`"`) {
				t.Fatalf("%s: %v", name, err)
			}
		}
		wantLook(t, dir, first, next, origin)
		wantLook(t, dir, first, next, "")
		if _, err := os.Stat(filepath.Join(dir, "ended-"+evidencetest.Origin+".jsonl")); err != nil {
			t.Error(err)
		}
		if _, err := look(t, dir, first, s, evidencetest.Origin); err == nil || errors.Is(err, ledger.ErrNextLog) {
			t.Errorf("%s: the ended log again: %v", name, err)
		}
	}
}

// A signer that was off reads on where it has stopped. If the policy of the next log stands there or
// later, the signer reads it before it finds out that the earlier entries differ.
func TestASignerThatWasOffFollowsANextLogWhosePolicyIsBeyondItsCopy(t *testing.T) {
	t.Parallel()
	const origin = "next.example.org"
	w, s := sampleLog(t)
	dir, first, restored := t.TempDir(), w.Envelope, *w
	wantLook(t, dir, first, s, "")

	restored.Log = &evidencetest.Log{Key: evidencetest.Ed25519Key(t, "next log", origin)}
	for _, e := range w.Log.Entries[:len(w.Log.Entries)-1] {
		restored.Log.Add(t, e)
	}
	restored.Open(t, evidencetest.Suite, "in-place-of-the-lost-entry", 1)
	next := newFakeLogReader()
	next.submit(t, &restored, successor(t, &restored, func(p *policy.Policy) {
		p.Serial = 20270301120000
		p.Log.Origin = origin
		p.Log.Key = restored.Log.Key.VerifierKey
	}))

	if _, err := look(t, dir, first, next, ""); !errors.Is(err, ledger.ErrNextLog) {
		t.Fatalf("without consent: got %v, want %v", err, ledger.ErrNextLog)
	}
	wantLook(t, dir, first, next, origin)
	wantLook(t, dir, first, next, "")
}
