package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestCheckComparesDeviceCertificateAndPolicy(t *testing.T) {
	_, file := signertest.HSM(t)
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	fingerprint, err := command(t, "certify", "--config", file, "--key", "artifacts", "--user-id", "stable <stable@example.org>", "--out", in("stable.asc"))
	testkit.Check(t, err)
	seed, public, err := bus.GenerateNKey()
	testkit.Check(t, err)
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Signers[0].NATS = public
		p.Suites[0].Certificates[0].Fingerprint = strings.TrimSpace(fingerprint)
	}})
	conf, err := bus.ServerConfig(&w.Policy, bus.ServerOptions{})
	testkit.Check(t, err)
	trust, err := w.Envelope.Encode()
	testkit.Check(t, err)
	signertest.Write(t, in("policy.json"), string(trust))
	signertest.Write(t, in("nats.seed"), string(seed))
	signertest.Write(t, in("other.asc"), string(evidencetest.Certify(t, "other").Armor()))
	testkit.Check(t, config.WriteKey(in("key.pem"), evidencetest.Ed25519("somebody")))
	settings, err := os.ReadFile(file)
	testkit.Check(t, err)
	signertest.Write(t, in("signer.toml"), "[[certificate]]\nfile = \""+in("stable.asc")+"\"\nkey = \"artifacts\"\n[[certificate]]\nfile = \""+in("other.asc")+"\"\nkey = \"artifacts\"\n"+string(settings))
	said, err := command(t, "check", "--config", in("signer.toml"), "--name", "signer", "--policy", in("policy.json"), "--key", in("key.pem"),
		"--state", in("state"), "--nats-url", bustest.NATS(t, conf).ClientURL(), "--nats-seed", in("nats.seed"))
	for _, want := range []string{
		"FAILED  statement key: the policy has another key for signer", "ok      certificate " + in("stable.asc") + ": " + strings.TrimSpace(fingerprint),
		"FAILED  certificate " + in("other.asc") + `: key "artifacts" in the device is not the key of this certificate`, "ok      message bus: ",
	} {
		if !strings.Contains(said, want) {
			t.Errorf("no %q in\n%s", want, said)
		}
	}
	if err == nil || err.Error() != "2 checks failed" {
		t.Errorf("got %v", err)
	}
	var out bytes.Buffer
	cmd := newCommand(nil)
	cmd.SetOut(&out)
	cmd.SetArgs([]string{})
	if err := cmd.ExecuteContext(t.Context()); err == nil || strings.Count(err.Error(), " is missing: ") != 8 {
		t.Errorf("without settings: %v", err)
	}
}
