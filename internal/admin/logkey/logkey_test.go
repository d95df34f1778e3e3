package logkey

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

func nextKey(t testing.TB) attest.SigningKey {
	t.Helper()
	return evidencetest.Ed25519Key(t, "the next log key of", evidencetest.Origin)
}

func versionOf(t testing.TB, w *evidencetest.World) *policy.Version {
	t.Helper()
	chain, err := policy.Pin(w.Envelope)
	if err != nil {
		t.Fatal(err)
	}
	return chain.Newest()
}

func siteOf(t testing.TB, l *monitortest.Log) site {
	t.Helper()
	source, err := monitor.Open(l.Serve(t))
	if err != nil {
		t.Fatal(err)
	}
	return newSite(source)
}

func TestTwoTreesOfOneSizeAreNoLastCheckpoint(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	var files []string
	for attempt := range 2 {
		w.Log = &evidencetest.Log{Key: w.Log.Key}
		w.Release(t, attempt+1)
		file := filepath.Join(t.TempDir(), "checkpoint")
		if err := os.WriteFile(file, w.Log.Checkpoint(t), 0o600); err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
		if _, _, err := readLastSeen(t.Context(), versionOf(t, w), []string{file, file}); err != nil {
			t.Errorf("the same twice: %v", err)
		}
	}
	_, _, err := readLastSeen(t.Context(), versionOf(t, w), files)
	if failure.StatusOf(err) != failure.Unverified || !strings.Contains(err.Error(), "the tree of 2 entries has root") {
		t.Errorf("two histories: %v", err)
	}
}

// Whoever has stolen the old key may hide, at the last moment, what it signed before.
func TestNoLastCheckpointIsTakenThatDoesNotContinueTheOneBefore(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	first := monitortest.New(t, w)
	first.Decide(t, 1)
	first.Publish(t)
	seen := first.File("checkpoint")
	first.Decide(t, 2)
	first.Publish(t)

	forked := *w
	forked.Log = &evidencetest.Log{Key: w.Log.Key}
	second := monitortest.New(t, &forked)
	for attempt := range 3 {
		second.Decide(t, attempt+2)
	}
	second.Publish(t)

	for name, test := range map[string]struct {
		served    *monitortest.Log
		continues bool
	}{
		"continued":       {first, true},
		"another history": {second, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &change{site: siteOf(t, test.served), last: seen, before: versionOf(t, w)}
			s.Dir = t.TempDir()
			newest := test.served.File("checkpoint")
			if err := s.advanceLast(t.Context(), newest); (failure.StatusOf(err) == failure.Unverified) == test.continues {
				t.Fatalf("taking it: %v", err)
			}
			want, kept := newest, ""
			if !test.continues {
				rival, err := os.ReadFile(filepath.Join(s.Dir, "rival-checkpoint"))
				if err != nil {
					t.Fatal(err)
				}
				want, kept = seen, string(rival)
			}
			if string(s.last) != string(want) || kept != "" && kept != string(newest) {
				t.Errorf("the last checkpoint is\n%s\nkept is\n%s", s.last, kept)
			}
		})
	}
}

// One witness has seen fewer entries than another, and other ones.
func TestAnOlderCheckpointOfAnotherHistoryIsNotPassedOver(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	file := func(checkpoint []byte) string {
		name := filepath.Join(t.TempDir(), "checkpoint")
		if err := os.WriteFile(name, checkpoint, 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	forked := *w
	forked.Log = &evidencetest.Log{Key: w.Log.Key}
	forked.Release(t, 2)
	l := monitortest.New(t, w)
	l.Decide(t, 1)
	older := file(w.Log.Checkpoint(t))
	l.Decide(t, 2)
	newest := file(w.Log.Checkpoint(t))

	s := &change{before: versionOf(t, w), next: versionOf(t, w)}
	s.next.Log.Key = nextKey(t).VerifierKey
	w.Log.Key = nextKey(t)
	l.Publish(t)
	s.site = siteOf(t, l)
	for name, test := range map[string]struct {
		older string
		same  bool
	}{
		"of the same history": {older, true},
		"of another":          {file(forked.Log.Checkpoint(t)), false},
	} {
		s.LastSeen = []string{test.older, newest}
		var err error
		if s.last, err = s.lastCheckpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := s.compare(t.Context(), l.File("checkpoint")); (err == nil) != test.same || err != nil && failure.StatusOf(err) != failure.Unverified {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAPolicyThatHasExpiredIsRenewedBeforeTheLogChanges(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	chain, err := policy.Pin(w.Envelope)
	if err != nil {
		t.Fatal(err)
	}
	key := nextKey(t).VerifierKey
	if next, err := withKey(chain, key, false, w.Policy.Expires-1); err != nil || next.Expires-next.Issued != w.Policy.Expires-w.Policy.Issued {
		t.Errorf("in time: in force from %v until %v, %v", next.Issued, next.Expires, err)
	}
	if _, err := withKey(chain, key, false, w.Policy.Expires); err == nil || !strings.Contains(err.Error(), "policy 1 expired at") {
		t.Errorf("too late: %v", err)
	}
}

func TestAChangeOfTheLogRenewsTheRebuildersKeysWithThePolicy(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Rebuilders[0].ValidUntil = p.Expires
		p.Rebuilders[1].ValidUntil = p.Expires - 1
	}})
	chain, err := policy.Pin(w.Envelope)
	if err != nil {
		t.Fatal(err)
	}
	next, err := withKey(chain, nextKey(t).VerifierKey, false, w.Policy.Issued+60)
	if err != nil {
		t.Fatal(err)
	}
	if got := next.Rebuilders[0].ValidUntil; got != next.Expires {
		t.Errorf("a key that lasted as long as the policy expires at %v, want %v", got, next.Expires)
	}
	if got, want := next.Rebuilders[1].ValidUntil, w.Policy.Expires-1; got != want {
		t.Errorf("a key that the admins had limited expires at %v, want %v", got, want)
	}
}

func TestATimeoutHasAnotherStatusIfTheLogIsUnavailable(t *testing.T) {
	t.Parallel()
	over, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if err := new(change).pause(over, errors.New("1 release is not signed")); failure.StatusOf(err) != failure.Timeout {
		t.Errorf("while a release is waited for: status %d", failure.StatusOf(err))
	}
	if err := new(change).pause(over, monitor.ErrUnreachable); failure.StatusOf(err) != failure.Unavailable {
		t.Errorf("while the log is unavailable: status %d", failure.StatusOf(err))
	}
}

// The coordinator was lost while it collected the cosignatures for its next checkpoint.
func TestTheLastCheckpointIsTheLargestThatAQuorumCosigned(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Witnesses: 3})
	shown := func(note []byte, witness int) string {
		lines := strings.SplitAfter(string(note), "\n") // text, empty line, the log's signature, cosignatures
		name := filepath.Join(t.TempDir(), "checkpoint")
		if err := os.WriteFile(name, []byte(strings.Join(lines[:5], "")+lines[5+witness]), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	w.Release(t, 1)
	published := w.Log.Checkpoint(t)
	w.Release(t, 2)
	ahead := shown(w.Log.Checkpoint(t), 0)
	for name, test := range map[string]struct {
		from  []string
		own   []byte
		found bool
	}{
		"two others have the one before":  {[]string{ahead, shown(published, 1), shown(published, 2)}, nil, true},
		"one other, and the log has it":   {[]string{ahead, shown(published, 1)}, published, true},
		"one other, and the log lacks it": {[]string{ahead, shown(published, 1)}, nil, false},
	} {
		note, _, err := readLastSeen(t.Context(), versionOf(t, w), test.from, test.own)
		if (err == nil) != test.found || test.found && string(note[:50]) != string(published[:50]) {
			t.Errorf("%s: got %s, %v", name, note, err)
		}
	}
}
