package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/base/sshagent/sshagenttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestNoKeyInSSHAgentIsUsedWithoutIsolation(t *testing.T) {
	dir := t.TempDir()
	public := filepath.Join(dir, "key.pub")
	testkit.Check(t, os.WriteFile(public, sshagenttest.PublicKey(t, evidencetest.Ed25519("key")), 0o644))
	t.Setenv(sshagent.SocketVariable, filepath.Join(dir, "socket"))
	for _, c := range []struct {
		key, seed string
		refused   bool
	}{{public, "seed", true}, {"key.pem", public, true}, {"key.pem", "seed", false}} {
		s := defaults()
		s.Key, s.NATS.Seed = c.key, c.seed
		s.Sandbox.Level, s.Sandbox.Insecure, s.Sandbox.WorkDir = "none", true, t.TempDir()
		_, err := openSandbox(t.Context(), s, slog.New(slog.DiscardHandler))
		if (err != nil) != c.refused || err != nil && !strings.Contains(err.Error(), "could connect") {
			t.Errorf("key %s, seed %s: error %v", c.key, c.seed, err)
		}
	}
}
