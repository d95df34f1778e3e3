package compare_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/compare"
)

const diffoscope = "/usr/bin/diffoscope"

// fakeCoordinator hands out one comparison, serves its files, and records the result and
// the text that the worker uploads.
type fakeCoordinator struct {
	comparison *bus.Comparison
	files      map[attest.Digest][]byte
	result     bus.ComparisonResult
	text       []byte
	done       func() // called when the text is complete
	interrupt  func() // if set, called in place of the next download
}

func (d *fakeCoordinator) Explain(_ context.Context, _ string, q bus.ExplainRequest) (bus.ExplainReply, error) {
	switch {
	case q.Compare:
		c := d.comparison
		d.comparison = nil
		return bus.ExplainReply{Comparison: c}, nil
	case q.Result != nil:
		d.result = *q.Result
	case q.Piece != nil:
		if q.Piece.File != d.result.TextFile() {
			return bus.ExplainReply{}, errors.New("this file is not wanted")
		}
		d.text = append(d.text, q.Piece.Data...)
		if int64(len(d.text)) == d.result.Text.Size {
			d.done()
		}
	}
	return bus.ExplainReply{}, nil
}

func (d *fakeCoordinator) OpenFile(_ context.Context, f bus.RepositoryFile) (io.ReadCloser, error) {
	if stop := d.interrupt; stop != nil {
		d.interrupt = nil
		stop()
		return nil, context.Canceled
	}
	return io.NopCloser(bytes.NewReader(d.files[f.SHA256])), nil
}

// runComparison runs a worker that compares first and second with program, and returns the
// coordinator, which holds the result. The coordinator hands out the comparison only once,
// to a worker that is stopped at its first download. A second worker must repeat the
// comparison from the state file.
func runComparison(t *testing.T, program string, timeout time.Duration, name string, first, second []byte) *fakeCoordinator {
	t.Helper()
	testkit.Require(t, testkit.Namespaces)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	d := &fakeCoordinator{files: map[attest.Digest][]byte{}, done: cancel}
	file := func(content []byte) bus.RepositoryFile {
		f := bus.RepositoryFile{SHA256: attest.SHA256(content), Size: int64(len(content))}
		d.files[f.SHA256] = content
		return f
	}
	d.comparison = &bus.Comparison{Release: attest.SHA256([]byte("release")), Number: 1, Try: 1, Name: name, First: file(first), Second: file(second)}
	cfg := sandboxtest.Config(sandboxtest.Dir(t))
	cfg.ReadOnly = []string{filepath.Dir(program)}
	box := sandboxtest.Open(t, cfg)
	state := filepath.Join(t.TempDir(), "comparison.json")
	stopped, stop := context.WithCancel(ctx)
	defer stop()
	d.interrupt = stop
	for _, ctx := range []context.Context{stopped, ctx} {
		worker, err := compare.New(compare.Config{
			Rebuilder: "alpha", Bus: d, Sandbox: box, Program: program, Timeout: timeout, Log: slog.New(slog.NewTextHandler(t.Output(), nil)), StateFile: state,
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := worker.Run(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(state); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the state file after the comparison: %v, want it removed", err)
	}
	if len(d.text) == 0 || attest.SHA256(d.text) != d.result.Text.SHA256 {
		t.Fatalf("no text came, or another one than announced: %+v, %d bytes", d.result, len(d.text))
	}
	return d
}

// fakeDiffoscope writes a shell script that stands in for diffoscope, and returns its path.
func fakeDiffoscope(t *testing.T, script string) string {
	t.Helper()
	file := filepath.Join(sandboxtest.Dir(t), "program")
	if err := os.WriteFile(file, []byte("#!/bin/sh\n"+script), 0o755); err != nil {
		t.Fatal(err)
	}
	return file
}

func wantOutcome(t *testing.T, d *fakeCoordinator, outcome string, words ...string) {
	t.Helper()
	if d.result.Outcome != outcome {
		t.Errorf("outcome %s, want %s", d.result.Outcome, outcome)
	}
	for _, w := range words {
		if !bytes.Contains(d.text, []byte(w)) {
			t.Errorf("text lacks %q:\n%.2000s", w, d.text)
		}
	}
}

func TestDiffoscopeSaysWhereTwoFilesDiffer(t *testing.T) {
	t.Parallel()
	d := runComparison(t, diffoscope, 0, "notes.txt", []byte("equal\nbuilt at noon\n"), []byte("equal\nbuilt at night\n"))
	wantOutcome(t, d, bus.Compared, "/notes.txt", "-built at noon", "+built at night")
}

func TestAHugeOutputIsCutAtTheEndOfALine(t *testing.T) {
	t.Parallel()
	d := runComparison(t, fakeDiffoscope(t, `seq -f "a line %012.0f" 1 `+fmt.Sprint(bus.MaxComparison/10)+`; exit 1`), 0, "a.deb", []byte("a"), []byte("b"))
	wantOutcome(t, d, bus.Compared, "a line 000000000001\n")
	lines := strings.Split(string(d.text), "\n")
	last, note := lines[len(lines)-3], lines[len(lines)-2]
	if len(d.text) > bus.MaxComparison || len(last) != len("a line 000000000001") || !strings.HasPrefix(note, "[The rest") {
		t.Errorf("%d bytes, which end with %q and %q", len(d.text), last, note)
	}
}

func TestAComparisonThatFailsSaysSo(t *testing.T) {
	t.Parallel()
	d := runComparison(t, fakeDiffoscope(t, `echo "Traceback: no memory"; exit 2`), 0, "a.deb", []byte("a"), []byte("b"))
	wantOutcome(t, d, bus.ComparisonFailed, "ended with status 2", "no memory")
}

func TestDiffoscopeHasNoNetworkAndSeesNoFileOfItsAgent(t *testing.T) {
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(secret, []byte("secret"), 0o644); err != nil {
		t.Fatal(err)
	}
	d := runComparison(t, fakeDiffoscope(t, `cat `+secret+`; tail -n +3 /proc/net/dev | cut -d: -f1; exit 1`), 0, "a.deb", []byte("a"), []byte("b"))
	wantOutcome(t, d, bus.Compared, "No such file", "lo\n")
	if bytes.Contains(d.text, []byte("eth")) || bytes.Contains(d.text, []byte("secret\n")) {
		t.Errorf("it saw %s", d.text)
	}
}
