package setup

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAProcessMayRunIfItIsLockedOrWasStartedWithItsSettings(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := Process{Name: witnessName, Program: "reprosign", Args: []string{"--config", filepath.Join(dir, witnessSettings)}}
	list, err := encodeProcesses([]Process{p})
	testkit.Check(t, err)
	testkit.Check(t, os.WriteFile(filepath.Join(dir, ProcessesFile), list, public))
	testkit.Check(t, os.WriteFile(p.settings(), nil, public))
	release, err := LockRun(dir, nil)
	testkit.Check(t, err)
	if !p.MayRun(dir) {
		t.Error("the lock is not seen")
	}
	release()
	if p.MayRun(dir) {
		t.Error("it may run although nothing started it")
	}

	byHand := exec.CommandContext(t.Context(), "sh", "-c", "echo; read line", "sh", "--config", witnessSettings)
	byHand.Dir = dir
	in, err := byHand.StdinPipe()
	testkit.Check(t, err)
	out, err := byHand.StdoutPipe()
	testkit.Check(t, err)
	testkit.Check(t, byHand.Start())
	_, err = out.Read(make([]byte, 1))
	testkit.Check(t, err)
	if !p.MayRun(dir) {
		t.Error("a process that was started by hand is not seen")
	}
	testkit.Check(t, in.Close())
	_ = byHand.Wait() // read fails at the end of its input
}
