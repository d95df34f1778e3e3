//go:build long

package guides_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/pkcs11/pkcs11test"
)

const signerKeys = "for who in first second third signer1 signer2; do age-keygen -o $who.key; age-keygen -y $who.key >$who.pub; done"

// noSettings is for commands that must not read a publisher's settings.
const noSettings = "unset REPROSIGN_CONFIG\n"

// awaitExport waits until trust export on a machine has a text in the file of some key.
func awaitExport(t *testing.T, m *harness.Machine, text string) {
	t.Helper()
	awaitSuccess(t, m, "reprosign trust export --dir trust\ngrep -r --include='*.txt' '"+text+"' trust")
}

func TestLongTwoSignersJoinAndEachSignsAlone(t *testing.T) {
	g := harness.NewGuide(t, "one", "two", "three", "hsm")
	one, first, second := g.Machines["one"], g.Machines["two"], g.Machines["three"]
	const dir = "/srv/reprosign"
	one.Run(t, signerKeys)
	first.Env = []string{"FINGERPRINT=" + harness.StartHSM(t, g.Machines["hsm"], "192.0.2.4")}
	g.Follow(t, "operate/signers.md#let-signers-join", func(_ *harness.Machine, text string) {
		if strings.Contains(text, "policy edit") {
			harness.Expect(t, one.In(t, dir, `refused reprosign submit $D/sample/*.dsc --suite stable
refused reprosign policy edit --add signer2.txt --key $D/private/admin/example.pem`), "no signer yet", "request of the first signer")
		}
	})
	awaitExport(t, one, "index apt of stable")
	first.In(t, dir, noSettings+"for who in first third; do reprosign share decrypt $D/private/hsm/secrets.sealed --identity $who.key --out $who.share; done")
	g.Follow(t, "operate/signers.md#pass-on-a-change", func(*harness.Machine, string) {})

	const (
		invite = "reprosign invite signer --to signer2.pub --dir $D >signer2.age\n"
		join   = "reprosign join signer2.age --role signer --identity signer2.key --dir $D\n"
		look   = "reprosign log monitor --once --state monitor --trust $D/policy.json --patience-hsm 1ns " +
			"--hsm-count http://192.0.2.2:9465,http://192.0.2.3:9465 http://127.0.0.1:8080\n"
	)
	one.In(t, dir, noSettings+look)
	first.Run(t, "reprosign hsm setup --new-signer-passphrase --share first.share --share third.share --signer-config "+dir+"/signer.toml")
	harness.Expect(t, second.In(t, dir, noSettings+"refused "+join), "may be outdated")
	until := strings.TrimSpace(first.Run(t, "date -d '+5 years' +%F"))
	first.In(t, dir, noSettings+"reprosign-signer key extend $D/certificates/stable_approved.asc --until "+until+"\n"+invite)
	second.In(t, dir, noSettings+join+"reprosign hsm check --signer-config $D/signer.toml")
	awaitExport(t, one, until)

	one.In(t, dir, `reprosign join $D/invitation.json --name alpha --dir $D
reprosign policy edit --add $D/request.txt --key $D/private/admin/example.pem
printf '[sources]\nfile_roots = ["%s"]\n' $D/sample >>$D/rebuilder.toml`)
	one.Start(t, "reprosign run "+dir+" rebuilder")
	for n, away := range []*harness.Machine{first, second} {
		away.Interrupt(t)
		one.In(t, dir, fmt.Sprintf(`release 1.%d
publish 1.%[1]d
echo %[1]d >image%[1]d
reprosign approve image%[1]d --suite stable --reason test --key $D/private/admin/example.pem --out approval%[1]d.json
reprosign sign approval%[1]d.json image%[1]d`, n+1))
		away.Start(t, "reprosign run "+dir)
		away.Ready(t)
	}
	one.In(t, dir, noSettings+look+look+"test ! -e $D/private/signer -a ! -e $D/private/hsm")

	first.Interrupt(t)
	harness.Expect(t, second.Run(t, "reprosign hsm setup --share first.share --share third.share --signer-config "+dir+"/signer.toml"), "backed up")
}

func TestLongSignersJoinWithEveryKindOfDevice(t *testing.T) {
	g := harness.NewGuide(t, "one")
	one := g.Machines["one"]
	token := pkcs11test.New(t, "signing")
	testkit.Check(t, os.Symlink(pkcs11test.Program(t), filepath.Join(g.Dir, "bin", "reprosign-pkcs11")))
	one.Env = []string{"GNUPGHOME=/srv/gpg", "SOFTHSM2_CONF=" + token.Config}
	one.Run(t, keyring)
	t.Cleanup(func() { one.Run(t, "gpgconf --kill all") })
	one.Run(t, signerKeys+`
umask 077
echo `+pkcs11test.PIN+` >pin
gpg --quick-generate-key old@example.org ed25519
gpg --export old@example.org >old.pgp
gpg --export-secret-keys old@example.org >old.key
reprosign init --name log.example.org --hsm none --repository pacman --dir /srv/reprosign`)
	one.Start(t, "reprosign run /srv/reprosign")
	for n, flags := range []string{
		"--hsm software --user-id Example --import-key old.key",
		"--hsm gpg-agent --certificate old.pgp",
		"--hsm 'pkcs11:token=signing?module-path=" + token.Module + "' --hsm-pin pin --user-id Example",
	} {
		harness.Expect(t, one.In(t, "/srv/reprosign", fmt.Sprintf(`first() { reprosign join $D/invitations/signer.json --role signer --name a --dir a%[1]d %[2]s "$@"; }
first --dry-run
test ! -e a%[1]d
first
first
refused first --user-id Other
reprosign invite signer --to signer2.pub --dir a%[1]d >signer2.age
reprosign join signer2.age --role signer --name b --identity signer2.key --dir b%[1]d
diff -r a%[1]d/certificates b%[1]d/certificates
test %[1]d = 0 || reprosign-signer check --config b%[1]d/signer.toml 2>&1 | grep 'stable.asc.*ask the admins to add it' # so the device has the key
reprosign policy edit --add b%[1]d/signer-request.txt --add a%[1]d/signer-request.txt --dry-run`, n, flags)), "for index pacman", "as the first signer")
	}
	harness.Expect(t, one.In(t, "/srv/reprosign", `reprosign policy edit --add a0/signer-request.txt --key $D/private/admin/example.pem
refused reprosign policy edit --replace-key a2/signer-request.txt --dry-run
refused reprosign policy edit --remove-signer a --dry-run
refused reprosign init --name other --hsm none --user-id Example --dir other
test ! -e other`), "other signing keys", "its last signer", "takes no flags for a device")
}

func TestLongTheSignerMovesAndLeavesNoSecretBehind(t *testing.T) {
	g := harness.NewGuide(t, "one", "two")
	old, next := g.Machines["one"], g.Machines["two"]
	const dir = "/srv/reprosign"
	old.Run(t, signerKeys+"\nreprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 --dir "+dir)
	old.Start(t, "reprosign run "+dir)
	old.In(t, dir, "cat $D/private/signer/passphrase $D/private/hsm/*admin $D/private/hsm-backup/passphrase >passphrases")
	_, printed := g.Follow(t, "operate/signers.md#move-the-signer", func(_ *harness.Machine, text string) {
		for step, why := range map[string]string{"--move": "have not been handed over", "policy edit": "has not replaced signer"} {
			if strings.Contains(text, step) {
				harness.Expect(t, old.In(t, dir, "refused reprosign signer remove"), why)
			}
		}
	})
	harness.Expect(t, printed, "signed, verified", "The signer is removed")
	harness.Expect(t, next.Run(t, `reprosign join signer1.age --role signer --identity signer1.key --dir /srv/reprosign
reprosign signer add-key testing --user-id Testing --signer-config /srv/reprosign/signer.toml
test -e /srv/reprosign/private/revocations/stable.asc`), "backed up")
	old.Interrupt(t)
	old.Start(t, "reprosign run "+dir)
	old.In(t, dir, `refused grep -rlFf passphrases $D
test ! -e $D/state/softhsm
release 1.1`)
	awaitSuccess(t, old, "reprosign doctor "+dir) // the coordinator keeps its findings for a moment
	harness.Expect(t, old.In(t, dir, `reprosign init --dir $D
reprosign signer remove`), "has no signer")
}

func TestLongTheSignerMovesBetweenHostsWithSystemd(t *testing.T) {
	g := harness.NewHosts(t, "one", "two")
	old, next := g.Machines["one"], g.Machines["two"]
	old.Run(t, signerKeys+`
reprosign init --name log.example.org --user-id Example --hsm software --address one.example.org
reprosign invite signer --move --to signer1.pub >signer1.age`)
	next.Run(t, `reprosign join signer1.age --role signer --name signer1 --identity signer1.key
cp /etc/reprosign/signer-request.txt .`)
	harness.Expect(t, old.Run(t, `reprosign policy edit --add signer-request.txt --remove-signer signer --key /etc/reprosign/private/admin/example.pem
reprosign signer remove
reprosign init
if systemctl is-enabled reprosign-signer || systemctl is-active reprosign-signer reprosign-softhsm; then exit 1; fi
test -z "$(find /etc/reprosign /var/lib -name passphrase -o -name keys.json)"
reprosign submit /var/lib/reprosign-sample/*.dsc --suite stable --wait --timeout 3m`), "signed, verified")
}
