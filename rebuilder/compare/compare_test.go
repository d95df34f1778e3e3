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
	"github.com/reprosign/reprosign/rebuilder/compare"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

const diffoscope = "/usr/bin/diffoscope"

// desk is a coordinator that has one comparison to make, and takes its text.
type desk struct {
	comparison *bus.Comparison
	files      map[attest.Digest][]byte
	result     bus.ComparisonResult
	text       []byte
	done       func() // called when the text is whole
	interrupt  func() // if set, called in place of the next download
}

func (d *desk) Explain(_ context.Context, _ string, q bus.ExplainRequest) (bus.ExplainReply, error) {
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
		if d.text = append(d.text, q.Piece.Data...); int64(len(d.text)) == d.result.Text.Size {
			d.done()
		}
	}
	return bus.ExplainReply{}, nil
}

func (d *desk) OpenFile(_ context.Context, f bus.RepositoryFile) (io.ReadCloser, error) {
	if stop := d.interrupt; stop != nil {
		d.interrupt = nil
		stop()
		return nil, context.Canceled
	}
	return io.NopCloser(bytes.NewReader(d.files[f.SHA256])), nil
}

// compared has a worker compare two files, and returns how it ended. The coordinator hands out the
// comparison once, to a worker that is stopped at its first download. A second one has to repeat it.
func compared(t *testing.T, program string, timeout time.Duration, name string, first, second []byte) *desk {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	d := &desk{files: map[attest.Digest][]byte{}, done: cancel}
	file := func(content []byte) bus.RepositoryFile {
		f := bus.RepositoryFile{SHA256: attest.SHA256(content), Size: int64(len(content))}
		d.files[f.SHA256] = content
		return f
	}
	d.comparison = &bus.Comparison{Release: attest.SHA256([]byte("release")), Number: 1, Try: 1, Name: name, First: file(first), Second: file(second)}
	dir := publicDir(t)
	box, err := sandbox.Open(t.Context(), sandbox.Config{WorkDir: dir, LockDir: filepath.Join(dir, "locks"), ReadOnly: []string{filepath.Dir(program)}})
	if err != nil {
		t.Fatal(err)
	}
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

// publicDir is a temporary directory that other users can pass through.
func publicDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "reprosign-compare-") //nolint:usetesting // other users must be able to pass through it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Errorf("left behind: %v", err)
		}
	})
	if err := os.Chmod(dir, 0o711); err != nil {
		t.Fatal(err)
	}
	return dir
}

// program installs a script in the place of diffoscope.
func program(t *testing.T, script string) string {
	t.Helper()
	file := filepath.Join(publicDir(t), "program")
	if err := os.WriteFile(file, []byte("#!/bin/sh\n"+script), 0o755); err != nil {
		t.Fatal(err)
	}
	return file
}

func wantOutcome(t *testing.T, d *desk, outcome string, words ...string) {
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
	d := compared(t, diffoscope, 0, "notes.txt", []byte("equal\nbuilt at noon\n"), []byte("equal\nbuilt at night\n"))
	wantOutcome(t, d, bus.Compared, "/notes.txt", "-built at noon", "+built at night")
}

func TestBytesThatWouldMisleadReadersDoNotLeaveTheMachine(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]string{
		"of a file":    diffoscope,
		"of a program": program(t, `printf '<script>alert(1)</script> \033]0;owned\007\033[2J \377\376\n'; exit 1`),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := compared(t, program, 0, "notes.txt", []byte("<script>calm()</script> \u202etext\n"), []byte("<script>alert(1)</script> \u202eevil\n"))
			wantOutcome(t, d, bus.Compared, "<script>alert(1)</script>")
			if i := bytes.IndexFunc(d.text, func(r rune) bool { return r < ' ' && r != '\n' && r != '\t' || r == 0x202e || r == 0xfffd }); i >= 0 {
				t.Errorf("the text holds %q", d.text[i:min(i+20, len(d.text))])
			}
		})
	}
}

func TestAHugeOutputIsCutAtTheEndOfALine(t *testing.T) {
	t.Parallel()
	d := compared(t, program(t, `seq -f "a line %012.0f" 1 `+fmt.Sprint(bus.MaxComparison/10)+`; exit 1`), 0, "a.deb", []byte("a"), []byte("b"))
	wantOutcome(t, d, bus.Compared, "a line 000000000001\n")
	lines := strings.Split(string(d.text), "\n")
	last, note := lines[len(lines)-3], lines[len(lines)-2]
	if len(d.text) > bus.MaxComparison || len(last) != len("a line 000000000001") || !strings.HasPrefix(note, "[The rest") {
		t.Errorf("%d bytes, which end with %q and %q", len(d.text), last, note)
	}
}

func TestAComparisonThatHangsIsEndedAndSaysSo(t *testing.T) {
	t.Parallel()
	marker := fmt.Sprint(1_000_000 + os.Getpid()) // as nobody else on the machine sleeps
	d := compared(t, program(t, `echo begun; sleep `+marker), 5*time.Second, "a.deb", []byte("a"), []byte("b"))
	wantOutcome(t, d, bus.ComparisonTimeout, "did not end within 5s", "begun")
	running, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil || len(running) == 0 {
		t.Fatalf("no processes found: %v", err)
	}
	for _, file := range running {
		if line, _ := os.ReadFile(file); bytes.Contains(line, []byte("sleep\x00"+marker)) { // others end meanwhile
			t.Errorf("a process of it lives on: %s", file)
		}
	}
}

func TestAComparisonThatFailsSaysSo(t *testing.T) {
	t.Parallel()
	d := compared(t, program(t, `echo "Traceback: no memory"; exit 2`), 0, "a.deb", []byte("a"), []byte("b"))
	wantOutcome(t, d, bus.ComparisonFailed, "ended with status 2", "no memory")
}

func TestDiffoscopeHasNoNetworkAndSeesNoFileOfItsAgent(t *testing.T) {
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(secret, []byte("secret"), 0o644); err != nil {
		t.Fatal(err)
	}
	d := compared(t, program(t, `cat `+secret+`; tail -n +3 /proc/net/dev | cut -d: -f1; exit 1`), 0, "a.deb", []byte("a"), []byte("b"))
	wantOutcome(t, d, bus.Compared, "No such file", "lo\n")
	if bytes.Contains(d.text, []byte("eth")) || bytes.Contains(d.text, []byte("secret\n")) {
		t.Errorf("it saw %s", d.text)
	}
}
