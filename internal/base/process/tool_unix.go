//go:build unix

package process

import (
	"os/exec"
	"syscall"
)

// detach gives a command a session of its own, all of which is killed with it.
func detach(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
}
