//go:build long

package guides_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// withHostPrograms saves the time to install a build environment. Without the keys of Debian's
// archives the policy has none, and only then may a signed tag be built in this way.
const withHostPrograms = `mount -t tmpfs none /usr/share/keyrings
reprosign() {
	case $1 in build | submit) set -- "$@" --no-environment ;; esac
	command reprosign "$@"
}`

func installationWithHostPrograms(t *testing.T) *harness.Machine {
	t.Helper()
	one := harness.NewConnectedGuide(t, "one").Machines["one"]
	one.Mounts = withHostPrograms
	defer harness.LockPorts(t)()
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign")
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml", "XDG_CACHE_HOME=/home/.cache", "XDG_CONFIG_HOME=/home/.config"}
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	return one
}

const (
	rpmGuide = "guides/rpm.md#"
	rpmHost  = "pkg.example.org"
)

const helloInC = `ssh-keygen -q -t ed25519 -N '' -f maintainer
git init -q hello
cd hello
git config user.name Maintainer
git config user.email maintainer@example.org
git config user.signingKey /home/maintainer
git config gpg.format ssh
printf '#include <stdio.h>\nint main(void) { puts("Hello from rpm"); }\n' >hello.c`

// rpmVendor has the server of the guide, and a customer for each client.
type rpmVendor struct {
	*harness.Machine

	customers []*rpmCustomer
}

func TestLongCustomersOfTheRPMGuideGetEveryGoodReleaseAndNothingElse(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "customer")
	g.Others = []string{"dnf", "zypper", "old", "keys", "distributions"}
	v := &rpmVendor{Machine: g.Machines["one"]}
	v.customers = newRPMCustomers(t, g.Machines["customer"], filepath.Join(g.Dir, "one"))
	v.Mounts = withHostPrograms
	v.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign")
	v.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml", "XDG_CACHE_HOME=/home/.cache", "XDG_CONFIG_HOME=/home/.config"}
	v.Start(t, "reprosign run ./reprosign")
	v.Ready(t)
	v.Run(t, helloInC)

	v.followGuide(t)
	v.compileInCleanCheckout(t)
	v.refuseTampering(t)
	v.mirror(t)
	v.release(t, "1.3")
	v.rollBack(t)
	v.bringAlong(t)
	v.rotateKeys(t)
	v.revokeKey(t, "rpms-2", "1.5")
}

func (v *rpmVendor) followGuide(t *testing.T) {
	t.Helper()
	_, printed := v.Guide.Follow(t, "guides/rpm.md", func(*harness.Machine, string) {})
	t.Log(printed)
	harness.Expect(t, printed, "3 of 3 packages covered", "hello.src: nothing -> 1.2-1 (src)", "attached: dist/hello-1.2-1.x86_64.rpm")
	for _, c := range v.customers {
		lines := harness.Block(t, rpmGuide+"install", c.client)
		harness.Expect(t, printed, lines)
		harness.Expect(t, c.run(t, lines+"hello"), "Hello from rpm")
	}
}

// compileInCleanCheckout builds a copy of the guide's project whose spec prints what git status
// reports at the time of the compilation.
func (v *rpmVendor) compileInCleanCheckout(t *testing.T) {
	t.Helper()
	const script = `cp -a hello probe
sed -i '/^command:/a\  export CHECKOUT=$PWD' probe/.reprosign.yaml
sed -i '/^%build/a changes=$(git -C "$CHECKOUT" status --porcelain)\necho "the checkout has ${changes:-no changes}"' probe/hello.spec
git -C probe commit --all --message 'Report the state of the checkout'
reprosign build probe --once --verbose
rm -r probe`
	harness.Expect(t, v.Run(t, script), "the checkout has no changes")
}

// refuseTampering changes the served files, as a mirror could.
func (v *rpmVendor) refuseTampering(t *testing.T) {
	t.Helper()
	const binary = "/srv/rpms/Packages/*/*/hello-1.2-1.x86_64.rpm"
	const indexAgain = "\nrm /srv/rpms/repodata\ncreaterepo_c /srv/rpms\ncp /srv/honest/repodata/repomd.xml.asc /srv/rpms/repodata"
	installAgain := func(c *rpmCustomer) string { return "rpm -e hello || true\n" + c.clean + "\n" + c.install + " hello" }
	for name, change := range map[string]string{
		"another revision":          "sed -i 's/<revision>/<revision>1/' /srv/rpms/repodata/repomd.xml",
		"no signature of the index": "rm /srv/rpms/repodata/repomd.xml.asc",
		"a changed package":         "LC_ALL=C sed -i 's/Prints a greeting/Prints a farewell/' " + binary,
		"an index of createrepo_c":  "rpmsign --delsign " + binary + indexAgain,
	} {
		v.Run(t, "cp -a /srv/rpms /srv/honest\n"+change)
		for _, c := range v.customers {
			if printed, err := c.try(installAgain(c)); err == nil {
				t.Errorf("%v installs a package with %s:\n%s", c, name, printed)
			}
		}
		v.Run(t, "rm -r /srv/rpms\nmv /srv/honest /srv/rpms")
	}
	for _, c := range v.customers {
		c.run(t, installAgain(c))
	}
}

// mirror has each dnf copy the repository, and install from the copy.
func (v *rpmVendor) mirror(t *testing.T) {
	t.Helper()
	const script = `dnf -y reposync --repo hello --download-metadata --download-path /mirror
curl -fsSL -o /mirror/hello/repodata/repomd.xml.asc https://pkg.example.org/rpms/repodata/repomd.xml.asc
mkdir /mirror/repos
sed 's,^baseurl=.*,baseurl=file:///mirror/hello,' /etc/yum.repos.d/hello.repo >/mirror/repos/hello.repo
dnf -y --installroot /mirror/root --releasever 1 --setopt reposdir=/mirror/repos install hello
/mirror/root/usr/bin/hello`
	for _, c := range v.customers {
		if c.client == "dnf" {
			harness.Expect(t, c.run(t, script), "Hello from rpm")
		}
	}
}

func (v *rpmVendor) release(t *testing.T, version string) {
	t.Helper()
	v.Run(t, strings.ReplaceAll(`git -C hello tag --sign vVERSION --message Next
reprosign submit hello@vVERSION --suite rpms --wait --out dist-VERSION
reprosign publish /srv/rpms dist-VERSION/*.rpm`, "VERSION", version))
	for _, c := range v.customers {
		harness.Expect(t, c.run(t, c.upgrade+"\nrpm -q hello"), "hello-"+version+"-1.x86_64")
	}
}

func (v *rpmVendor) rollBack(t *testing.T) {
	t.Helper()
	printed := v.Run(t, "reprosign rollback hello --dir /srv/rpms")
	t.Log(printed)
	for _, c := range v.customers {
		advice := regexp.MustCompile("users (?:of x86_64 )?downgrade with .*`(" + c.client + " [^`]*)`").FindStringSubmatch(printed)
		if advice == nil {
			t.Fatalf("rollback has no command for %s", c.client)
		}
		harness.Expect(t, c.run(t, advice[1]+"\nrpm -q hello"), "hello-1.2-1.x86_64")
	}
}

// bringAlong publishes a package that the vendor has signed with rpmsign, and exports that key for the customers.
func (v *rpmVendor) bringAlong(t *testing.T) {
	t.Helper()
	old := rpmtest.Package{Name: "legacy", Version: "0.9^git1", Files: map[string]string{"/opt/legacy": "old"}}
	home := &harness.Workspace{Dir: filepath.Join(v.Guide.Dir, "home")}
	home.Write(t, "old/"+old.FileName(), string(rpmtest.Pack(old)))
	harness.Expect(t, v.Run(t, "! reprosign publish /srv/rpms old/*.rpm"), "install only signed packages")
	v.Run(t, `mkdir -m 700 .gnupg
echo disable-dirmngr >.gnupg/gpg.conf
gpg --batch --passphrase '' --quick-generate-key old@example.org rsa2048
rpmsign --addsign --define '__gpg /usr/bin/gpg' --define '_gpg_name old@example.org' old/*.rpm
gpg --export --armor >trust/rpm-keys.asc
gpgconf --kill all`)
	harness.Expect(t, v.Run(t, "! reprosign publish /srv/rpms old/*.rpm"), "no decision in the log names it")
	harness.Expect(t, v.Run(t, harness.Block(t, rpmGuide+"bring-along-your-packages", "old")), "1 exempt")
	v.Run(t, "reprosign trust export --dir trust\ncp -r trust/web/. /srv/rpms")
	for _, c := range v.customers {
		v.repeatLines(t, c)
		harness.Expect(t, c.run(t, c.upgrade+"\n"+c.install+" legacy\ncat /opt/legacy"), "old")
	}
}

func (v *rpmVendor) repeatLines(t *testing.T, c *rpmCustomer) {
	t.Helper()
	lines := strings.SplitAfter(harness.Block(t, rpmGuide+"install", c.client), "\n")
	c.run(t, strings.Join(lines[:3], "")) // The block begins with a comment.
}

// rotateKeys replaces both keys as the guide says. The customers only upgrade.
func (v *rpmVendor) rotateKeys(t *testing.T) {
	t.Helper()
	deliver := harness.Block(t, rpmGuide+"deliver-the-keys", "keys")
	v.Run(t, harness.Block(t, rpmGuide+"add-the-new-keys", "keys"))
	v.Run(t, deliver)
	v.release(t, "1.4")
	v.Run(t, harness.Block(t, rpmGuide+"remove-the-old-keys", "keys"))
	v.Run(t, deliver)
	v.release(t, "1.5")
}

// revokeKey revokes the key that has signed the packages of one version, and follows the advice of doctor.
func (v *rpmVendor) revokeKey(t *testing.T, certificate, version string) {
	t.Helper()
	names := strings.NewReplacer("OLD", "reprosign/certificates/"+certificate+".asc", "ADMIN", firstAdmin)
	v.Run(t, names.Replace(`reprosign-signer key revoke OLD --reason compromised --out revoked.asc
cp revoked.asc OLD
reprosign signer add-key last --key-type rsa4096 --user-id 'Example <last@example.org>'
reprosign policy edit --add-certificate reprosign/certificates/last.asc --beside OLD --remove-certificate OLD --key ADMIN --yes`))
	v.BackUp(t, "reprosign")
	server := doctorFixture{v.Machine}
	server.awaitOutput(t, "reprosign doctor", "lists 3 packages with the signature of a revoked key", "status 1")
	harness.Expect(t, v.Run(t, "! reprosign publish /srv/rpms"), "hello-"+version+"-1.x86_64.rpm: the key that has signed it is revoked")
	v.Run(t, harness.Block(t, rpmGuide+"after-a-theft", "keys"))
	v.Run(t, "reprosign trust export --dir trust\ncp -r trust/web/. /srv/rpms")
	server.awaitOutput(t, "reprosign doctor", "!revoked key", "!status 1")
	for _, c := range v.customers {
		v.repeatLines(t, c)
		harness.Expect(t, c.run(t, "rpm -e hello\n"+c.clean+"\n"+c.install+" hello\nrpm -q hello"), "hello-"+version+"-1.x86_64")
	}
}
