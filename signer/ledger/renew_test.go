package ledger_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/signer/ledger"
)

// released returns what a signer of commit 39ce7ac left on its disk, the policy
// that was pinned, and the log of that installation.
func released(t *testing.T) (dir string, pinned *attest.Envelope, s *fakeLogReader) {
	t.Helper()
	const from = "testdata/39ce7ac"
	pinned, err := attest.ParseEnvelope(bytes.TrimSpace(read(t, filepath.Join(from, "policy.json"))))
	if err != nil {
		t.Fatal(err)
	}
	var log struct {
		Checkpoint []byte           `json:"checkpoint"`
		Entries    []translog.Entry `json:"entries"`
	}
	if err := json.Unmarshal(read(t, filepath.Join(from, "log.json")), &log); err != nil {
		t.Fatal(err)
	}
	s = newFakeLogReader()
	s.setLog(log.Checkpoint, log.Entries)
	return keep(t, read(t, filepath.Join(from, "log.jsonl"))), pinned, s
}

// keep returns a directory with a ledger's file.
func keep(t *testing.T, data []byte) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(logFile(dir), data, 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// checkpoints returns the checkpoints in a ledger's file, the oldest first.
func checkpoints(t *testing.T, file []byte) [][]byte {
	t.Helper()
	var all [][]byte
	for line := range bytes.Lines(file) {
		var n struct {
			Proof struct {
				Checkpoint []byte `json:"checkpoint"`
			} `json:"proof"`
		}
		if err := json.Unmarshal(line, &n); err != nil {
			t.Fatal(err)
		}
		if n.Proof.Checkpoint != nil {
			all = append(all, n.Proof.Checkpoint)
		}
	}
	return all
}

func TestAFileOfAReleasedVersionIsReadAnewFromTheLog(t *testing.T) {
	t.Parallel()
	dir, pinned, s := released(t)
	old := read(t, logFile(dir))
	whole, entries := s.note, s.entries
	// The signer is upgraded and killed again and again while nobody answers, and
	// in the moment in which only half of the renewal is on the disk.
	s.fault = errors.New("away")
	for _, halfway := range []bool{false, true, false} {
		if halfway {
			if err := os.WriteFile(logFile(dir), old, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		l := mustOpen(t, dir, pinned, s)
		if _, err := syncedSize(t, l); !errors.Is(err, s.fault) {
			t.Errorf("while nobody answers: %v", err)
		}
		l.Close()
	}
	s.fault = nil
	// What it had verified stays: a log that is shorter by one checkpoint is refused.
	notes := checkpoints(t, old)
	shorter := notes[len(notes)-2]
	for range 2 {
		l := mustOpen(t, dir, pinned, s)
		s.setLog(shorter, entries[:16])
		if _, err := syncedSize(t, l); !errors.Is(err, ledger.ErrShrunk) || haltedGauge(t, l, "shrunk") != 1 {
			t.Errorf("shorter log: %v", err)
		}
		s.setLog(nil, nil)
		if _, err := syncedSize(t, l); !errors.Is(err, ledger.ErrShrunk) {
			t.Errorf("no log: %v", err)
		}
		l.Close()
	}
	s.setLog(whole, entries)
	l := mustOpen(t, dir, pinned, s)
	wantSize(t, l, 19)
	err := l.Ask(t.Context(), 0, nil, func(v ledger.View) error {
		if v.Chain().Newest().Serial != 2 {
			t.Errorf("policy %d is the newest", v.Chain().Newest().Serial)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	s.fault = errors.New("away")
	if got := sizeGauge(t, mustOpen(t, dir, pinned, s)); got != 19 {
		t.Errorf("%v entries are on the disk", got)
	}
	if left, err := filepath.Glob(filepath.Join(dir, "*")); err != nil || len(left) != 1 {
		t.Errorf("left behind: %q, %v", left, err)
	}
}

// asForm1 writes a ledger's file as 39ce7ac would have, with a change to its text.
func asForm1(file []byte, change func(line []byte) []byte) []byte {
	digest := regexp.MustCompile(`"file":"[0-9a-f]{64}"`)
	var out []byte
	for line := range bytes.Lines(file) {
		line = change(bytes.Replace(line, []byte(`{"head":{"form":7,`), []byte(`{"head":{"form":1,`), 1))
		sum := sha256.Sum256(out)
		out = append(out, digest.ReplaceAll(line, []byte(`"file":"`+hex.EncodeToString(sum[:])+`"`))...)
	}
	return out
}

func TestAPolicyThatAnEarlierVersionSkippedIsInForceAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	next := w.Policy
	next.Serial, next.Previous, next.Issued = 2, w.Version.Digest, next.Issued+1
	w.Log.Record(t, attest.RecordPolicy, w.Coordinator, w.Seal(t, next))
	s.publish(t, w.Log)
	dir := t.TempDir()
	l := mustOpen(t, dir, w.Envelope, s)
	wantSize(t, l, 7)
	l.Close()
	skipped := 0
	old := asForm1(read(t, logFile(dir)), func(line []byte) []byte {
		if !bytes.Contains(line, []byte(`"kind":"policy"`)) {
			return line
		}
		skipped++
		if skipped == 1 {
			return line
		}
		return regexp.MustCompile(`,"record":.*\n`).ReplaceAll(line, []byte(`,"problem":"unknown object member name"}}`+"\n"))
	})
	if skipped != 2 {
		t.Fatalf("%d policies in the file", skipped)
	}
	l = mustOpen(t, keep(t, old), w.Envelope, s)
	err := l.Ask(t.Context(), 0, nil, func(v ledger.View) error {
		if n := v.Chain().Newest().Serial; n != 2 {
			t.Errorf("policy %d is in force", n)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestALogThatIsReadAnewMustContinueWhatWasVerifiedBefore(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	dir := t.TempDir()
	l := mustOpen(t, dir, w.Envelope, s)
	wantSize(t, l, 6)
	l.Close()
	dir = keep(t, asForm1(read(t, logFile(dir)), func(line []byte) []byte { return line }))
	honest, entries := w.Log.Checkpoint(t), slices.Clone(w.Log.Entries)

	// Longer than the one before, and with another past: its key signs both.
	other := &evidencetest.Log{Key: w.Log.Key}
	for _, i := range []int{0, 1, 2, 3, 5, 4, 5, 5} {
		other.Add(t, entries[i])
	}
	s.publish(t, other)
	l = mustOpen(t, dir, w.Envelope, s)
	if _, err := syncedSize(t, l); !errors.Is(err, ledger.ErrForked) {
		t.Fatalf("another past: %v", err)
	}
	l.Close()
	forked := filepath.Join(dir, "forked.txt")
	if proof := read(t, forked); !bytes.Contains(proof, honest) || !bytes.Contains(proof, other.Checkpoint(t)) {
		t.Errorf("the file lacks one of the two checkpoints:\n%s", proof)
	}
	if err := os.Remove(forked); err != nil {
		t.Fatal(err)
	}
	l = mustOpen(t, dir, w.Envelope, s)
	if _, err := syncedSize(t, l); !errors.Is(err, ledger.ErrForked) {
		t.Errorf("another past, a second time: %v", err)
	}
	l.Close()
	if err := os.Remove(forked); err != nil {
		t.Fatal(err)
	}
	w.Open(t, evidencetest.Suite, "more", 1)
	s.publish(t, w.Log)
	wantSize(t, mustOpen(t, dir, w.Envelope, s), 7)
}

// As operators are told to do when a log has ended.
func TestWithoutItsFileALedgerAwaitsNothing(t *testing.T) {
	t.Parallel()
	dir, _, _ := released(t)
	w, s := sampleLog(t)
	mustOpen(t, dir, w.Envelope, s).Close()
	if err := os.Remove(logFile(dir)); err != nil {
		t.Fatal(err)
	}
	wantSize(t, mustOpen(t, dir, w.Envelope, s), 6)
}

func TestAPolicyThatCannotBeReadHaltsTheSigner(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	before, entries := w.Log.Checkpoint(t), slices.Clone(w.Log.Entries)
	next := w.Policy
	next.Serial, next.Previous, next.Issued = 2, w.Version.Digest, next.Issued+1
	w.Log.Record(t, attest.RecordPolicy, w.Coordinator, w.SealLater(t, next, evidencetest.LaterFormat()))
	w.Open(t, evidencetest.Suite, "more", 1)
	s.publish(t, w.Log)
	dir := t.TempDir()
	l := mustOpen(t, dir, w.Envelope, s)
	for range 2 {
		if _, err := syncedSize(t, l); !errors.Is(err, policy.ErrUnreadable) || haltedGauge(t, l, "unreadable-policy") != 1 || l.Ready(t.Context()) == nil {
			t.Fatalf("got %v", err)
		}
	}
	// Whoever keeps the policy back does not bring the one before into force again.
	s.setLog(before, entries)
	for range 2 {
		if _, err := syncedSize(t, l); !errors.Is(err, policy.ErrUnreadable) || !strings.Contains(err.Error(), evidencetest.LaterAdvice()) {
			t.Errorf("kept back: %v", err)
		}
		l.Close()
		l = mustOpen(t, dir, w.Envelope, s)
	}
	l.Close()

	// A later program reads it. Here one that can be read is in its place.
	draft := w.Seal(t, next)
	draft.Signatures = draft.Signatures[:1]
	for name, policy := range map[string]*attest.Envelope{"in force": w.Seal(t, next), "a draft that never was": draft} {
		data, err := json.Marshal(map[string]any{"policy": policy})
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "awaited.json"), data, 0o600); err != nil {
			t.Fatal(err)
		}
		l := mustOpen(t, dir, w.Envelope, s)
		if policy != draft {
			if _, err := syncedSize(t, l); !errors.Is(err, ledger.ErrShrunk) || !strings.Contains(err.Error(), "does not show policy 2") {
				t.Errorf("%s: kept back from the later program: %v", name, err)
			}
			readable := &evidencetest.Log{Key: w.Log.Key}
			for _, e := range entries {
				readable.Add(t, e)
			}
			readable.Record(t, attest.RecordPolicy, w.Coordinator, policy)
			s.publish(t, readable)
			l.Close()
			whole := keep(t, read(t, logFile(dir)))
			if err := os.WriteFile(filepath.Join(whole, "awaited.json"), data, 0o600); err != nil {
				t.Fatal(err)
			}
			l = mustOpen(t, whole, w.Envelope, s)
		}
		if _, err := syncedSize(t, l); err != nil || l.Ready(t.Context()) != nil {
			t.Errorf("%s: %v", name, err)
		}
		l.Close()
		s.setLog(before, entries)
	}
}

// The checkpoint over the entry is signed with a key that only the policy names.
func TestAPolicyThatCannotBeReadHaltsTheSignerAlsoIfItBringsALogKey(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	l := mustOpen(t, t.TempDir(), w.Envelope, s)
	wantSize(t, l, 6)
	next := w.Policy
	next.Serial, next.Previous, next.Issued = 2, w.Version.Digest, next.Issued+1
	key := evidencetest.Ed25519Key(t, "next log key", evidencetest.Origin)
	next.Log.Key = key.VerifierKey
	later := w.SealLater(t, next, evidencetest.LaterFormat())
	w.Log.Record(t, attest.RecordPolicy, w.Coordinator, later)
	before := s.note
	w.Log.Key = key
	s.publish(t, w.Log)
	s.policies = []*attest.Envelope{w.Envelope, later}
	if _, err := syncedSize(t, l); !errors.Is(err, policy.ErrUnreadable) || haltedGauge(t, l, "unreadable-policy") != 1 {
		t.Errorf("got %v", err)
	}
	s.setLog(before, w.Log.Entries[:6])
	if _, err := syncedSize(t, l); !errors.Is(err, policy.ErrUnreadable) {
		t.Errorf("kept back: %v", err)
	}
}

func TestAHaltIsAnErrorInTheSignersLog(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	next := w.Policy
	next.Serial, next.Previous = 2, w.Version.Digest
	w.Log.Record(t, attest.RecordPolicy, w.Coordinator, w.SealLater(t, next, evidencetest.LaterFormat()))
	s.publish(t, w.Log)
	chain, err := policy.Pin(w.Envelope)
	if err != nil {
		t.Fatal(err)
	}
	said, says := io.Pipe()
	l, err := ledger.Open(ledger.Config{Directory: t.TempDir(), Trust: chain, Reader: s, Log: slog.New(slog.NewTextHandler(says, &slog.HandlerOptions{Level: slog.LevelError}))})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- l.Run(ctx) }()
	if line, err := bufio.NewReader(said).ReadString('\n'); err != nil || !strings.Contains(line, "halted") || !strings.Contains(line, evidencetest.LaterAdvice()) {
		t.Errorf("%s, %v", line, err)
	}
	stop()
	if err := errors.Join(<-ended, l.Close()); err != nil {
		t.Error(err)
	}
}
