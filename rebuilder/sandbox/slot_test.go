package sandbox_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// agentVariable makes the test binary an agent of its own, at the level that it holds.
const agentVariable = "REPROSIGN_TEST_AGENT"

func TestMain(m *testing.M) {
	if level := os.Getenv(agentVariable); level != "" {
		if err := beAgent(attest.Isolation(level)); err != nil {
			_, _ = io.WriteString(os.Stderr, err.Error()+"\n")
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// beAgent builds with default settings in the directories of its arguments, and says what a build says: first its uid. The
// build ends when a line comes, and then the agent.
func beAgent(level attest.Isolation) error {
	ctx := context.Background()
	box, err := sandbox.Open(ctx, sandbox.Config{Level: level, WorkDir: os.Args[1], LockDir: os.Args[2]})
	if err != nil {
		return err
	}
	slot, err := box.Acquire(ctx)
	if err != nil {
		return err
	}
	out, err := slot.Dir("out", sandbox.BuildWrites)
	if err != nil {
		return err
	}
	go func() {
		if _, err := bufio.NewReader(os.Stdin).ReadString('\n'); err == nil {
			_ = os.WriteFile(filepath.Join(out, "go-on"), nil, 0o644)
		}
	}()
	mounts := []sandbox.Mount{{Host: out, Inside: "/out", Writable: true}}
	result, err := slot.Run(ctx, sandbox.Spec{
		Command: []string{"/bin/sh", "-c", `id -u; until test -e "$1/go-on"; do sleep 0.05; done; echo done`, "sh", slot.Path(mounts, "/out")},
		Mounts:  mounts, Log: os.Stdout,
	})
	if err == nil && !result.OK() {
		err = errors.New("the build was ended by somebody else")
	}
	return errors.Join(err, slot.Close())
}

// agent is another agent of this host, with a build that runs.
type agent struct {
	cmd  *exec.Cmd
	in   io.WriteCloser
	said *bufio.Reader
	uid  string
}

func startAgent(t *testing.T, level attest.Isolation, work, locks string) *agent {
	t.Helper()
	a := &agent{cmd: exec.CommandContext(t.Context(), os.Args[0], work, locks)}
	a.cmd.Env = []string{agentVariable + "=" + string(level), "PATH=/usr/bin:/bin"}
	a.cmd.Stderr = os.Stderr
	var err error
	if a.in, err = a.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := a.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := a.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	a.said = bufio.NewReader(out)
	a.uid = a.line(t)
	return a
}

func (a *agent) line(t *testing.T) string {
	t.Helper()
	line, err := a.said.ReadString('\n')
	if err != nil {
		t.Fatalf("the agent said %q: %v", line, err)
	}
	return strings.TrimSpace(line)
}

// running returns the pids of the living processes of a uid.
func running(t *testing.T, uid string) []string {
	t.Helper()
	out, _ := exec.CommandContext(t.Context(), "/usr/bin/pgrep", "--runstates", "D,R,S,T", "-u", uid).Output() // it fails if there is none
	return strings.Fields(string(out))
}

func TestAnAgentEndsWhatItsPredecessorLeftRunningAndNothingElse(t *testing.T) {
	testkit.Require(t, testkit.Root)
	work, locks := sandboxtest.Dir(t), sandboxtest.Dir(t)
	dead := startAgent(t, attest.IsolationUID, work, locks)
	build := running(t, dead.uid) // afterwards another test's build may get this uid
	if len(build) == 0 {
		t.Fatal("the build has no process")
	}
	uid := sandboxtest.ReserveUIDs(t)
	stranger := exec.CommandContext(t.Context(), "/bin/sleep", "1000")
	stranger.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	if err := stranger.Start(); err != nil {
		t.Fatal(err)
	}
	if err := dead.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = dead.cmd.Wait()

	box, err := sandbox.Open(t.Context(), sandbox.Config{Level: attest.IsolationUID, WorkDir: work, LockDir: locks, UIDBase: uid, UIDCount: 2})
	if err != nil {
		t.Fatal(err)
	}
	if left := running(t, dead.uid); slices.ContainsFunc(build, func(pid string) bool { return slices.Contains(left, pid) }) {
		t.Errorf("of the dead agent's processes %q, some are among the running %q", build, left)
	}
	slot, err := box.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer slot.Close()
	if err := stranger.Process.Signal(syscall.SIGTERM); err != nil {
		t.Errorf("the agent ended a process that is none of its builds': %v", err)
	}
	_ = stranger.Wait()
	if got := stranger.ProcessState.Sys().(syscall.WaitStatus).Signal(); got != syscall.SIGTERM {
		t.Errorf("the agent ended a process that is none of its builds', with %v", got)
	}
}
