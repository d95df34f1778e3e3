package main

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// command runs the program in this process.
func command(t *testing.T, arguments ...string) (stdout string, err error) {
	t.Helper()
	var out, rest bytes.Buffer
	cmd := newCommand(nil)
	cmd.SetArgs(arguments)
	cmd.SetOut(&out)
	cmd.SetErr(&rest)
	err = cmd.ExecuteContext(t.Context())
	return out.String(), err
}

func TestTheDeviceCertifiesItsKeyAndWritesItsRevocation(t *testing.T) {
	device, settings := signertest.HSM(t)
	out := filepath.Join(t.TempDir(), "stable.asc")
	before := time.Now().Truncate(time.Second)
	fingerprint, err := command(t, "certify", "--config", settings, "--key", "artifacts",
		"--user-id", "Example stable <stable@example.org>", "--lifetime", "90d", "--out", out)
	testkit.Check(t, err)
	data, err := os.ReadFile(out)
	testkit.Check(t, err)
	c, err := openpgp.ParseCertificate(data)
	if err != nil {
		t.Fatalf("%v\n%s", err, data)
	}
	if fingerprint != c.Fingerprint()+"\n" {
		t.Errorf("standard output: got %q, want the fingerprint %s", fingerprint, c.Fingerprint())
	}
	if want := []string{"Example stable <stable@example.org>"}; !slices.Equal(c.UserIDs(), want) {
		t.Errorf("user ids: got %q, want %q", c.UserIDs(), want)
	}
	if c.KeyCreated().Before(before) || c.KeyCreated().After(time.Now()) {
		t.Errorf("created: got %v, want now", c.KeyCreated())
	}
	if expires, _ := c.Expires(); !expires.Equal(c.KeyCreated().Add(90 * day)) {
		t.Errorf("expires: got %v, want 90 days after %v", expires, c.KeyCreated())
	}
	if n := signertest.Signatures(device); n != 2 {
		t.Errorf("the device signed %d times, want twice", n)
	}
	revocation := strings.TrimSuffix(out, ".asc") + ".rev"
	wantMode(t, revocation, 0o600)
	home := signertest.GPGHome(t)
	signertest.GPG(t, home, "--no-autostart", "--import", out, revocation)
	if listed := signertest.GPG(t, home, "--no-autostart", "--with-colons", "--list-keys"); !strings.Contains(listed, "pub:r:") {
		t.Errorf("gpg does not see the revocation:\n%s", listed)
	}
}

func TestACertificateIsNeverReplacedNorTheDeviceAskedForOne(t *testing.T) {
	device, settings := signertest.HSM(t)
	out := filepath.Join(t.TempDir(), "stable.asc")
	signertest.Write(t, out, "the only copy")
	_, err := command(t, "certify", "--config", settings, "--key", "artifacts", "--user-id", "Example", "--out", out)
	if err == nil || !strings.Contains(err.Error(), "exists already") {
		t.Errorf("got error %v", err)
	}
	if data, err := os.ReadFile(out); err != nil || string(data) != "the only copy" {
		t.Errorf("the file is now %q, %v", data, err)
	}
	if n := signertest.Signatures(device); n != 0 {
		t.Errorf("the device signed %d times, want never", n)
	}
}

func TestAFailedCertificationLeavesNoFile(t *testing.T) {
	_, settings := signertest.HSM(t)
	for name, change := range map[string][]string{
		"no such key":             {"--key", "other"},
		"user id of two lines":    {"--user-id", "Example\nstable"},
		"lifetime without a unit": {"--lifetime", "2"},
		"lifetime of nothing":     {"--lifetime", "0d"},
		"lifetime of ages":        {"--lifetime", "51y"},
	} {
		t.Run(name, func(t *testing.T) {
			out := filepath.Join(t.TempDir(), "stable.asc")
			arguments := []string{"certify", "--config", settings, "--key", "artifacts", "--user-id", "Example", "--out", out}
			if _, err := command(t, append(arguments, change...)...); err == nil {
				t.Error("got no error")
			}
			if _, err := os.Stat(out); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("file: got %v, want none", err)
			}
		})
	}
}
