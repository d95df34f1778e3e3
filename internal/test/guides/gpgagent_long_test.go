//go:build long

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongAKeyOfGPGAgentSignsAsThePageSays(t *testing.T) {
	g := harness.NewGuide(t, "one")
	one := g.Machines["one"]
	one.Env = []string{"GNUPGHOME=/srv/gpg"}
	one.Run(t, keyring+"echo s2k-count 65536 >/srv/gpg/gpg-agent.conf")
	t.Cleanup(func() { one.Run(t, "gpgconf --kill all") })
	const again = "reprosign init --name log.example.org --hsm gpg-agent --dir ./reprosign "
	blocks := 0
	_, printed := g.Follow(t, "operate/other-devices.md#gpg-agent-and-cards", func(*harness.Machine, string) {
		blocks++
		switch blocks {
		case 2: // before init, which starts the agent and does not store a wrong PIN
			harness.Expect(t, one.Run(t, `(umask 077 && echo wrong >wrong)
gpgconf --kill gpg-agent
while test -e "$(gpgconf --list-dirs agent-socket)"; do :; done
! gpg --export | `+again+"--certificate /dev/stdin --hsm-pin wrong"), "refused the PIN")
			// also if the agent has the right one in its cache
			harness.Expect(t, one.Run(t, `gpg --passphrase-file pin --pinentry-mode loopback --sign </dev/null >/dev/null
! gpg --export | `+again+"--certificate /dev/stdin --hsm-pin wrong"), "refused the PIN")
		case 3: // the signer sends a wrong PIN once, and goes on when a person has corrected it
			one.Run(t, `export REPROSIGN_CONFIG=reprosign/config.toml
cp wrong reprosign/private/signer/passphrase
gpgconf --reload gpg-agent
reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable
timeout 120 sh -c 'until reprosign status reprosign-sample=1.0 2>&1 | grep "not signed yet: the signing device has refused"; do sleep 0.2; done'`)
			// The coordinator keeps its findings for a moment, so doctor can be behind status.
			const doctor = "reprosign doctor --config reprosign/config.toml"
			awaitOutput(t, one, doctor, "pin-withheld")
			awaitOutput(t, one, doctor, "1 wait for the signer")
			one.Run(t, `cp pin reprosign/private/signer/passphrase
rm reprosign/state/signer/pin-withheld`)
		}
	})
	harness.Expect(t, printed, "signed a test text", `Good signature from "packages@example.org"`)
	harness.Expect(t, one.Run(t, again), "Nothing to do")
	harness.Expect(t, one.Run(t, again+"--hsm-pin pin"), "Nothing to do")
	harness.Expect(t, one.Run(t, "! "+again+"--hsm-pin wrong"), "differs from the stored PIN")

	const admin = " --key reprosign/private/admin/example.pem"
	harness.Expect(t, one.Run(t, `gpg --quick-generate-key index@example.org ed25519 cert
gpg --quick-add-key "$(gpg --with-colons --list-keys index@example.org | awk -F: '/^fpr/ { print $10 }')" ed25519 sign
gpg --export index@example.org >index.pgp
reprosign index add apt --repository apt --certificate index.pgp`+admin+`
reprosign publish apt dist/*.deb
gpg --verify apt/dists/*/InRelease
reprosign signer add-key testing --user-id Example --lifetime 2y
reprosign suite add testing`+admin+`
rm reprosign/certificates/testing.asc
reprosign signer add-key testing --user-id Example
reprosign-signer key extend reprosign/certificates/testing.asc --until "$(date -d '5 years' +%F)"
reprosign secure-boot enable --suite testing
reprosign secure-boot add-key testing_secureboot
reprosign-signer check --config reprosign/signer.toml`), `Good signature from "index@example.org"`, "in the device, for Secure Boot", "the new key testing is not on a card")

	harness.Expect(t, one.Run(t, `rm reprosign/certificates/stable.asc
if reprosign signer add-key stable --user-id Example; then exit 1; fi
reprosign signer add-key stable --certificate packages.pgp`), "the configuration names this file for another key")

	harness.Expect(t, one.Run(t, `mkdir -m 700 /srv/other
export GNUPGHOME=/srv/other
gpg --batch --disable-dirmngr --passphrase '' --quick-generate-key other@example.org ed25519
gpg --export >other.pgp
gpgconf --kill all
! reprosign signer add-key other --certificate other.pgp`), "gpg-agent does not have this key")
}
