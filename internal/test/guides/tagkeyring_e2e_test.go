//go:build e2e

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// keyringCommands are the steps of a vendor. submit has only what CI has: the secret from the day of the installation.
const keyringCommands = `admin='--key reprosign/private/admin/example.pem --yes'
fingerprint() { gpg --with-colons --show-keys "$1" | awk -F: '/^fpr/ {print $10; exit}'; }
tag() { git -C widget add -A && git -C widget commit -q --allow-empty -m "$1" && git -C widget tag --force "$1"; }
submit() { reprosign --config ci/config.toml submit --suite tags --no-environment "$@"; }
refused() { if submit "$@"; then exit 1; fi; }
follow_advice() {
	git -C widget log -- keyring >/dev/null
	reprosign trust export --dir trust
	rm -r widget/keyring
	cp -r trust/keyring widget
}
`

const (
	outdatedKeyring = "does not bring the change to your users"
	versionIsFree   = "the version is still free"
)

// keyringVendor has an installation, and a project with the exported keyring/.
type keyringVendor struct{ machine *harness.Machine }

func (v keyringVendor) run(t *testing.T, script string) string {
	t.Helper()
	return v.machine.Run(t, keyringCommands+script)
}

func (v keyringVendor) fingerprint(t *testing.T, file string) string {
	t.Helper()
	return strings.TrimSpace(v.run(t, "fingerprint "+file+" 2>/dev/null"))
}

// wantOnce runs a script, which must print text exactly once.
func (v keyringVendor) wantOnce(t *testing.T, script, text string) {
	t.Helper()
	if printed := v.run(t, script); strings.Count(printed, text) != 1 {
		t.Errorf("%s\ndoes not print %q exactly once:\n%s", script, text, printed)
	}
}

// wantFreshKeyringToPass follows the advice of a refusal or a warning, and submits the result.
func (v keyringVendor) wantFreshKeyringToPass(t *testing.T, tag string) {
	t.Helper()
	if printed := v.run(t, "follow_advice\ntag "+tag+"\nsubmit widget@"+tag); strings.Contains(printed, outdatedKeyring) {
		t.Errorf("a fresh keyring/ is called outdated:\n%s", printed)
	}
}

func newKeyringVendor(t *testing.T) keyringVendor {
	t.Helper()
	one := harness.NewGuide(t, "one").Machines["one"]
	one.Env = []string{"GNUPGHOME=/srv/gpg"}
	one.Run(t, `mkdir -m 700 /srv/gpg
echo disable-dirmngr >/srv/gpg/gpg.conf
gpg --batch --passphrase '' --quick-generate-key other@example.org ed25519 sign never
gpg --export other@example.org >other.pgp
gpg --export --armor other@example.org >other.asc
git config --global user.name Maintainer
git config --global user.email maintainer@example.org
git init -q -b main widget
echo 'name: widget' >widget/.reprosign.yaml
reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 --dir ./reprosign`)
	one.Env = append(one.Env, "REPROSIGN_CONFIG=/home/reprosign/config.toml")
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	v := keyringVendor{one}
	v.run(t, `mkdir ci
reprosign ci-secret | base64 -d | tar -xz -C ci
reprosign suite add tags --git --key-type rsa4096 $admin
reprosign signer add-key tags.apt --user-id Example --lifetime 2y
reprosign index add --repository apt --suite tags $admin
reprosign index add --repository rpm --suite tags $admin
reprosign trust export --dir trust --url tags.apt=https://example.org/packages --url tags.rpm=https://example.org/packages
cp -r trust/keyring widget`)
	return v
}

func TestE2EANewTagGivesCustomersOnlyTheInstallationsKeys(t *testing.T) {
	t.Parallel()
	v := newKeyringVendor(t)
	v.run(t, "tag v1\nsubmit widget@v1")
	v.refusesForeignKey(t)
	v.printsOwnKey(t)
	v.refusesKeyWithoutExtension(t)
	v.warnsOfNewPackageKey(t)
	v.refusesRevokedKey(t)
	v.warnsOfMissingKeyringRPM(t)
	v.releasesUnrelatedDirectory(t)
}

// keyringReleases defines release, which publishes a tag with both keyring packages, and stays, which
// expects a refusal to remove a key.
const keyringReleases = `cat >widget/.reprosign.yaml <<END
name: widget
command: sh keyring/build out && sh keyring/build --rpm out
outputs: [out/*]
END
release() {
	tag v$1
	submit widget@v$1 --wait --out dist/$1
	reprosign publish repo --suite tags dist/$1/*.deb dist/$1/*.rpm
}
edit() { rm -f next.json && reprosign policy edit --out next.json $admin "$@"; }
stays() { if edit "$@" 2>refusal; then exit 1; fi; grep 'is still needed' refusal; test ! -e next.json; }
keys=reprosign/certificates
`

func TestE2EAnOldKeyStaysUntilAListedKeyringPackageHasTheNewKey(t *testing.T) {
	t.Parallel()
	v := newKeyringVendor(t)
	run := func(script string) string { return v.run(t, keyringReleases+script) }
	run(`release 1
reprosign signer add-key next --user-id Next
reprosign signer add-key next-rpm --user-id Next
stays --add-certificate $keys/next.asc --beside $keys/tags.apt.asc --remove-certificate $keys/tags.apt.asc
edit --add-certificate $keys/next.asc --beside $keys/tags.apt.asc
edit --add-certificate $keys/next-rpm.asc --beside $keys/tags.asc
stays --remove-certificate $keys/tags.apt.asc
stays --remove-certificate $keys/tags.asc
edit --remove-certificate $keys/tags.apt.asc --dry-run --without-keyring`)

	// The admin signs while the new keyring package is listed, but a rollback precedes the submission.
	refusal := run(`follow_advice
release 2
edit --remove-certificate $keys/tags.asc --dry-run
edit --remove-certificate $keys/tags.apt.asc --policy reprosign/policy.json --nats-url=
reprosign rollback widget --dir repo --reason broken
if reprosign submit --policy next.json; then exit 1; fi`)
	harness.Expect(t, refusal, "is still needed")

	run(`reprosign-signer key revoke $keys/tags.asc --reason compromised --out revoked.asc
edit --remove-certificate revoked.asc --dry-run
release 3
edit --remove-certificate $keys/tags.apt.asc`)
}

func (v keyringVendor) refusesForeignKey(t *testing.T) {
	t.Helper()
	refusal := "keyring/tags.apt.pgp has the key " + v.fingerprint(t, "other.pgp")
	v.run(t, "cat other.pgp >>widget/keyring/tags.apt.pgp\ntag v2\necho built >widget-2.txt")
	for _, args := range []string{"widget", "git+file://$PWD/widget@v2", "widget@v2 --claim widget-2.txt", "widget@v2 --again"} {
		harness.Expect(t, v.run(t, "refused "+args), refusal, versionIsFree)
	}
	for _, marker := range []string{"trust.json", "build"} {
		harness.Expect(t, v.run(t, "rm widget/keyring/"+marker+"\ntag v2\nrefused widget@v2\ncp trust/keyring/"+marker+" widget/keyring"), refusal)
	}
	v.wantFreshKeyringToPass(t, "v2")
}

func (v keyringVendor) printsOwnKey(t *testing.T) {
	t.Helper()
	other := v.fingerprint(t, "other.asc")
	harness.Expect(t, v.run(t, "tee -a widget/keyring/RPM-GPG-KEY-* <other.asc\ntag v2.1\nrefused widget@v2.1"), "RPM-GPG-KEY-", "has the key "+other)
	v.run(t, "cp other.asc trust/rpm-keys.asc\nfollow_advice\ntag v2.1")
	v.wantOnce(t, "submit widget@v2.1", other)
}

// refusesKeyWithoutExtension follows doctor's advice for a key with the lifetime of earlier versions.
func (v keyringVendor) refusesKeyWithoutExtension(t *testing.T) {
	t.Helper()
	const extend = "reprosign-signer key extend tags.apt.asc --until never"
	awaitOutput(t, v.machine, "reprosign doctor || true", "`"+extend+"`")
	v.run(t, "cd reprosign/certificates\n"+extend+"\n"+extend)
	awaitOutput(t, v.machine, "reprosign doctor --output json || true", "tags.apt.asc of suite tags does not expire")
	harness.Expect(t, v.run(t, "tag v3\nrefused widget@v3"), "extension of key "+v.fingerprint(t, "trust/tags.apt.pgp"), versionIsFree)
	v.run(t, "submit widget@v2.1 --again")
	v.wantFreshKeyringToPass(t, "v4")
	if printed := v.run(t, "gpg --show-keys widget/keyring/tags.apt.pgp"); strings.Contains(printed, "expires") {
		t.Errorf("the key for customers still expires:\n%s", printed)
	}
}

func (v keyringVendor) warnsOfNewPackageKey(t *testing.T) {
	t.Helper()
	v.run(t, `reprosign signer add-key next --user-id Next --key-type rsa4096
reprosign policy edit --add-certificate reprosign/certificates/next.asc --beside reprosign/certificates/tags.asc $admin`)
	v.wantOnce(t, "tag v5\nsubmit widget@v5", "the keys for index rpm have changed")
	v.wantFreshKeyringToPass(t, "v6")
}

func (v keyringVendor) refusesRevokedKey(t *testing.T) {
	t.Helper()
	v.run(t, `reprosign-signer key revoke reprosign/certificates/tags.apt.asc --reason compromised --out revoked.asc
cp revoked.asc reprosign/certificates/tags.apt.asc`)
	// This export can learn of the revocation only from the coordinator.
	awaitOutput(t, v.machine, `reprosign --config ci/config.toml trust export --dashboard '' --certificate trust/tags.apt.pgp --dir seen
gpg --with-colons --show-keys seen/tags.apt.pgp`, "pub:r:")
	harness.Expect(t, v.run(t, "tag v7\nrefused widget@v7"), "the revoked key "+v.fingerprint(t, "revoked.asc")+" without its revocation")

	// These tags have the key without its revocation too.
	v.run(t, "submit widget@v6\nreprosign submit widget@v1 --suite tags --no-environment --wait\nsubmit widget@v1 --again")
	v.wantFreshKeyringToPass(t, "v7")
}

func (v keyringVendor) warnsOfMissingKeyringRPM(t *testing.T) {
	t.Helper()
	const warning = "has no step for the keyring rpm"
	v.wantOnce(t, "tag v7.1\nsubmit widget@v7.1", warning)
	// An export that writes a new keyring/ prints the entries for the build file, with an indentation.
	printed := v.run(t, `rm -r trust/keyring
reprosign trust export --dir trust 2>&1 | sed -n 's/^  //p' >>widget/.reprosign.yaml
tag v7.2
submit widget@v7.2 --wait --out dist`)
	if strings.Contains(printed, warning) {
		t.Errorf("the warning stays after the export's entries were added:\n%s", printed)
	}
	harness.Expect(t, v.run(t, "ls dist"), "log.example.org-keyring-7.2-1.noarch.rpm")
}

func (v keyringVendor) releasesUnrelatedDirectory(t *testing.T) {
	t.Helper()
	v.run(t, `rm -r widget/keyring
mkdir widget/keyring
cp other.pgp widget/keyring
echo make >widget/keyring/build
echo {} >widget/keyring/trust.json
tag v8
submit widget@v8`)
}
