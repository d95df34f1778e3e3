package lookalike_test

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/format/lookalike"
)

// run starts a program in dir, and returns its standard output.
func run(t *testing.T, dir, input string, command ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stdin, cmd.Stderr = dir, strings.NewReader(input), &stderr
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "GNUPGHOME=" + dir + "/gpg", "LC_ALL=C"}
	out, err := cmd.Output()
	if _, ran := errors.AsType[*exec.ExitError](err); err != nil && !ran {
		t.Fatalf("%v; make setup installs it", err)
	}
	if err != nil {
		err = errors.Join(err, errors.New(stderr.String()))
	}
	return string(out), err
}

func must(t *testing.T, dir, input string, command ...string) string {
	t.Helper()
	out, err := run(t, dir, input, command...)
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return out
}

// tree returns a new directory with files.
func tree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

var created = time.Unix(1_700_000_000, 0)

// certificate returns the certificate for built files. It never expires.
func certificate(t *testing.T) *openpgp.Certificate {
	t.Helper()
	c, err := openpgp.Certify(openpgp.NewCertificate{UserID: "files <files@example.org>", Created: created}, evidencetest.Ed25519("files"))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// treeWithKeyring is like tree, but adds a GnuPG home that trusts the certificate for built
// files.
func treeWithKeyring(t *testing.T, files map[string]string) string {
	t.Helper()
	files["gpg/pubring.gpg"] = string(certificate(t).Binary())
	files["gpg/gpg.conf"] = "disable-dirmngr\nno-autostart\ntrust-model always\n"
	files["gpg/trustdb.gpg"] = ""
	return tree(t, files)
}

// sign returns the signature that a built file gets.
func sign(t *testing.T, file string) []byte {
	t.Helper()
	signature, err := openpgp.SignBytes(certificate(t), evidencetest.Ed25519("files"), []byte(file), openpgp.Options{Created: created})
	if err != nil {
		t.Fatal(err)
	}
	return signature
}

func check(t *testing.T, file string) error {
	t.Helper()
	err := lookalike.Check(t.Context(), strings.NewReader(file), int64(len(file)))
	if refusal, ok := errors.AsType[*lookalike.Error](err); err != nil && (!ok || refusal.Reason == "" || refusal.Remedy == "") {
		t.Fatalf("no refusal with reason and remedy: %v", err)
	}
	return err
}

// wantAgreement checks that lookalike.Check and a real client agree about file. If want is
// not empty, the client must accept the file, and Check must refuse it with an error that
// contains want. If want is empty, the file is harmless: the client must reject it, and
// Check must allow it.
func wantAgreement(t *testing.T, file, want string, client func(*testing.T, string) error) {
	t.Helper()
	if err := client(t, file); (err == nil) != (want != "") {
		t.Errorf("the client takes it: %v, want %v; %v", err == nil, want != "", err)
	}
	if err := check(t, file); (err != nil) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want a refusal with %q", err, want)
	}
}
