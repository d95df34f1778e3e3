//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// issueCertificate is a distribution's certificate authority.
const issueCertificate = `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=Authority -keyout ca.key -out ca.pem
echo extendedKeyUsage=codeSigning >extensions
openssl x509 -req -in request.pem -CA ca.pem -CAkey ca.key -extfile extensions -outform DER -out issued.crt`

func TestLongAKeyForSecureBootLivesAsThePageSays(t *testing.T) {
	g := harness.NewGuide(t, "secureboot")
	one := g.Machines["secureboot"]
	one.Run(t, `reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm software --snapshots none --suite boot --dir ./reprosign
cp reprosign/private/admin/example.pem alice.pem`)
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}

	// The installation is stopped. The command continues from each of its steps with the same certificate.
	one.Run(t, `enable() { reprosign secure-boot enable --policy reprosign/policy.json --nats-url=; }
cp reprosign/signer.toml before.toml
enable
mv reprosign/certificates/boot_secureboot.crt first.crt
if enable; then exit 1; fi
for lacks in certificate table; do cp before.toml reprosign/signer.toml; enable; done
enable
cmp first.crt reprosign/certificates/boot_secureboot.crt
test $(grep -c secure_boot reprosign/signer.toml) = 1`)
	one.Start(t, "reprosign run ./reprosign")
	refuses := func(command, cause string) {
		t.Helper()
		harness.Expect(t, one.Run(t, "! "+command), cause)
	}
	one.Ready(t)
	enabled := one.Run(t, `reprosign secure-boot enable --suite boot
reprosign-signer certify-secure-boot --config reprosign/signer.toml --key boot_secureboot --request --subject Example --out request.pem
reprosign suite add testing
`+issueCertificate)
	refuses("reprosign secure-boot enable --suite testing --certificate issued.crt", "give suite testing a key of its own")
	enabled += one.Run(t, `reprosign secure-boot enable --suite boot --certificate issued.crt
reprosign secure-boot remove reprosign/certificates/boot_secureboot.crt`)

	_, printed := g.Follow(t, "guides/secure-boot.md#rotate-the-key", func(_ *harness.Machine, text string) {
		if strings.Contains(text, "remove issued.crt") {
			refuses("reprosign secure-boot enable --suite boot --key-id third", "can have no more")
		}
	})
	harness.Expect(t, printed, "no longer signs for Secure Boot in suite boot")
	if strings.Contains(enabled+printed, "has not loaded") {
		t.Errorf("the running signer missed a certificate:\n%s", enabled+printed)
	}
	harness.Expect(t, one.Run(t, `cmp trust/secure-boot/boot.pem reprosign/certificates/boot_secureboot-2.crt
test ! -e reprosign/certificates/third.crt
reprosign secure-boot enable --suite boot
reprosign hsm setup
reprosign-signer check --config reprosign/signer.toml`), "Nothing to do", "does not name it, so it signs nothing")

	for command, cause := range map[string]string{
		"reprosign secure-boot enable --suite testing --key-id boot":            "a key that signs nothing else",
		"reprosign secure-boot enable --suite boot --certificate ca.pem":        "is not the key of ca.pem",
		"reprosign secure-boot remove issued.crt":                               "the policy has no certificate",
		"reprosign signer add-key boot_secureboot --user-id Example":            "for Secure Boot, and signs nothing else",
		"reprosign policy edit --remove-certificate trust/secure-boot/boot.pem": "reprosign secure-boot",
	} {
		refuses(command, cause)
	}

	// An admin whose settings have no signer beside them.
	const remote = "reprosign --config admin/config.toml secure-boot enable --suite testing --key alice.pem"
	one.Run(t, "mkdir admin && cp reprosign/config.toml admin/")
	refuses(remote, "reprosign secure-boot add-key testing_secureboot")
	one.Run(t, doctorSays+`reprosign secure-boot add-key testing_secureboot
`+remote+` --certificate reprosign/certificates/testing_secureboot.crt
`+remote+` --certificate ca.pem
says 'which the EFI programs of suite testing require'`)

	one.Run(t, `age-keygen -o identity.txt
reprosign backup all.age --dir reprosign --recipient "$(age-keygen -y identity.txt)"`)
	one.Interrupt(t)
	harness.Expect(t, one.Run(t, `reprosign restore all.age --identity identity.txt --dir restored
rm -r reprosign/certificates
reprosign --config restored/config.toml secure-boot add-key boot_secureboot
! reprosign --config restored/config.toml doctor -o json`), "restored/certificates/boot_secureboot.crt", "the signer has certificate testing_secureboot.crt")
}
