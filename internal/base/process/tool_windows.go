package process

import "os/exec"

// detach does nothing: on Windows only reprosign-verify runs a tool, which asks no questions.
func detach(*exec.Cmd) {}
