//go:build long

package guides_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	// upgradedCommit is the released version whose users take upgradeSteps.
	upgradedCommit = "35ac18e54"
	upgradeSteps   = "../CHANGELOG.md#upgrade-from-v0-0-0-4122-g35ac18e54855"
)

func TestLongTheChangelogsStepsUpgradeTheQuickStartOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	u := newUpgradingVendor(t)
	harness.Expect(t, u.server.Run(t, "! reprosign doctor"), "reprosign backup", "--until never")

	u.takeSteps(t)
	t.Run("the dashboard is private", u.wantPrivateDashboard)
	t.Run("the backup opens", u.wantBackupToOpen)
	t.Run("the keyring rpm has no Lua", u.wantKeyringRPMWithoutLua)
	t.Run("an old job releases", u.releaseGadgetWithItsOldJob)
	t.Run("an existing customer upgrades", u.wantExistingCustomerToUpgrade)
}

// upgradingVendor has the recorded quick start, on whose server today's programs have just started.
type upgradingVendor struct {
	server, laptop, customer *harness.Machine
	ci                       *ciService
	recording                harness.QuickStart
}

func newUpgradingVendor(t *testing.T) upgradingVendor {
	t.Helper()
	g := harness.NewGuide(t, "one", "laptop", "partners", "runner", "customer")
	u := upgradingVendor{server: g.Machines["one"], laptop: g.Machines["laptop"], customer: g.Machines["customer"]}
	u.recording = harness.QuickStartOf(upgradedCommit)
	u.recording.Restore(t, u.server)
	u.recording.Start(t, u.server)

	u.ci = newCIRunner(t, g.Machines["runner"], "widget")
	u.ci.useHostTools(t)
	u.ci.secrets[publisherSecret] = strings.TrimSpace(u.server.Run(t, "cat secret.txt"))

	usr := t.TempDir()
	harness.Succeed(t, "", nil, "sh", "-ec", packagedFiles, usr, testkit.Path("deploy"))
	u.laptop.Mounts = "mount -t overlay none -o lowerdir=" + usr + ":/usr /usr"
	u.laptop.Run(t, "ssh-keygen -q -t ed25519 -N '' -f backup\ncp trust/web/install/widget.sources recorded.sources")
	return u
}

// takeSteps runs the changelog's blocks. The job of the new tag ends before the page is uploaded.
func (u upgradingVendor) takeSteps(t *testing.T) {
	t.Helper()
	_, printed := u.server.Guide.Follow(t, upgradeSteps, func(_ *harness.Machine, block string) {
		if strings.Contains(block, "--remote") {
			u.ci.runCopiedWorkflow(t, "v1.3.0")
		}
	})
	t.Log(printed)
}

func (u upgradingVendor) wantPrivateDashboard(t *testing.T) {
	t.Helper()
	u.server.Run(t, "curl -fsS http://127.0.0.1:8080/checkpoint")
	harness.Expect(t, u.customer.Run(t, "! curl -fsS http://192.0.2.1:8080/checkpoint"), "Failed to connect")
	wantAbsent(t, u.laptop.Run(t, "git -C widget show gh-pages:packages/install/index.html"), ":8080")
}

func (u upgradingVendor) wantBackupToOpen(t *testing.T) {
	t.Helper()
	printed := u.laptop.Run(t, "reprosign restore backup.age --identity backup --trust trust/trust.json --dir /srv/test --dry-run")
	harness.Expect(t, printed, "log log.example.org")
}

func (u upgradingVendor) wantKeyringRPMWithoutLua(t *testing.T) {
	t.Helper()
	scripts := u.laptop.Run(t, "rpm -qp --scripts uploads/github/widget-keyring-1.3.0-*.rpm")
	harness.Expect(t, scripts, "(using /bin/sh)")
	wantAbsent(t, scripts, "<lua>")
}

// releaseGadgetWithItsOldJob releases the second product, which has kept its workflow, its
// keyring/, and the released programs that the workflow installs.
func (u upgradingVendor) releaseGadgetWithItsOldJob(t *testing.T) {
	t.Helper()
	source := t.TempDir()
	harness.Succeed(t, source, nil, "tar", "-xzf", testkit.Path("internal/test/testdata/released", upgradedCommit, "source.tar.gz"))
	harness.Succeed(t, source, nil, "go", "build", "-trimpath", harness.NoDebugger, "-o", filepath.Join(u.ci.home, "released")+"/",
		"./cmd/reprosign", "./cmd/reprosign-rebuilder")
	u.ci.Run(t, `echo 'exec "/home/released/${0##*/}" "$@"' >>host-tools`)

	u.ci.project = "gadget"
	u.ci.Run(t, "git -C gadget commit -q --allow-empty -m Next\ngit -C gadget tag --sign -m Next v1.1.0")
	u.ci.runCopiedWorkflow(t, "v1.1.0")
}

// existingCustomer is a script for a machine that has installed the recorded packages, and gets
// them from its own mirror. Its first update happens at $recorded, when the old key was valid.
// Debian then offers a higher version of widget, and the next update happens thirty years from now.
const existingCustomer = `update() {
	LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketime.so.1) FAKETIME=$1 apt-get update --error-on=any \
		-o Acquire::Check-Date=false -o APT::Sandbox::User=root -o APT::Key::GPGVCommand=gpgv
}
mkdir /etc/apt/apt.conf.d /etc/apt/preferences.d
cp recorded.sources /etc/apt/sources.list.d/widget.sources
dpkg -i dist/1.1.0/*.deb
sed -i 's,^URIs: .*,URIs: file:/home/mirror,' /etc/apt/sources.list.d/widget.sources
update "@$recorded"
apt-get --yes install widget widget-keyring gadget
widget
gadget
grep ^URIs /etc/apt/sources.list.d/widget.sources

mkdir /srv/debian
cd /srv/debian
printf 'Package: widget\nVersion: 3.1\nArchitecture: all\nFilename: widget.deb\nSize: 1\n' >Packages
apt-ftparchive -o APT::FTPArchive::Release::Origin=Debian release . >../Release
mv ../Release .
echo 'deb [trusted=yes] file:/srv/debian ./' >/etc/apt/sources.list.d/debian.list
rm /var/lib/apt/lists/*mirror*
update +30y
apt-cache policy widget`

func (u upgradingVendor) wantExistingCustomerToUpgrade(t *testing.T) {
	t.Helper()
	u.laptop.Run(t, "git -C widget archive --prefix mirror/ gh-pages:packages | tar -x")
	harness.WantWidgetVersions(t, u.laptop, "mirror", "1.0.0 1.1.0 1.3.0")

	u.customer.Mounts = harness.ScratchSystem + "\n" + harness.NoPackages
	u.customer.Env = []string{"recorded=" + u.recording.Stopped(t).Format(time.DateTime)}
	harness.Expect(t, u.customer.Run(t, existingCustomer),
		"\nwidget 1.3.0\ngadget 1.1.0\nURIs: file:/home/mirror\n", " 3.1 ", "Candidate: 1.3.0")
}
