//go:build e2e

package postgres_test

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EKilledOwnerTakesPostgresWithIt(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(shortDir(t), "pg")
	owner, line := own(t, dir)
	pid, _, ok := strings.Cut(line, "|")
	if !ok {
		t.Fatalf("the owner printed %q", line)
	}
	if _, err := os.Stat(filepath.Join("/proc", pid)); err != nil {
		t.Fatalf("the server of a live owner: %v", err)
	}
	kill(t, owner)
	testkit.Eventually(t, "the server to end", func() bool { return gone(pid) })

	// The directory is free again, and what was committed is there.
	pg := start(t, postgres.Options{Dir: dir, Durable: true})
	if got := query(t, pg, "postgres", "SELECT n FROM kept"); got != "5" {
		t.Errorf("row after the kill: got %q, want 5", got)
	}
}

func TestE2EDirectoryOfAKilledOwnerIsTakenOverOnlyWhenItsServerIsGone(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(shortDir(t), "pg")
	owner, line := own(t, dir)
	number, _, _ := strings.Cut(line, "|")
	pid, err := strconv.Atoi(number)
	if err != nil {
		t.Fatalf("the owner printed %q", line)
	}
	// A stopped process takes as long to end as this test wants it to.
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	kill(t, owner)
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // do not wait for it
	_, err = postgres.StartPostgres(ctx, postgres.Options{Dir: dir, Durable: true})
	if err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("starting beside the old server: got error %v", err)
	}
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	start(t, postgres.Options{Dir: dir, Durable: true}) // waits for it
}

func TestE2EThrowAwayClusterOfAKilledOwnerIsSweptByTheNext(t *testing.T) {
	t.Parallel()
	owner, line := own(t, "")
	pid, data, ok := strings.Cut(line, "|")
	if !ok {
		t.Fatalf("the owner printed %q", line)
	}
	bystander := start(t, postgres.Options{}) // sweeps, but not what is in use
	if gone(pid) {
		t.Fatal("the server of a live owner ended")
	}
	kill(t, owner)
	testkit.Eventually(t, "the server to end", func() bool { return gone(pid) })
	start(t, postgres.Options{})
	if _, err := os.Stat(data); err == nil {
		t.Errorf("cluster of the killed owner is still in %s", data)
	}
	if got := query(t, bystander, "postgres", "SELECT 1"); got != "1" {
		t.Errorf("the bystander's answer: got %q", got)
	}
}

// own starts an owner in a process of its own and returns the process and the
// line that it printed.
func own(t *testing.T, dir string) (*exec.Cmd, string) {
	t.Helper()
	executable, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(executable)
	cmd.Env = append(os.Environ(), ownerVariable+"="+dir)
	cmd.Stderr = os.Stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() }) // often ended by then
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatalf("reading from the owner: %v", err)
	}
	return cmd, strings.TrimSpace(line)
}

func kill(t *testing.T, owner *exec.Cmd) {
	t.Helper()
	if err := owner.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = owner.Wait() // "signal: killed" is what was asked for
}

// gone reports whether the process has ended; a zombie has.
func gone(pid string) bool {
	stat, err := os.ReadFile(filepath.Join("/proc", pid, "stat"))
	if err != nil {
		return true
	}
	_, after, _ := strings.Cut(string(stat), ") ")
	return strings.HasPrefix(after, "Z")
}
