//go:build unix

package process

import (
	"os/exec"
	"syscall"
)

// detach runs command in a new session, and makes cancellation kill its whole process
// group.
func detach(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
}
