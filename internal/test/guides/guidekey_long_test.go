//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// keyring is the home of gpg on each machine. Its keys have no passphrase, so that gpg asks nothing.
const keyring = `mkdir -m 700 /srv/gpg
printf 'batch\npinentry-mode loopback\npassphrase-file /dev/null\ndisable-dirmngr\n' >/srv/gpg/gpg.conf
`

// aptUpdate is apt update on a new client of ./apt that has only the certificate $1.
const aptUpdate = `update() {
	client=$(mktemp -d -p /srv) && mkdir $client/partial $client/none && cp $1 $client/key.asc
	echo "deb [signed-by=$client/key.asc] file:/home/apt stable main" >$client/sources.list
	apt-get -o Dir::Etc::sourcelist=$client/sources.list -o Dir::Etc::sourceparts=$client/none -o Dir::State::lists=$client \
		-o Dir::Cache=$client -o APT::Sandbox::User=root -o APT::Update::Error-Mode=any update
}
`

// signerMetrics prints the lines of the signer's metrics about the counts of keys.
const signerMetrics = `curl -fsS http://$(sed -n "s/^listen = '\(.*\)'/\1/p" reprosign/signer.toml)/metrics | grep -E '^reprosign_hsm_(recorded_)?signatures'`

// servedCertificate prints the certificate that the dashboard has for the file $1.
const servedCertificate = `served() {
	curl -fsS http://127.0.0.1:8080/certificates/$(gpg --with-colons --show-keys $1 | awk -F: '/^fpr/ {last=$10} END {print last}').asc
}
`

// decryptShares lets holders decrypt their shares of the sealed file $1.
const decryptShares = `shares() {
	file=$1 && shift
	for holder; do reprosign share decrypt $file --identity $holder.key --out $holder.share; done
}
`

// followTheHolders follows the page on sealed files, which leaves four holders with their keys.
func followTheHolders(t *testing.T, g *harness.Guide) {
	t.Helper()
	admin := g.Machines["admin"]
	admin.Run(t, `for holder in second third fourth; do ssh-keygen -q -t ed25519 -N '' -f $holder.key && mv $holder.key.pub $holder.pub; done`)
	_, printed := g.Follow(t, "operate/sealed-secrets.md", func(*harness.Machine, string) {})
	harness.Expect(t, printed, "the share of first is right", "for 2 of first, second, fourth", "does not name third")
	harness.Expect(t, admin.Run(t, "cat example.txt"), "an example\n")
}

func TestLongASigningKeyLivesAsThePageSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one")
	one := g.Machines["one"]
	one.Env = []string{"GNUPGHOME=/srv/gpg", "REPROSIGN_CONFIG=/home/reprosign/config.toml", "KEYSERVER=http://127.0.0.1:11371"}
	one.Run(t, keyring+`cp -a /srv/gpg /srv/keyserver
reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm software --repository apt --dir ./reprosign
cp reprosign/certificates/stable.apt.asc archive.asc`)
	one.Start(t, "reprosign run ./reprosign")
	one.Start(t, "env GNUPGHOME=/srv/keyserver python3 -B "+testkit.Path("internal/test/guides/testdata/keyserver.py"))
	one.In(t, "/home/reprosign", "release 1.1\npublish 1.1")
	follow := func(section string) string {
		t.Helper()
		_, printed := g.Follow(t, "operate/signing-key.md#"+section, func(_ *harness.Machine, text string) {
			if strings.Contains(text, "--remove-certificate") {
				one.Run(t, harness.Block(t, "operate/trust-files.md#keyring-packages", "one"))
			}
		})
		return printed
	}
	harness.Expect(t, follow("key-servers"), "Example <packages@example.org>")

	harness.Expect(t, follow("extend-an-expiring-or-expired-key"), "does not expire")
	one.Run(t, aptUpdate+"update reprosign/certificates/stable.apt.asc")

	harness.Expect(t, follow("rotate"), "revokes key next if it is stolen or lost")
	one.Run(t, aptUpdate+"update trust/stable.apt.asc\nif update archive.asc; then exit 1; fi")

	follow("revoke")
	harness.Expect(t, one.Run(t, "cat signed.txt"), "  reprosign-sample_1.1_all.deb\n")
	harness.Expect(t, follow("key-servers"), "[revoked: ")
}

func TestLongAnOfflinePrimaryKeyLivesAsThePageSays(t *testing.T) {
	g := harness.NewGuide(t, "one", "offline", "admin")
	for _, m := range g.Machines {
		m.Env = []string{"GNUPGHOME=/srv/gpg"}
		m.Run(t, keyring)
		t.Cleanup(func() { m.Run(t, "gpgconf --kill all") })
	}
	python := testkit.Path("examples/python/verify.py")
	one := g.Machines["one"]
	one.Env = append(one.Env, "VERIFY="+python)
	g.Machines["admin"].Run(t, "gpg --quick-generate-key alpha@example.org ed25519\ngpg --armor --export >admins.asc")
	followTheHolders(t, g)
	before := func(_ *harness.Machine, text string) {
		switch {
		case strings.Contains(text, "unseal primary.sealed"):
			g.Machines["offline"].Run(t, `test -z "$(gpg --list-secret-keys)"`)
			g.Machines["admin"].Run(t, decryptShares+"shares primary.sealed first second third")
		case strings.Contains(text, "unseal revocation.sealed"):
			g.Machines["admin"].Run(t, decryptShares+"shares revocation.sealed first second")
		case strings.Contains(text, "signer add-key"): // the index is from before the extension
			one.Run(t, aptUpdate+`update reprosign/certificates/stable.apt.asc
sqv --keyring reprosign/certificates/stable.apt.asc apt/dists/stable/Release.gpg apt/dists/stable/Release`)
		case strings.Contains(text, "--remove-certificate"):
			one.Run(t, aptUpdate+servedCertificate+`update archive.asc
update rotation/new.asc
gpg --import rotation/old.asc rotation/new.asc
test $(gpg --status-fd 1 --verify rotation/announcement.asc | grep -c GOODSIG) = 2
test $(gpg --with-colons --check-sigs | grep -c '^sig:!') = 6
# The coordinator has the extension, and no certification by another key.
test $(served archive.asc | gpg --list-packets | grep -c 'sigclass 0x1[03]') = 2
reprosign verify apt/dists/stable/InRelease apt/dists/stable/*.evidence.json --trust trust/trust.json
python3 -B "$VERIFY" --trust trust/trust.json apt/dists/stable/*.evidence.json apt/dists/stable/Release`)
		}
	}
	printed := followSections(t, g, before,
		"operate/offline-key.md#create",
		"operate/offline-key.md#seal-the-primary-key",
		"operate/offline-key.md#attest",
		"operate/offline-key.md#extend",
		"operate/signing-key.md#1-create-the-new-key",
		"operate/offline-key.md#rotate",
		"operate/signing-key.md#2-add-the-new-key-to-the-policy")
	// This repository has no keyring package.
	removal := strings.Replace(harness.Block(t, "operate/signing-key.md#4-remove-the-old-key", "one"), " --yes", " --yes --without-keyring", 1)
	before(one, removal)
	printed += one.Run(t, removal)
	one.Run(t, aptUpdate+"update rotation/new.asc\nif update archive.asc; then exit 1; fi")
	printed += followSections(t, g, before, "operate/offline-key.md#revoke")
	printed += one.Run(t, "reprosign-signer key revoke reprosign/certificates/next.asc --reason compromised --out next-revoked.asc")
	harness.Expect(t, printed, "majority: 1 of 1 administrators have attested", "revokes key next if it is stolen or lost", "signed 0 files and 2 index files")
	harness.Expect(t, one.Run(t, "cat signed.txt"), "  stable  ", "  index apt\n")
	harness.Expect(t, one.Run(t, "reprosign-signer key revoke reprosign/certificates/stable.asc --list"), "  reprosign-sample_1.0_all.deb\n")

	// Certificate and revocation; test and announcement; and certificate, two
	// revocations, certification and announcement.
	harness.Expect(t, one.Run(t, signerMetrics),
		`recorded_signatures{key="stable"} 2`, `recorded_signatures{key="stable.apt"} 2`, `recorded_signatures{key="next"} 5`,
		`key="stable"} 3`, `key="stable.apt"} 6`, `key="next"} 9`)

	// A stored revocation needs no HSM, and the signer starts with a revoked certificate.
	one.Interrupt(t)
	one.Run(t, "reprosign-signer key revoke reprosign/certificates/stable.asc --revocation reprosign/private/revocations/stable.asc --out unused.asc")
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
}
