package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMakeDemoKeepsTheDashboardOpenOnlyAtATerminalOrOnRequest(t *testing.T) {
	t.Parallel()
	for line, wantOnce := range map[string]bool{
		"make demo":                             true,
		"make demo ARGS=--all":                  true,
		"make demo ARGS=--once=false":           false,
		atTerminal("make demo"):                 false,
		atTerminal("make demo ARGS=--once"):     true,
		atTerminal("make demo </dev/null"):      true,
		atTerminal("make demo | tee /dev/null"): true,
	} {
		dir := checkoutWithDemo(t, 0)
		printed, err := runShell(t, dir, line)
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, printed)
		}
		if once := gotOnce(t, dir); once != wantOnce {
			t.Errorf("%s: --once is %v, want %v", line, once, wantOnce)
		}
	}
}

func TestMakeDemoWithoutATerminalSaysHowToKeepTheDashboardOpen(t *testing.T) {
	t.Parallel()
	dir := checkoutWithDemo(t, 0)
	printed, err := runShell(t, dir, "make demo")
	testkit.Check(t, err)
	_, advice, found := strings.Cut(printed, "To keep its dashboard open, run: ")
	if !found {
		t.Fatalf("make demo gave no advice:\n%s", printed)
	}
	_, err = runShell(t, dir, advice)
	testkit.Check(t, err)
	if gotOnce(t, dir) {
		t.Errorf("%q closes the dashboard", advice)
	}
}

func TestMakeDemoFailsIfTheDemoFails(t *testing.T) {
	t.Parallel()
	printed, err := runShell(t, checkoutWithDemo(t, 1), "make demo")
	if err == nil {
		t.Errorf("make demo succeeded:\n%s", printed)
	}
}

// checkoutWithDemo returns a directory with the real Makefile. Its demo only writes down its
// arguments, and exits with this status.
func checkoutWithDemo(t *testing.T, status int) string {
	t.Helper()
	dir := t.TempDir()
	testkit.Check(t, os.Symlink(testkit.Input(testkit.Path("Makefile")), filepath.Join(dir, "Makefile")))
	// A shell writes the scripts. If this process had them open while a parallel test starts
	// a program, running them could fail with "text file busy".
	_, err := runShell(t, dir, fmt.Sprintf(`mkdir .ci bin
echo '#!/bin/sh' | tee .ci/setup .ci/version bin/reprosign-demo
echo 'echo "$@" >arguments; exit %d' >>bin/reprosign-demo
chmod +x .ci/* bin/*`, status))
	testkit.Check(t, err)
	return dir
}

// atTerminal returns a command that runs line at a terminal.
func atTerminal(line string) string {
	return "script --quiet --return --command '" + line + "' /dev/null"
}

// runShell runs a command line without a terminal. With GO=true, make compiles nothing.
func runShell(t *testing.T, dir, line string) (printed string, err error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", line)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GO=true"}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// gotOnce reports whether the arguments of the last demo in dir turn --once on.
func gotOnce(t *testing.T, dir string) bool {
	t.Helper()
	arguments, err := os.ReadFile(filepath.Join(dir, "arguments"))
	testkit.Check(t, err)
	flags := newCommand().Flags()
	testkit.Check(t, flags.Parse(strings.Fields(string(arguments))))
	once, err := flags.GetBool("once")
	testkit.Check(t, err)
	return once
}
