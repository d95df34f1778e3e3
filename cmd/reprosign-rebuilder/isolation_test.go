package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

func TestNoLevelIsLeftIfABuildCouldReadASecret(t *testing.T) {
	sandboxtest.RequireIsolation(t)
	s := defaults()
	s.Key = "key.pem"
	s.NATS.Seed = "seed"
	s.Spool = "spool"
	s.Sandbox.WorkDir = sandboxtest.Dir(t)
	s.Sandbox.Secrets = []string{"/usr/bin/env"}
	_, err := openSandbox(t.Context(), s, nil)
	if !errors.Is(err, sandbox.ErrInsecure) || !strings.Contains(err.Error(), "the build can read /usr/bin/env") {
		t.Errorf("got %v, want a refusal that names the secret", err)
	}
}
