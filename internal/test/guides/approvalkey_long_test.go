//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// doctorSays waits for a finding: the signer reads its files, and examines them, every few seconds.
const doctorSays = `says() { timeout 60 sh -c 'until reprosign doctor | grep -F "$1"; do :; done' - "$1"; }
`

// signTag has the release team approve the tag $1, and has it signed.
const signTag = `tag() (
	cd hello
	reprosign approve --tag $1 --commit HEAD --suite releases --reason release --key ../carol.pem --out ../$1.json
	reprosign approve ../$1.json --commit HEAD --key ../dave.pem
	reprosign sign ../$1.json
)
`

func TestLongAKeyForApprovalsLivesAsThePageSays(t *testing.T) {
	g := harness.NewGuide(t, "approvals")
	one := g.Machines["approvals"]
	one.Run(t, `reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm software --snapshots none --dir ./reprosign`)
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	one.Run(t, `reprosign suite add releases --git
git config --global user.name Carol
git config --global user.email carol@example.org
git init -q hello
git -C hello commit -q --allow-empty -m first`)
	harness.Expect(t, one.Run(t, `for name in carol dave; do reprosign keygen --role approver --name $name --out $name.pem >$name.pub; done
reprosign approvals enable --suite stable --files
reprosign approvals enable --suite releases --tags --tag-key-for hello --approver carol.pub --approver dave.pub`),
		`"Example (approved, not rebuilt) <packages@example.org>"`)

	_, printed := g.Follow(t, "guides/approve.md#extend-or-rotate-the-key", func(_ *harness.Machine, text string) {
		if strings.Contains(text, "--remove-certificate") { // the old key signs until it is revoked
			harness.Expect(t, one.Run(t, doctorSays+signTag+`tag v1
reprosign-signer key revoke reprosign/certificates/releases_approved.asc --reason compromised --out revoked.asc
cp revoked.asc reprosign/certificates/releases_approved.asc
says 'among the tag keys of suite releases lacks its revocation'
tag v2`), "approved tag v1 of hello", "made 1 signature by approval")
		}
	})
	harness.Expect(t, printed,
		"reprosign policy edit --suite releases --tag-key reprosign/certificates/releases_approved.asc",
		"suite releases will release hello from no tag that")
	harness.Expect(t, one.Run(t, "ls trust/approved/*.pgp trust/approved/retired/*.pgp\ncat trust/approved/keys/*"),
		"approved/stable.pgp", "approved/releases.pgp", "approved/retired/releases.pgp", "revoked at")
	one.Run(t, keyring+`export GNUPGHOME=/srv/gpg
gpg --no-autostart --import trust/releases.pgp
if git -C hello verify-tag v2; then exit 1; fi
gpg --no-autostart --import trust/approved/releases.pgp
git -C hello verify-tag v2
if git -C hello verify-tag v1; then exit 1; fi`)
}
