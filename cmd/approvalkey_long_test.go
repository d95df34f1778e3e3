//go:build long

package cmd_test

import (
	"strings"
	"testing"
)

// doctorSays waits for a finding: the signer reads its files, and examines them, every few seconds.
const doctorSays = `says() { timeout 60 sh -c 'until reprosign doctor | grep -F "$1"; do :; done' - "$1"; }
`

func TestLongAKeyForApprovalsLivesAsThePageSays(t *testing.T) {
	g := newGuide(t, "one")
	one := g.machines["one"]
	one.run(t, `reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm software --snapshots none --dir ./reprosign
cp reprosign/private/admin/example.pem alice.pem`)
	one.env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	one.start(t, "reprosign run ./reprosign")
	one.ready(t)
	one.run(t, "reprosign suite add releases --git")

	_, printed := g.follow(t, "operate/approvals.md", func(_ *machine, text string) {
		if strings.Contains(text, "--remove-certificate") {
			one.run(t, doctorSays+`says 'among the tag keys of suite releases lacks its revocation'`)
		}
	})
	expect(t, printed,
		`"Example (approved, not rebuilt) <packages@example.org>"`,
		"reprosign policy edit --suite releases --tag-key reprosign/certificates/releases_approved.asc",
		"suite releases will release hello from no tag that")
	expect(t, one.run(t, "ls trust/approved/*.pgp trust/approved/retired/*.pgp\ncat trust/approved/keys/*"),
		"approved/stable.pgp", "approved/releases.pgp", "approved/retired/releases.pgp", "revoked at")
}
