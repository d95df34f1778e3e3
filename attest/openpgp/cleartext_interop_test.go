package openpgp_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// changedByte returns data with one letter of its text changed.
func changedByte(t *testing.T, data []byte) []byte {
	t.Helper()
	at := bytes.Index(data, []byte("Test"))
	if at < 0 {
		t.Fatal("no word to change")
	}
	changed := slices.Clone(data)
	changed[at] ^= 1
	return changed
}

func TestToolsAcceptCleartext(t *testing.T) {
	for _, kind := range keyKinds {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			key := kind.key(t)
			c := certify(t, key)
			// The longest line that a text may have is one that gpg still reads whole.
			text := releaseText + strings.Repeat("a", openpgp.MaxTextLine) + "\n"
			message := inRelease(t, c, key, text)
			_, signature, err := openpgp.DecodeCleartext(message)
			if err != nil {
				t.Fatal(err)
			}
			home, dir := gpgHome(t), t.TempDir()
			keyring := write(t, filepath.Join(dir, "cert.gpg"), c.Binary())
			good := write(t, filepath.Join(dir, "good"), message)
			bad := write(t, filepath.Join(dir, "bad"), changedByte(t, message))
			mustGPG(t, home, "--import", keyring)

			read := filepath.Join(dir, "text")
			out := mustGPG(t, home, "--output", read, "--decrypt", good)
			if !strings.Contains(out, "[GNUPG:] VALIDSIG "+c.Fingerprint()) {
				t.Errorf("gpg says no VALIDSIG:\n%s", out)
			}
			if got, err := os.ReadFile(read); err != nil || string(got) != text {
				t.Errorf("gpg reads %q, %v", got, err)
			}
			if out, err := gpg(t, home, "--verify", bad); err == nil || !strings.Contains(out, "BADSIG") {
				t.Errorf("gpg accepts a changed byte: %v\n%s", err, out)
			}
			if out, err := tool(t, "gpgv", home, "gpgv", "--keyring", keyring, good); err != nil {
				t.Errorf("gpgv: %v\n%s", err, out)
			}
			if out, err := tool(t, "gpgv", home, "gpgv", "--keyring", keyring, bad); err == nil {
				t.Errorf("gpgv accepts a changed byte:\n%s", out)
			}
			// sqv reads no frames: whoever calls it, as apt does, takes the message apart.
			sig := write(t, filepath.Join(dir, "sig"), signature)
			inner := []byte(strings.TrimSuffix(text, "\n"))
			if out, err := tool(t, "sqv", home, "sqv", "--keyring", keyring, sig, write(t, filepath.Join(dir, "inner"), inner)); err != nil {
				t.Errorf("sqv: %v\n%s", err, out)
			}
			if out, err := tool(t, "sqv", home, "sqv", "--keyring", keyring, sig, write(t, filepath.Join(dir, "other"), changedByte(t, inner))); err == nil {
				t.Errorf("sqv accepts a changed byte:\n%s", out)
			}
		})
	}
}

func TestGPGAgreesOnBlanksAtTheEndsOfLines(t *testing.T) {
	t.Parallel()
	key := ed25519Key(t)
	c := certify(t, key)
	home, dir := gpgHome(t), t.TempDir()
	keyring := write(t, filepath.Join(dir, "cert.gpg"), c.Binary())
	if out, err := tool(t, "gpgv", home, "gpgv", "--keyring", keyring, write(t, filepath.Join(dir, "ours"), inRelease(t, c, key, looseText))); err != nil {
		t.Errorf("gpgv: %v\n%s", err, out)
	}

	theirs, exported := filepath.Join(dir, "theirs"), filepath.Join(dir, "archive.gpg")
	created := mustGPG(t, home, "--passphrase", "", "--quick-generate-key", "Archive", "ed25519", "sign", "never")
	_, fingerprint, _ := strings.Cut(created, "KEY_CREATED P ")
	mustGPG(t, home, "--output", exported, "--export")
	mustGPG(t, home, "--output", theirs, "--clearsign", write(t, filepath.Join(dir, "text"), []byte(looseText+"X: y\n")))
	certificate, errCertificate := os.ReadFile(exported)
	message, errMessage := os.ReadFile(theirs)
	keys, err := openpgp.ReadKeyring(certificate, strings.Fields(fingerprint)[:1])
	if err := errors.Join(errCertificate, errMessage, err); err != nil {
		t.Fatal(err)
	}
	if _, err := keys.VerifyMessage(message); err != nil {
		t.Errorf("%v in\n%q", err, message)
	}
}

func TestAptUpdatesFromInRelease(t *testing.T) {
	for _, kind := range keyKinds {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			key := kind.key(t)
			c := certify(t, key)
			packages := []byte("Package: hello\nVersion: 1\nArchitecture: all\nFilename: pool/hello.deb\nSize: 1\nSHA256: " + strings.Repeat("0", 63) + "1\n\n")
			release := fmt.Sprintf("Origin: Test\nSuite: stable\nCodename: stable\nDate: Fri, 02 Jan 2026 03:04:05 UTC\nArchitectures: amd64\nComponents: main\nSHA256:\n %x %d main/binary-amd64/Packages\n",
				sha256.Sum256(packages), len(packages))
			good := inRelease(t, c, key, release)
			var served atomic.Pointer[[]byte]
			mux := http.NewServeMux()
			mux.HandleFunc("GET /dists/stable/InRelease", func(w http.ResponseWriter, _ *http.Request) { w.Write(*served.Load()) })
			mux.HandleFunc("GET /dists/stable/main/binary-amd64/Packages", func(w http.ResponseWriter, _ *http.Request) { w.Write(packages) })
			server := httptest.NewServer(mux)
			defer server.Close()

			served.Store(&good)
			if out, err := aptUpdate(t, server.URL, c); err != nil || !strings.Contains(out, "Package: hello") {
				t.Errorf("apt refuses: %v\n%s", err, out)
			}
			bad := changedByte(t, good)
			served.Store(&bad)
			if out, err := aptUpdate(t, server.URL, c); err == nil {
				t.Errorf("apt accepts a changed byte: %v\n%s", err, out)
			}
		})
	}
}

// aptUpdate runs apt-get update with nothing of this machine's own lists, keys
// and sources, and then shows what apt knows.
func aptUpdate(t *testing.T, site string, c *openpgp.Certificate) (string, error) {
	t.Helper()
	dir := t.TempDir()
	for _, sub := range []string{"lists/partial", "cache/archives/partial"} {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	keyring := write(t, filepath.Join(dir, "key.asc"), c.Armor())
	write(t, filepath.Join(dir, "sources.list"), fmt.Appendf(nil, "deb [arch=amd64 signed-by=%s] %s stable main\n", keyring, site))
	// Error-Mode: otherwise apt only warns of an index that it refuses.
	conf := write(t, filepath.Join(dir, "apt.conf"), fmt.Appendf(nil, `#clear APT::Update;
#clear DPkg;
Dir::State::lists "%[1]s/lists";
Dir::State::status "/dev/null";
Dir::Cache "%[1]s/cache";
Dir::Etc::sourcelist "%[1]s/sources.list";
Dir::Etc::sourceparts "-";
Dir::Etc::trusted "/dev/null";
Dir::Etc::trustedparts "/dev/null";
APT::Architecture "amd64";
APT::Sandbox::User "root";
APT::Update::Error-Mode "any";
Acquire::http::Proxy::127.0.0.1 "DIRECT";
Acquire::Languages "none";
`, dir))
	out, err := tool(t, "apt", dir, "apt-get", "--config-file", conf, "update")
	if err != nil {
		return out, err
	}
	return tool(t, "apt", dir, "apt-cache", "--config-file", conf, "dumpavail")
}
