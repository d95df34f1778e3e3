package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestWebhookSettingsAreCheckedAtTheStart(t *testing.T) {
	dir := t.TempDir()
	keyFile := func(alg attest.Algorithm) string {
		key, err := config.GenerateKey(alg)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, alg.String()+".pem")
		if err := config.WriteKey(path, key); err != nil {
			t.Fatal(err)
		}
		return path
	}
	good := settings.Webhook{URL: "https://repo.example.org/reprosign", Key: keyFile(attest.Ed25519)}
	for _, test := range []struct {
		webhooks []settings.Webhook
		refused  string // empty if they are taken
	}{
		{nil, ""},
		{[]settings.Webhook{{}}, ""}, // as in the annotated example
		{[]settings.Webhook{good, {URL: "http://127.0.0.1:8000", Key: good.Key, Suites: []string{"stable"}}}, ""},
		{[]settings.Webhook{good, good}, "once"},
		{[]settings.Webhook{{URL: good.URL}}, "key"},
		{[]settings.Webhook{{URL: "http://repo.example.org", Key: good.Key}}, "https://"},
		{[]settings.Webhook{{URL: good.URL, Key: keyFile(attest.ECDSAP256)}}, "Ed25519"},
	} {
		p, err := daemon.New(settings.DefaultLog, "")
		if err != nil {
			t.Fatal(err)
		}
		run, err := openWebhooks(settings.Coordinator{Webhooks: test.webhooks}, (*store.Writer)(nil), p)
		if test.refused == "" && (err != nil || run == nil) || test.refused != "" && (err == nil || !strings.Contains(err.Error(), test.refused)) {
			t.Errorf("%+v: got %v, want an error about %q", test.webhooks, err, test.refused)
		}
	}
}

func TestPrintConfigMasksTheURLsOfWebhooks(t *testing.T) {
	file := filepath.Join(t.TempDir(), "coordinator.toml")
	const webhooks = `
[[webhook]]
url = "https://chat.example.org/hooks/hunter2"
suites = ["stable"]
[[webhook]]
url = "https://repo.example.org/?token=hunter2"
`
	testkit.Check(t, os.WriteFile(file, []byte(webhooks), 0o600))
	var out strings.Builder
	cmd := newCommand(nil)
	cmd.SetOut(&out)
	cmd.SetArgs([]string{"--config", file, "--print-config"})
	testkit.Check(t, cmd.ExecuteContext(t.Context()))
	if strings.Contains(out.String(), "hunter2") {
		t.Errorf("the output has the token of a webhook:\n%s", &out)
	}
	if !strings.Contains(out.String(), "stable") {
		t.Errorf("the output lacks the suites of a webhook:\n%s", &out)
	}
}
