package process

import "os/exec"

// detach does nothing. On Windows only reprosign-verify runs a tool, and that tool does not
// prompt.
func detach(*exec.Cmd) {}
