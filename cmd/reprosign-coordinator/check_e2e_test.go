//go:build e2e

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/bustest"
)

func TestE2ECheckJudgesSettingsKeysAndConnections(t *testing.T) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	seed, public, err := bus.GenerateNKey()
	if err != nil {
		t.Fatal(err)
	}
	w := evidencetest.New(t, evidencetest.Options{Witnesses: 3, Change: func(p *policy.Policy) { p.Coordinators[0].NATS = public }})
	conf, err := bus.ServerConfig(&w.Policy, bus.ServerOptions{})
	if err != nil {
		t.Fatal(err)
	}
	dsn := postgrestest.Database(t, nil)
	trust, err := w.Envelope.Encode()
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("name = \"coordinator\"\npolicy = %q\nopening_key = %q\nlog_key = %q\n[database]\ndsn = %q\n[nats]\nurl = %q\nseed = %q\n",
		in("policy.json"), in("log.pem"), in("log.pem"), dsn, bustest.NATS(t, conf).ClientURL(), in("nats.seed"))
	for name, data := range map[string][]byte{"policy.json": trust, "nats.seed": seed, "coordinator.toml": []byte(text)} {
		if err := os.WriteFile(in(name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := config.WriteKey(in("log.pem"), evidencetest.Ed25519("log "+w.Log.Key.Name())); err != nil {
		t.Fatal(err)
	}
	check := func(args ...string) (string, error) {
		var said bytes.Buffer
		cmd := newCommand(nil)
		cmd.SetOut(&said)
		cmd.SetArgs(append([]string{"check"}, args...))
		err := cmd.ExecuteContext(t.Context())
		return said.String(), err
	}
	said, err := check("--config", in("coordinator.toml"))
	for _, want := range []string{
		"ok      policy: ", "FAILED  opening key: the policy has another key for coordinator; ask the admins", "ok      log key: log.example.org\n",
		"FAILED  witness witness-1: its address is missing from the configuration", "FAILED  database: ", "it is empty", "ok      message bus: nats://",
	} {
		if !strings.Contains(said, want) {
			t.Errorf("no %q in\n%s", want, said)
		}
	}
	if err == nil || err.Error() != "5 checks failed" {
		t.Errorf("got %v", err)
	}
	if err := store.Migrate(t.Context(), dsn); err != nil {
		t.Fatal(err)
	}
	if said, _ := check("--config", in("coordinator.toml")); !strings.Contains(said, "ok      database: ") {
		t.Errorf("with its schema:\n%s", said)
	}
	if said, _ := check(); !strings.Contains(said, "setting name is missing: ") || !strings.Contains(said, "; setting state is missing: ") {
		t.Errorf("without settings:\n%s", said)
	}
}
