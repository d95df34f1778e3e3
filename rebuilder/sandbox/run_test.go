package sandbox_test

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// TestAUIDIsClearedWithoutAHelperProcess covers what kill falls back on when the process table is full.
func TestAUIDIsClearedWithoutAHelperProcess(t *testing.T) {
	t.Parallel()
	uid := sandboxtest.ReserveUIDs(t)
	var pids []int
	var children []*exec.Cmd
	for range 5 {
		child := exec.CommandContext(context.Background(), "/bin/sleep", "1000")
		child.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
		if err := child.Start(); err != nil {
			t.Fatal(err)
		}
		children, pids = append(children, child), append(pids, child.Process.Pid)
	}
	sandbox.Strike(uid, append(pids, os.Getpid()))
	for _, child := range children {
		if err := child.Wait(); err == nil || child.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			t.Errorf("process %d ended with %v", child.Process.Pid, err)
		}
	}
}
