package sandbox_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/sshagent/sshagenttest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

func TestABuildCannotReachTheSSHAgent(t *testing.T) {
	agent := sshagenttest.New(t)
	t.Setenv("SSH_AUTH_SOCK", agent.Socket)
	for _, level := range isolated(t) {
		cfg := config(t)
		cfg.Level, cfg.Sockets = level, []string{agent.Socket}
		box, err := sandbox.Open(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		got := enter(t, box).output(`env | grep SSH_; SSH_AUTH_SOCK=$1 ssh-add -l 2>&1; true`, agent.Socket)
		if !strings.HasPrefix(got, "Error connecting to agent") {
			t.Errorf("level %s: the build printed %q, expected no variable and no connection", level, got)
		}
	}
}

func TestALevelThatLetsABuildReachASocketIsRefused(t *testing.T) {
	t.Parallel()
	open, link := sandboxtest.Dir(t), filepath.Join(t.TempDir(), "link")
	missing := filepath.Join(open, "later", "socket") // as while its agent is restarted
	if err := os.Symlink(filepath.Dir(missing), link); err != nil {
		t.Fatal(err)
	}
	for _, level := range append(isolated(t), attest.IsolationNone) {
		for _, socket := range []string{missing, filepath.Join(link, "socket"), "@abstract"} {
			cfg := config(t)
			cfg.Level, cfg.Insecure, cfg.ReadOnly, cfg.Sockets = level, true, []string{open}, []string{socket}
			if _, err := sandbox.Open(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "socket") {
				t.Errorf("level %s, socket %s: error %v, expected a refusal", level, socket, err)
			}
		}
	}
}

func TestNoCommandRunsOnceASocketCanBeReached(t *testing.T) {
	t.Parallel()
	for _, level := range isolated(t) {
		dir := sandboxtest.Dir(t)
		if err := os.Chmod(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		cfg := config(t)
		cfg.Level, cfg.Sockets = level, []string{filepath.Join(dir, "socket")}
		box, err := sandbox.Open(t.Context(), cfg)
		if err == nil {
			err = os.Chmod(dir, 0o711)
		}
		if err != nil {
			t.Fatal(err)
		}
		s := enter(t, box)
		spec := s.spec("true")
		spec.Mounts = append(spec.Mounts, sandbox.Mount{Host: dir, Inside: "/tools"})
		if _, err := s.slot.Run(t.Context(), spec); err == nil || !strings.Contains(err.Error(), "could connect") {
			t.Errorf("level %s: error %v, expected a refusal", level, err)
		}
	}
}
