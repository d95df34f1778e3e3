package signingkey_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestRSAKeysAreReadAsOpenSSLWritesThem(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	script := exec.CommandContext(t.Context(), "sh", "-ec", `umask 077
openssl req -x509 -newkey rsa:2048 -nodes -keyout pkcs8 -out certificate -subj /CN=db
openssl rsa -in pkcs8 -traditional -out pkcs1
openssl rsa -in pkcs8 -traditional -outform DER -out pkcs1.der
openssl pkcs8 -in pkcs8 -topk8 -nocrypt -outform DER -out pkcs8.der
openssl pkcs12 -export -inkey pkcs8 -in certificate -passout pass: | openssl pkcs12 -nodes -passin pass: -out both
openssl pkey -in pkcs8 -aes256 -passout pass:secret -out encrypted8
openssl rsa -in pkcs8 -traditional -aes256 -passout pass:secret -out encrypted1
openssl genpkey -algorithm ed25519 -out ed25519
sed 's/$/\r/' pkcs8 >crlf
cat pkcs8 ed25519 >two
head -c 500 pkcs8 >truncated
install -m 644 pkcs8 readable`)
	script.Dir = dir
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v (package openssl)\n%s", err, out)
	}
	want := testkit.Must(signingkey.ReadRSA(filepath.Join(dir, "pkcs8")))
	for _, name := range []string{"pkcs1", "pkcs1.der", "pkcs8.der", "both", "crlf"} {
		if got, err := signingkey.ReadRSA(filepath.Join(dir, name)); err != nil || !got.Equal(want) {
			t.Errorf("%s: not the same key: %v", name, err)
		}
	}
	for name, cause := range map[string]string{
		"encrypted8": "is encrypted", "encrypted1": "is encrypted", "two": "2 private keys", "readable": "chmod 600",
		"ed25519": "not an unencrypted RSA", "certificate": "not an unencrypted RSA", "truncated": "not an unencrypted RSA",
	} {
		if _, err := signingkey.ReadRSA(filepath.Join(dir, name)); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: got %v, want %q", name, err, cause)
		}
	}
}
