//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// debianProject is a Git repository with a Debian package that has no changelog yet.
const debianProject = `printf '[user]\nname = M\nemail = m@example.org\n' >.gitconfig
git init -q -b main hello
mkdir -p hello/debian/source
cd hello/debian
echo '3.0 (native)' >source/format
cat >control <<'END'
Source: hello
Section: misc
Priority: optional
Maintainer: A <a@example.org>
Rules-Requires-Root: no

Package: hello
Architecture: all
Description: greets
END
cat >rules <<'END'
#!/usr/bin/make -f
build build-arch build-indep binary-arch:
clean:
	rm -rf debian/tmp debian/files
binary binary-indep:
	install -d -m 755 debian/tmp/DEBIAN
	dpkg-gencontrol
	dpkg-deb --root-owner-group --build debian/tmp ..
END
chmod +x rules`

// lockIndex has the store refuse the files of apt's index, but not packages, until the shell ends.
const lockIndex = `mkdir -p /home/bucket/packages/apt/dists
mount --bind -o ro /home/bucket/packages/apt/dists /home/bucket/packages/apt/dists
`

const storeConfig = "[store]\ntype = alias\nsecret_access_key = key-of-the-store\nremote = /home/bucket"

const asAdmin = "export REPROSIGN_CONFIG=reprosign/config.toml\nkey=" + firstAdmin + "\n"

// newAptService returns an installation at step 3 of the adoption guide. The publisher's directory is
// gone, and only its secret is left. That secret has the first policy, which does not name the publisher.
func newAptService(t *testing.T) *ciService {
	t.Helper()
	c := newCIRunner(t, harness.NewGuide(t, "ci").Machines["ci"], "hello")
	c.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 "+
		"--repository apt --published-as trixie --confirmed-builds --rule all --dir ./reprosign")
	c.Start(t, "reprosign run ./reprosign")
	c.Run(t, "mkdir -p bucket/packages/apt")
	c.watchCredentials(t)
	c.Run(t, debianProject)
	c.Ready(t)
	c.Run(t, asAdmin+`reprosign invite publisher >publisher.json
reprosign join publisher.json --role publisher --name ci --dir ./ci
reprosign policy edit --add ci/publisher-request.txt --key $key`)
	c.secrets["release/STORE_CONFIG"] = storeConfig
	c.storeSecret(t)
	c.Run(t, "mv ci /srv/kept")
	return c
}

// storeSecret creates the secret of the publisher in the directory ci, as the guide says.
func (c *ciService) storeSecret(t *testing.T) {
	t.Helper()
	c.Run(t, harness.Block(t, "guides/ci.md", "ci"))
	c.secrets["release/PUBLISHER_SECRET"] = strings.TrimSpace(c.Run(t, "cat secret.txt; rm secret.txt"))
}

// tagDebian tags a version of [debianProject].
func (c *ciService) tagDebian(t *testing.T, version string) (ref string) {
	t.Helper()
	c.Run(t, strings.ReplaceAll(`cd hello
printf 'hello (VERSION) trixie; urgency=medium\n\n  * New.\n\n -- A <a@example.org>  Thu, 01 Jan 2026 12:00:00 +0000\n' >debian/changelog
git add .
git commit -q -m VERSION
git tag vVERSION`, "VERSION", version))
	return "refs/tags/v" + version
}

// wantInstallable has apt install each version from the store.
func (c *ciService) wantInstallable(t *testing.T, versions ...string) {
	t.Helper()
	script := asAdmin + "reprosign trust export --dir trust\n" + harness.ScratchSystem + `
echo 'deb [signed-by=/home/trust/stable.apt.pgp] file:/home/bucket/packages/apt trixie main' >/etc/apt/sources.list
apt-get -o APT::Sandbox::User=root --error-on=any update
`
	for _, version := range versions {
		script += "apt-get -o APT::Sandbox::User=root -y install hello=" + version + "\n"
	}
	printed := c.Run(t, script)
	for _, version := range versions {
		harness.Expect(t, printed, "Setting up hello ("+version+")")
	}
}

func TestLongJobsForCIServicesPublishToAptFromEmptyRunners(t *testing.T) {
	t.Parallel()
	for file, scriptOf := range map[string]func(*ciService, *testing.T, string, string, string, map[string]string) string{
		"github-apt.yml": (*ciService).github, "gitlab-apt.yml": (*ciService).gitlab,
	} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			c := newAptService(t)
			var logs string
			// A new runner has the same paths as the last runner, and none of its files.
			onNewRunners := func(ref string) string {
				c.jobs = 0
				return "rm -rf /srv/job* /srv/reprosign-job /home/.cache\n" + scriptOf(c, t, file, ref, "", nil)
			}
			succeeds := func(ref string) {
				t.Helper()
				logs += c.Run(t, onNewRunners(ref))
			}
			failsToUpload := func(ref string) {
				t.Helper()
				printed, err := c.Command(lockIndex + onNewRunners(ref)).CombinedOutput()
				if err == nil {
					t.Fatalf("the job has succeeded without an upload:\n%s", printed)
				}
				harness.Expect(t, string(printed), "read-only file system")
				logs += string(printed)
			}

			// Each job fails once after its index was signed, and is run again.
			first := c.tagDebian(t, "1.0")
			failsToUpload(first)
			succeeds(first)

			// The secret does not know this policy either.
			c.Run(t, asAdmin+"reprosign policy edit --renew --key $key")
			second := c.tagDebian(t, "1.1")
			failsToUpload(second)
			succeeds(second)

			// A new secret has only the newest policy, and the first release is older. Its job is run once more.
			c.Run(t, asAdmin+"reprosign trust export --dir trust\nmv /srv/kept ci\ncp trust/trust.json ci/policy.json")
			c.storeSecret(t)
			succeeds(first)

			// The directory works without a secret too, in another place that is read-only.
			c.Run(t, `cp -a ci /srv/moved
mount --bind -o ro /srv/moved /srv/moved
mount -t tmpfs none ci
cp -r bucket/packages/apt /srv/copy
reprosign publish /srv/copy --config /srv/moved/config.toml`)

			c.wantInstallable(t, "1.0", "1.1")
			if strings.Contains(logs, "not blind") {
				t.Errorf("a job that was run again has requested a second release:\n%s", logs)
			}
			c.secrets["the publisher's key"] = c.Run(t, "grep -v PRIVATE ci/private/publisher/publisher.pem | head -c 64")
			c.wantCredentialsOnlyForPublish(t)
			c.wantNoSecrets(t, c.Run(t, "cat seen")+logs)
		})
	}
}
