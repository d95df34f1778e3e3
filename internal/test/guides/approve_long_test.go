//go:build long

package guides_test

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/harness"
)

const (
	secondAdmin = "gamma/private/admin/gamma.pem"
	twoAdmins   = "--key " + firstAdmin + " --key " + secondAdmin
)

// beforeTheGuide makes what the guide for approvals takes for granted: the admins example, gamma and
// delta, of whom two must agree, two files, and the checkout hello.
const beforeTheGuide = `for name in gamma delta; do
	mkdir -p $name/private/admin
	reprosign keygen --role admin --name $name --out $name/private/admin/$name.pem >$name.pub
done
cat >editor <<'END'
#!/bin/sh
sed -i -e "/^admins:/,/threshold:/ { s/threshold: 1/threshold: 2/; s|^\( *- \).*|&\n\1$(cat gamma.pub)\n\1$(cat delta.pub)|; }" "$1"
END
chmod +x editor
VISUAL=./editor reprosign policy edit --key ` + firstAdmin + ` --key ` + secondAdmin + `
head -c 3000000 /dev/urandom >image.iso
echo fixed | gzip >hello-1.1.1.tar.gz
mkdir -m 700 .gnupg /srv/www
printf 'disable-dirmngr\nno-autostart\n' >.gnupg/gpg.conf
git config --global user.name Maintainer
git config --global user.email maintainer@example.org
git config --global url./srv/.insteadOf https://example.org/
git init -q --bare /srv/hello.git
git init -q hello
cd hello
git remote add origin https://example.org/hello.git
echo '# hello' >README.md
git add .
git commit -q -m 'Greet the world'`

func TestLongFilesAndTagsAreSignedByApprovalAsTheGuideSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one")
	one := g.Machines["one"]
	one.Run(t, "reprosign init --snapshots none --name log.example.org --user-id 'Example <packages@example.org>' --hsm software --dir ./reprosign")
	one.Env, one.Mounts = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}, withoutArchives
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	one.Run(t, beforeTheGuide)

	g.Others = []string{"admin", "approvals"} // The last subtest disables approvals, and another test rotates the key.
	_, printed := g.Follow(t, "guides/approve.md", func(*harness.Machine, string) {})
	harness.Expect(t, printed, "it needs 1 more signature from", "file image.iso: signed, verified; approved by 2 of 3, not rebuilt (example, gamma)",
		"| tag v1.2\n", `has the subject "Greet the world"`, "tag v1.2 of hello: signed, verified; approved by 2 of 2, not rebuilt (approver-1, approver-2)",
		"the tag is signed by", "the file hello-1.1.1.tar.gz is withdrawn")
	if good := strings.Count(printed, "gpg: Good signature"); good != 2 || strings.Contains(printed, "publisher chose") {
		t.Errorf("expected good signatures of the image and the tag, and a release that requires the tag:\n%s", printed)
	}
	one.Run(t, "cd /srv/www/hello-1.2 && sqv --keyring ~/reprosign/certificates/releases.asc hello-1.2.tar.gz.asc hello-1.2.tar.gz")

	t.Run("asking again gives the same bytes", func(t *testing.T) {
		said := one.Run(t, `mkdir again
cp image.iso again
reprosign sign a.json again/image.iso
cmp image.iso.asc again/image.iso.asc
reprosign approve image.iso --suite stable --reason again --key `+secondAdmin+` --key delta/private/admin/delta.pem --out again.json
reprosign sign again.json again/image.iso
cmp image.iso.asc again/image.iso.asc
git clone -q --bare --no-tags hello again/hello.git
cd again/hello.git
reprosign sign ~/t.json
reprosign sign ~/t.json
test $(git rev-parse v1.2) = $(git -C ~/hello rev-parse v1.2)`)
		harness.Expect(t, said, "these bytes were signed before")
	})
	t.Run("bad input is refused with its cause", func(t *testing.T) { refuseBadApprovals(t, one) })
	t.Run("a withdrawal can be lifted", func(t *testing.T) {
		const verify = "reprosign verify hello-1.1.1.tar.gz --accept-approved"
		harness.Expect(t, one.Run(t, "! "+verify), "was withdrawn by admin example: the fix is wrong")
		harness.Expect(t, one.Run(t, "! "+verify+" --dashboard http://127.0.0.1:8080"), "has withdrawn the approved content")
		one.Run(t, `reprosign withdraw lift hello-1.1.1.tar.gz.evidence.json --reason "a false alarm" `+twoAdmins+`
reprosign sign fix.json hello-1.1.1.tar.gz`)
		one.Run(t, verify)
	})
	t.Run("disabling stops what is approved already", func(t *testing.T) {
		one.Run(t, "echo late >late.iso\nreprosign approve late.iso --suite stable --reason late "+twoAdmins+" --out late.json")
		g.Machines["admin"] = one
		g.Follow(t, "guides/approve.md#disable", func(*harness.Machine, string) {})
		harness.Expect(t, one.Run(t, "! reprosign sign late.json late.iso"), "no rule for approvals of files")
	})
}

// refuseBadApprovals continues where the guide has ended.
func refuseBadApprovals(t *testing.T, one *harness.Machine) {
	t.Helper()
	const (
		file = "reprosign approve new.iso --suite stable --reason test --force --out bad.json"
		tag  = "reprosign approve --commit HEAD --suite releases --reason test --force --out ../bad.json --key ../approver-1.pem --key ../approver-2.pem"
		sign = "reprosign sign bad.json new.iso"
		// edit changes the payload of bad.json, and keeps its signatures.
		edit = `edit() { p=$(cut -d'"' -f4 bad.json); sed -i "s|$p|$(echo $p | base64 -d | sed "$1" | base64 -w0)|" bad.json; }; edit `
	)
	one.Run(t, `echo new >new.iso
echo old >old.iso
git clone -q --no-tags hello clone
git -C clone commit -q --allow-empty -m Later
reprosign approvals enable --suite releases --files `+twoAdmins)
	// Nothing is signed without a decision in the log.
	const signed = "reprosign log verify http://127.0.0.1:8080 -o json | grep '\"approved\":'; ls *.asc; git -C clone tag"
	before := one.Run(t, signed)
	for _, c := range []struct {
		name, prepare, command string
		status                 int
		cause                  string
	}{
		{"too few", file + " --key " + firstAdmin, sign, failure.Refused, "too few"},
		{"a repeated key", "", "reprosign approve bad.json new.iso --key " + firstAdmin, failure.Denied, "repeated"},
		{"a key of another team", "", "reprosign approve bad.json new.iso --key approver-1.pem", failure.Denied, "may not approve files"},
		{"a copy that differs", "", "reprosign approve bad.json old.iso --key " + secondAdmin, failure.Refused, "differs from the approved file"},
		{"a repeated signature", `sed -i 's/\[\(.*\)\]/[\1,\1]/' bad.json`, sign, failure.Refused, "example signed more than once"},
		{"another file", "", "reprosign sign a.json new.iso", failure.Refused, "differs from the approved file"},
		{"another suite", file + " " + twoAdmins + "\n" + edit + "s/stable/releases/", sign, failure.Refused, "made for another approval"},
		{
			"an end that has passed", file + " " + twoAdmins + ` --valid-for 1s -o json >result
until [ $(date +%s) -ge $(date +%s -d $(grep until result | cut -d'"' -f4)) ]; do :; done`, sign, failure.Refused, "ended",
		},
		{"a withdrawal", "", "reprosign sign fix.json hello-1.1.1.tar.gz", failure.Refused, "the fix is wrong"},
		{
			"a Git object", "git -C hello cat-file commit HEAD >object",
			strings.Replace(file, "new.iso", "object", 1) + " --key " + firstAdmin, failure.Refused, "Git would read it",
		},
		{"a tag name in the repository", "", "cd hello; " + tag + " --tag v1.2 --message other", failure.Refused, "with other content"},
		{"a tag name in the log", "cd clone; " + tag + " --tag v1.2 --source hello", "cd clone; reprosign sign ../bad.json", failure.Refused, "signed with other content"},
		{
			"a removed approver", "(cd clone; " + tag + ` --tag v1.3)
reprosign approvals enable --suite releases --tags --approver approver-1 --approver example --threshold 2 ` + twoAdmins,
			"cd clone; reprosign sign ../bad.json", failure.Refused, `"approver-2" may not approve`,
		},
		{
			"a release from a tag that is not approved", "git -C hello tag -a -m 1.4 v1.4",
			"reprosign submit hello@v1.4 --suite releases", failure.Denied, "reprosign approve --tag NAME",
		},
	} {
		one.Run(t, c.prepare)
		said, err := one.Command(c.command).CombinedOutput()
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != c.status || !strings.Contains(string(said), c.cause) {
			t.Errorf("%s: %v, expected status %d and %q:\n%s", c.name, err, c.status, c.cause, said)
		}
	}
	if after := one.Run(t, signed); after != before {
		t.Errorf("something was signed; before:\n%s\nafter:\n%s", before, after)
	}
}
