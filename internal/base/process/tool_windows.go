package process

import "os/exec"

// detach does nothing on Windows. On Unix it separates the command from the terminal, so
// that the command cannot wait at a prompt.
func detach(*exec.Cmd) {}
