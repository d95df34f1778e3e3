package backup

import (
	"crypto/ed25519"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/plugin"
	"golang.org/x/crypto/ssh"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAPublicKeyAsTheIdentityIsCalledThat(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "identity.pub")
	if err := os.WriteFile(file, []byte(testkit.Must(age.GenerateX25519Identity()).Recipient().String()), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := (RestoreOptions{}).readPrivateKey(file); err == nil || !strings.Contains(err.Error(), "is a public key") {
		t.Errorf("got %v", err)
	}
}

func TestABackupForAnSSHKeyIsDecryptedWithItsPassphrase(t *testing.T) {
	t.Parallel()
	public, private, err := ed25519.GenerateKey(nil)
	testkit.Check(t, err)
	f := newFixture(t)
	f.Recipients = []string{string(ssh.MarshalAuthorizedKey(testkit.Must(ssh.NewPublicKey(public))))}
	file := testkit.Must(os.Open(testkit.Must(Write(t.Context(), f.Options)).File))
	defer file.Close()

	locked := testkit.Must(ssh.MarshalPrivateKeyWithPassphrase(private, "", []byte("open sesame")))
	o := RestoreOptions{Passphrase: func(string) ([]byte, error) { return []byte("open sesame"), nil }}
	identities, err := o.readPrivateKey(put(t, filepath.Join(t.TempDir(), "key"), pem.EncodeToMemory(locked)))
	testkit.Check(t, err)
	_, err = decrypt(file, identities)
	testkit.Check(t, err)
}

func TestNoBackupIsEncryptedToAKeyThatARestoreCannotUse(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Recipients = []string{plugin.EncodeRecipient("token", make([]byte, 32))}
	if _, err := Write(t.Context(), f.Options); err == nil || !strings.Contains(err.Error(), "only a plugin") {
		t.Errorf("got %v", err)
	}
}
