//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// withoutArchives lets submit do without a build environment, which this machine cannot download.
const withoutArchives = `reprosign() { if [ "$1" = submit ]; then set -- "$@" --no-environment; fi; command reprosign "$@"; }`

const submitTheSample = "reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable "

// startOneMachine starts the installation that the page about stolen keys takes for granted.
func startOneMachine(t *testing.T) doctorFixture {
	t.Helper()
	p := doctorFixture{harness.NewGuide(t, "solo").Machines["solo"]}
	p.Mounts = withoutArchives
	p.Run(t, `reprosign init --snapshots none --name log.example.org --user-id Example --hsm software --repository apt --rule report --dir ./reprosign
cp reprosign/private/admin/example.pem alice.pem`)
	p.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml", "SINCE=0"}
	p.Start(t, "reprosign run ./reprosign")
	p.Ready(t)
	return p
}

func (p doctorFixture) newestRelease(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(p.Run(t, "reprosign list -o ids | sed -n 1p"))
}

func TestLongTheOnlyRebuilderIsReplacedAfterATheftAsDoctorAndThePageSay(t *testing.T) {
	t.Parallel()
	const section = "operate/stolen-key.md#the-only-rebuilder"
	p := startOneMachine(t)
	p.Run(t, submitTheSample+"--wait --out dist")
	p.awaitOutput(t, "reprosign policy edit --stolen rebuilder:example --since 0 --key alice.pem", "no rebuilder left", section)

	_, followed := p.Guide.Follow(t, section, func(_ *harness.Machine, text string) {
		switch {
		case strings.Contains(text, "--again"):
			p.awaitOutput(t, "reprosign doctor", "needed a key that is declared stolen", "repeat its `reprosign submit` command with --again")
		case strings.Contains(text, "--replace-key"):
			p.Run(t, "cp -r reprosign/private/rebuilder stolen-keys")
		}
	})
	harness.Expect(t, followed, "If the rebuilder example is still installed, move the new keys there")
	p.BackUp(t, "reprosign")
	p.awaitOutput(t, "reprosign doctor", "status 0", "!stolen")

	// The file leads to the release that has confirmed it, and withdrawing it stops both releases.
	confirming := p.newestRelease(t)
	harness.Expect(t, p.Run(t, "reprosign status dist/*.deb"), "(stable): signed", "release   "+confirming)
	printed := p.Run(t, "reprosign withdraw dist/*.deb --reason malware --as admin --key alice.pem")
	harness.Expect(t, printed, "is in release "+confirming, "this also stops")
	harness.Expect(t, p.Run(t, "reprosign status dist/*.deb || true"), "(stable): withdrawn", "release   "+confirming)
	p.awaitOutput(t, "reprosign list", "withdrawn", "!signed", "!stolen")

	// An operator who has not replaced the keys is told to do so.
	p.Interrupt(t)
	p.Run(t, "cp stolen-keys/* reprosign/private/rebuilder/")
	p.Start(t, "reprosign run ./reprosign")
	// doctor answers at once, and the test would end before run can handle Ctrl-C.
	p.awaitOutput(t, "reprosign list", "withdrawn")
	p.awaitOutput(t, "reprosign doctor", "the key of rebuilder example on this machine is declared stolen", section)
}

func TestLongAllCommandsGiveTheSameStepsAfterARevocationAndTheyWork(t *testing.T) {
	t.Parallel()
	p := startOneMachine(t)
	printed := p.Run(t, `reprosign-signer key revoke reprosign/certificates/stable.asc --reason compromised --out revoked.asc
cp revoked.asc reprosign/certificates/stable.asc`)
	_, rest, _ := strings.Cut(printed, "--beside ")
	old, _, _ := strings.Cut(rest, " ")
	replace := "--beside " + old + " --remove-certificate " + old + " --key KEY"
	const addKey, page = "reprosign signer add-key", "stolen-key.md#an-openpgp-signing-key"
	harness.Expect(t, printed, addKey, replace, page)
	p.awaitOutput(t, "reprosign doctor", addKey, replace, page)
	p.Run(t, submitTheSample)
	p.awaitOutput(t, "reprosign status reprosign-sample", "`reprosign doctor` prints the steps", page)

	printed = p.Run(t, "reprosign signer add-key stable-2 --user-id Example")
	harness.Expect(t, printed, "policy edit --add-certificate reprosign/certificates/stable-2.asc --beside", page)
	p.awaitOutput(t, "reprosign-signer key rotate revoked.asc reprosign/certificates/stable-2.asc", replace)
	p.Run(t, "reprosign policy edit --add-certificate reprosign/certificates/stable-2.asc "+strings.Replace(replace, "KEY", "alice.pem", 1))
	p.awaitOutput(t, "reprosign status reprosign-sample", "(stable): signed", "attempt 2")
	p.BackUp(t, "reprosign")
	p.awaitOutput(t, "reprosign doctor", "status 0")

	// Of three releases with the file, one has expired and two are signed.
	p.Run(t, submitTheSample+"--again --wait --out dist")
	harness.Expect(t, p.Run(t, "reprosign status dist/*.deb"), "(stable): signed", "release   "+p.newestRelease(t))
}

// beforeThePublishersTheft builds three versions of the package kern, exempts its name, and publishes 1.0.
// The editor puts in the publisher's new key.
const beforeThePublishersTheft = `mkdir -p kern/DEBIAN
for version in 1.0 1.1 2.0; do
	printf 'Package: kern\nVersion: %s\nArchitecture: all\nMaintainer: Example <packages@example.org>\nDescription: a kernel\n' $version >kern/DEBIAN/control
	dpkg-deb --root-owner-group --build kern .
done
cat >editor <<'END'
#!/bin/sh
sed -i "s|key: .\?publisher+.*|key: $(cat publisher.pub)|" "$1"
END
chmod +x editor
reprosign policy edit --exempt-names on --suite stable --key alice.pem
reprosign index exempt --suite stable --package kern --until "$(date -I -d '30 days')" --reason differs --key alice.pem
reprosign publish ./apt kern_1.0_all.deb`

func TestLongTheStepsForAStolenPublisherKeyRemoveTheThiefsFileUnderAnExemptName(t *testing.T) {
	t.Parallel()
	p := startOneMachine(t)
	p.Guide.Machines["one"] = p.Machine
	p.Run(t, beforeThePublishersTheft)
	last := p.Run(t, "reprosign list --rests-on publisher:publisher 2>/dev/null | awk 'NR == 1 { print $3 + 1 }'")
	p.Env = append(p.Env, "SINCE="+strings.TrimSpace(last), "VISUAL=/home/editor")
	p.Run(t, "reprosign publish ./apt kern_2.0_all.deb\nrm kern_2.0_all.deb")

	const versions = `cd apt/dists/stable; awk '/Packages$/ { print $3 }' InRelease | xargs cat | grep ^Version:`
	_, printed := p.Guide.Follow(t, "operate/stolen-key.md#a-publisher", func(_ *harness.Machine, text string) {
		switch {
		case strings.Contains(text, "xargs"):
			// An index by the new key still lists the thief's file.
			p.Run(t, "reprosign publish ./apt")
			p.awaitOutput(t, versions, "2.0")
		case strings.Contains(text, "index exempt"):
			p.awaitOutput(t, versions, "!2.0")
		}
	})
	harness.Expect(t, printed, "listed     file kern_2.0_all.deb of index apt (stable)", "stopped: file kern_2.0_all.deb")
	p.awaitOutput(t, "reprosign list --rests-on publisher:publisher --since $SINCE", "!kern")
	p.awaitOutput(t, versions, "1.0", "!2.0")
	p.Run(t, "reprosign publish ./apt kern_1.1_all.deb")
}
