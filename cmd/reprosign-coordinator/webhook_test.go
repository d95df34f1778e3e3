package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/program"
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
	good := webhookSettings{URL: "https://repo.example.org/reprosign", Key: keyFile(attest.Ed25519)}
	for _, test := range []struct {
		webhooks []webhookSettings
		refused  string // empty if they are taken
	}{
		{nil, ""},
		{[]webhookSettings{{}}, ""}, // as in the annotated example
		{[]webhookSettings{good, {URL: "http://127.0.0.1:8000", Key: good.Key, Suites: []string{"stable"}}}, ""},
		{[]webhookSettings{good, good}, "once"},
		{[]webhookSettings{{URL: good.URL}}, "key"},
		{[]webhookSettings{{URL: "http://repo.example.org", Key: good.Key}}, "https://"},
		{[]webhookSettings{{URL: good.URL, Key: keyFile(attest.ECDSAP256)}}, "Ed25519"},
	} {
		p, err := program.New(program.DefaultLog, "")
		if err != nil {
			t.Fatal(err)
		}
		run, err := openWebhooks(settings{Webhooks: test.webhooks}, (*store.Writer)(nil), p)
		if test.refused == "" && (err != nil || run == nil) || test.refused != "" && (err == nil || !strings.Contains(err.Error(), test.refused)) {
			t.Errorf("%+v: got %v, want an error about %q", test.webhooks, err, test.refused)
		}
	}
}
