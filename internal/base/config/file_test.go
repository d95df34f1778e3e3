package config_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/config"
)

func TestAPolicyIsReadHoweverItWasSaved(t *testing.T) {
	t.Parallel()
	world := evidencetest.New(t, evidencetest.Options{})
	exact, err := world.Envelope.Encode()
	if err != nil {
		t.Fatal(err)
	}
	pretty := strings.NewReplacer(`{"payload":`, "{\n  \"payload\": ", `,"payloadType"`, ",\n  \"payloadType\"", "}]}", "}\n  ]\n}\n").Replace(string(exact))
	for name, text := range map[string]string{
		"line end": string(exact) + "\n", "blank lines": "\n" + string(exact) + "\n\n", "pretty": pretty,
		"Windows": "\ufeff" + strings.ReplaceAll(pretty, "\n", "\r\n"),
	} {
		chain, err := config.LoadPolicy(write(t, text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if !bytes.Equal(chain.Newest().Envelope.Payload, world.Envelope.Payload) {
			t.Errorf("%s: what was signed is not the same", name)
		}
	}
	yaml, err := world.Policy.YAML()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := config.LoadPolicy(write(t, string(yaml))); err == nil || !strings.Contains(err.Error(), "not signed") {
		t.Errorf("without signatures: %v", err)
	}
}

func TestTildeIsTheHomeDirectory(t *testing.T) {
	t.Parallel()
	type key struct {
		File string `toml:"file"`
	}
	type settings struct {
		Seed  string   `toml:"seed" help:"seed"`
		Other string   `toml:"other" help:"other"`
		Dirs  []string `toml:"dirs" help:"directories"`
		Keys  []key    `toml:"key"`
	}
	file := write(t, "seed = '~/seed'\nother = 'a~/b'\ndirs = ['/x', '~/y']\n[[key]]\nfile = '~/key.pem'\n")
	got, err := config.Load(config.Source{File: file, Environ: []string{"HOME=/home/ann"}}, settings{})
	if err != nil || got.Seed != "/home/ann/seed" || got.Other != "a~/b" || got.Dirs[1] != "/home/ann/y" || got.Keys[0].File != "/home/ann/key.pem" {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := config.Load(config.Source{File: file}, settings{}); err == nil || !strings.Contains(err.Error(), "HOME is not set") {
		t.Errorf("without HOME: %v", err)
	}
}
