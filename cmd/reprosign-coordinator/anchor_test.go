package main

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
)

func TestAnchorSettingsAreCheckedAtTheStart(t *testing.T) {
	dir := t.TempDir()
	der, err := x509.MarshalPKIXPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	if err != nil {
		t.Fatal(err)
	}
	key := filepath.Join(dir, "rekor.pem")
	if err := os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), 0o644); err != nil {
		t.Fatal(err)
	}
	root := filepath.Join(dir, "trusted_root.json")
	if err := os.WriteFile(root, []byte(`{"tlogs":[]}`), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		settings settings.Anchor
		refused  string // empty if they are taken
	}{
		{settings.Anchor{}, ""},
		{settings.Anchor{URL: "https://rekor.example.org:8443/log", Key: key}, ""},
		{settings.Anchor{URL: "https://127.0.0.1", Key: key, Origin: "rekor.example.org", Tiles: "https://tiles.example.org"}, ""},
		{settings.Anchor{Root: root}, ""}, // a newer file may come
		{settings.Anchor{Root: filepath.Join(dir, "none")}, "reading anchor.trusted_root"},
		{settings.Anchor{Root: key}, "reading trusted root"},
		{settings.Anchor{Root: root, URL: "https://rekor.example.org"}, "leave out url"},
		{settings.Anchor{URL: "https://rekor.example.org"}, "public key"},
		{settings.Anchor{URL: "https://rekor.example.org", Key: filepath.Join(dir, "none")}, "none"},
		{settings.Anchor{URL: "rekor.example.org", Key: key, Origin: "rekor.example.org"}, "https://host/path"},
		{settings.Anchor{URL: "https://rekor.example.org", Key: key, Tiles: "somewhere"}, "https://host/path"},
		{settings.Anchor{URL: "https://rekor.example.org", Key: key, Origin: "Rekor/1"}, "origin"},
	} {
		p, err := daemon.New(settings.DefaultLog, "")
		if err != nil {
			t.Fatal(err)
		}
		run, err := openAnchor(test.settings, (*store.Writer)(nil), p)
		switch {
		case test.refused != "":
			if err == nil || !strings.Contains(err.Error(), test.refused) {
				t.Errorf("%+v: got %v, want an error about %q", test.settings, err, test.refused)
			}
		case err != nil || run == nil:
			t.Errorf("%+v: %v", test.settings, err)
		case test.settings == settings.Anchor{}:
			if err := run(t.Context()); err != nil {
				t.Errorf("without a server: %v", err)
			}
		}
	}
}
