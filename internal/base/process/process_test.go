package process

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// daemon is a shell script that says when it starts and when it is told to end.
func daemon(t *testing.T, name string) Kept {
	t.Helper()
	script := fmt.Sprintf("trap 'echo stopping; exit 0' TERM; echo running; while :; do sleep 0.02; done # %s", name)
	return Kept{Name: name, Program: "/bin/sh", Args: []string{"-c", script}}
}

// keep runs Keep, and returns its lines and a function that ends it.
func keep(t *testing.T, programs []Kept) (said *bufio.Scanner, stop func()) {
	t.Helper()
	r, w := io.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- Keep(ctx, w, programs, func(int) {})
		w.Close()
	}()
	t.Cleanup(func() {
		cancel()
		go io.Copy(io.Discard, r) //nolint:errcheck // so that nothing waits for a reader
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return bufio.NewScanner(r), cancel
}

// next returns the next n lines.
func next(t *testing.T, said *bufio.Scanner, n int) []string {
	t.Helper()
	var lines []string
	for range n {
		if !said.Scan() {
			t.Fatalf("no more lines after %q: %v", lines, said.Err())
		}
		lines = append(lines, said.Text())
	}
	return lines
}

func TestProcessesEndInTheReverseOrder(t *testing.T) {
	said, stop := keep(t, []Kept{daemon(t, "first"), daemon(t, "second"), daemon(t, "third")})
	started := next(t, said, 3)
	slices.Sort(started)
	if want := []string{"first  | running", "second | running", "third  | running"}; !slices.Equal(started, want) {
		t.Errorf("got %q, want %q", started, want)
	}
	stop()
	if got, want := next(t, said, 3), []string{"third  | stopping", "second | stopping", "first  | stopping"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAProcessThatEndsIsStartedAgain(t *testing.T) {
	mark := filepath.Join(t.TempDir(), "mark")
	script := fmt.Sprintf("if [ -e %[1]s ]; then echo again; exec sleep 600; else touch %[1]s; printf 'no line break'; exit 3; fi", mark)
	said, _ := keep(t, []Kept{{Name: "a", Program: "/bin/sh", Args: []string{"-c", script}}})
	lines := next(t, said, 3)
	if lines[0] != "a | no line break" || !strings.HasPrefix(lines[1], "a | exited: exit status 3; restarting in ") || lines[2] != "a | again" {
		t.Errorf("got %q", lines)
	}
}

func TestAProgramIsFoundBesideTheRunningOneOrNamed(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Beside(filepath.Base(self)); err != nil || got != self {
		t.Errorf("got %s, %v, want %s", got, err, self)
	}
	if _, err := Beside("reprosign-nothing"); err == nil || !strings.Contains(err.Error(), "install all programs") {
		t.Errorf("a missing program: %v", err)
	}
}

func TestLaterProcessesStartWhenAnEarlierOneHasAProblem(t *testing.T) {
	first := Kept{Name: "a", Program: "/bin/sh", Args: []string{"-c", "echo time=now level=WARN msg=waiting; exec sleep 600"}}
	first.Serves = func(context.Context) bool { return false }
	said, _ := keep(t, []Kept{first, daemon(t, "b")})
	if got, want := next(t, said, 2), []string{"a | time=now level=WARN msg=waiting", "b | running"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestALogGetsAllLinesAndTheTerminalOnlyProblems(t *testing.T) {
	const routine, problem = "time=now level=INFO msg=fine", `time=now level=ERROR msg="no level=INFO here"`
	var full bytes.Buffer // each line is written here before it is shown
	script := fmt.Sprintf("echo '%s'; echo '%s'; exec sleep 600", routine, problem)
	said, _ := keep(t, []Kept{{Name: "a", Program: "/bin/sh", Args: []string{"-c", script}, Log: &full}})
	if got := next(t, said, 1)[0]; got != "a | "+problem {
		t.Errorf("the first line is %q", got)
	}
	if got := full.String(); got != routine+"\n"+problem+"\n" {
		t.Errorf("the log has %q", got)
	}
}
