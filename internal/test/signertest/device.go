package signertest

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key/keytest"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

// Passphrases of the users in the devices.
const (
	OperatorPassphrase      = "a passphrase for tests"
	AdministratorPassphrase = "another passphrase for tests"
)

// HSM starts a soft HSM with one key. It returns the device, and the path of a signer's
// settings file that uses it. The passphrase is provided as a systemd credential.
func HSM(t *testing.T) (device *nethsmtest.Server, settings string) {
	t.Helper()
	device, err := nethsmtest.Provisioned(nethsmtest.Setup{
		Namespaces: []string{"stable"},
		Users: []nethsmtest.User{
			{ID: "stable~signer", Role: "Operator", Passphrase: OperatorPassphrase, Tags: []string{"releases"}},
			{ID: "stable~untagged", Role: "Operator", Passphrase: OperatorPassphrase},
			{ID: "stable~admin", Role: "Administrator", Passphrase: AdministratorPassphrase},
		},
		Keys: []nethsmtest.Key{{Namespace: "stable", ID: "artifacts", Tags: []string{"releases"}}},
	})
	testkit.Check(t, err)
	url, pin := nethsmtest.Start(t, device)
	credentials := t.TempDir()
	t.Setenv("CREDENTIALS_DIRECTORY", credentials)
	Write(t, filepath.Join(credentials, "passphrase"), OperatorPassphrase+"\n")
	settings = filepath.Join(t.TempDir(), "signer.toml")
	Write(t, settings, fmt.Sprintf("[nethsm]\nurl = %q\ntrust = \"sha256:%s\"\nuser = \"stable~signer\"\npassphrase = \"credential:passphrase\"\n",
		url, strings.TrimPrefix(pin, "sha256:")))
	return device, settings
}

// Signatures returns the total number of signatures that device has made.
func Signatures(device *nethsmtest.Server) (n uint64) {
	for count := range maps.Values(device.Signatures()) {
		n += count
	}
	return n
}

// WithRSAKey changes to a new temporary directory, and writes signer.toml there, with the
// TOML text tables appended. The signer's soft device has the same RSA key under the ids
// "boot" and "alias".
func WithRSAKey(t *testing.T, tables string) {
	t.Helper()
	t.Chdir(t.TempDir())
	Write(t, "boot.pem", string(keytest.RSA4096PEM))
	Write(t, "alias.pem", string(keytest.RSA4096PEM))
	Write(t, "signer.toml", "state = '.'\nsoftkey = {directory = '.', insecure = true}\n"+tables)
}
