//go:build long

package guides_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/pkcs11/pkcs11test"
)

func TestLongAPKCS11TokenSignsAsThePageSays(t *testing.T) {
	g := harness.NewGuide(t, "one")
	one := g.Machines["one"]
	one.Env = []string{"GNUPGHOME=/srv/gpg"}
	one.Run(t, keyring)
	t.Cleanup(func() { one.Run(t, "gpgconf --kill all") })
	const again = `reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --dir ./reprosign \
	--hsm 'pkcs11:token=signing?module-path=/usr/lib/softhsm/libsofthsm2.so' `
	_, printed := g.Follow(t, "operate/other-devices.md#pkcs-11", func(_ *harness.Machine, text string) {
		if !strings.Contains(text, "reprosign init") {
			return
		}
		harness.Expect(t, one.Run(t, "! "+again+"--hsm-pin pin && test ! -e reprosign"), "reprosign-pkcs11 is not installed")
		testkit.Check(t, os.Symlink(pkcs11test.Program(t), filepath.Join(g.Dir, "bin", "reprosign-pkcs11")))
		harness.Expect(t, one.Run(t, "(umask 077 && echo wrong-pin >wrong)\n! "+again+"--hsm-pin wrong"), "refused the PIN")
	})
	harness.Expect(t, printed, "the token created key stable")
	harness.Expect(t, one.Run(t, `gpg --import reprosign/certificates/stable.asc && gpg --verify dist/*.deb.asc dist/*.deb`), "Good signature")
	harness.Expect(t, one.Run(t, again), "Nothing to do")

	// Commands find the token without the variable, as a service does.
	harness.Expect(t, one.Run(t, `unset SOFTHSM2_CONF
gpg --quick-generate-key old@example.org ed25519
gpg --export-secret-keys old@example.org | reprosign signer add-key old --import-key /dev/stdin
reprosign suite add testing --key reprosign/private/admin/example.pem
reprosign signer add-key short --user-id Example --lifetime 1y
reprosign-signer key extend reprosign/certificates/short.asc --until $(date -d "+4 years" +%F)`), "signed a test text", "the token created key testing")

	harness.Expect(t, one.Run(t, "reprosign secure-boot enable --suite stable && reprosign-signer check --config reprosign/signer.toml | grep crt"), "for Secure Boot")
	harness.Expect(t, one.Run(t, `openssl req -x509 -newkey rsa:2048 -nodes -keyout db.key -out db.crt -subj /CN=db
reprosign secure-boot enable --suite testing --certificate db.crt --import-key db.key`), "the device has the key now")

	// After a wrong PIN the signer sends none, until a person has removed the mark.
	harness.Expect(t, one.Run(t, `check() { reprosign-signer check --config reprosign/signer.toml 2>&1 | grep stable.asc; }
cp wrong reprosign/private/signer/passphrase
check | grep 'refused the PIN'
cp pin reprosign/private/signer/passphrase
check | grep 'remove /home/reprosign/state/signer/pin-withheld'
rm reprosign/state/signer/pin-withheld
check`), `is key "stable" in the device`)
}
