package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/signer"
)

func TestACertificateThatIsAddedToTheSettingsIsTakenUpOnceEvenBesideAWrongOne(t *testing.T) {
	_, file := hsm(t)
	out := filepath.Join(t.TempDir(), "stable.asc")
	fingerprint, err := command(t, "certify", "--config", file, "--key", "artifacts", "--user-id", "stable", "--out", out)
	if err != nil {
		t.Fatal(err)
	}
	from, log := config.Source{File: file}, slog.New(slog.DiscardHandler)
	s, err := config.Load(from, defaults())
	if err != nil {
		t.Fatal(err)
	}
	device, err := openDevice(s, log)
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	held := ""
	a := additions{from: from, device: device, counts: newDeviceCounts(t.Context(), device, nil, nil, log), log: log}
	a.hold = func(c signer.Certificate) error {
		held += c.Certificate.Fingerprint() + "\n"
		return nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	write(t, file, fmt.Sprintf("%s[[certificate]]\nfile = %q\nkey = 'absent'\n[[certificate]]\nfile = %[2]q\nkey = 'artifacts'\n", text, out))
	for range 2 {
		if err := a.takeUp(t.Context()); err == nil || !strings.Contains(err.Error(), "absent") {
			t.Errorf("got %v, want a word about the key that is absent", err)
		}
	}
	if held != fingerprint || a.counts.ids[strings.TrimSpace(fingerprint)] != "artifacts" {
		t.Errorf("it holds %q and counts %v, want %q", held, a.counts.ids, fingerprint)
	}
}
