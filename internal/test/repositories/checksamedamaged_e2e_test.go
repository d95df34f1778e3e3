//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// damage is a fault of a machine that does not keep plain apt and pacman from installing
// and removing packages.
type damage struct {
	name   string
	mounts string // a script that changes the mounts below the directory root, see [damageTools]
	before string // a prefix for each command
	// refusal is part of the reason why the check refuses installations. It is empty if they must work.
	refusal string
}

// damageTools is prepended to the mounts script of each damage. It defines helper
// functions, and makes /dev/shm read-only so that the check cannot rely on it.
const damageTools = `cover() { mkdir -p "root$1"; mount -t tmpfs -o "$2" none "root$1"; }
fill() { cover "$1" size=4k; head -c 4096 /dev/zero >"root$1/filler"; }
state=/var/lib/reprosign-verify
fill_state() {
	mkdir -p "root$state"
	cover $state size=4m
	cp -aT "changes$state" "root$state"
	! head -c 5M /dev/zero >"root$state/filler" 2>/dev/null || exit 1
}
cover /dev/shm ro
`

var (
	fullTmp    = damage{name: "a full /tmp", mounts: "fill /tmp"}
	noRoom     = damage{name: "no room anywhere", mounts: "fill /tmp; fill_state", refusal: "no room for temporary files"}
	bareChroot = damage{name: "no /proc and no /dev", mounts: "umount root/proc; cover /dev ro"}

	commonDamages = []damage{fullTmp, bareChroot, noRoom}
)

// damagedCommands are the scripts that run on damaged twins. They install and remove one checked package.
type damagedCommands struct{ enable, update, install, remove string }

// trustOnMachine is the machine's own copy of the trust file.
const trustOnMachine = "/srv/trust.json"

// compareDamaged enables the check on w.checked, and then compares installing and removing
// a package on both machines under each of damages.
func (w *twins) compareDamaged(trust string, damages []damage, serveEdition func(int), run damagedCommands) {
	// The damages hide the test's directory.
	w.runChecked(`cp --remove-destination "$(readlink /usr/bin/reprosign-verify)" /usr/bin; ` + words.Shell("cp", trust, trustOnMachine))
	w.succeedOnBoth(run.update)
	w.setDamage(fullTmp)
	w.runChecked(run.enable)
	for _, d := range damages {
		w.setDamage(d)
		if d.refusal == "" {
			w.wantFullyChecked(d.before + run.install)
		} else {
			w.wantRefused(run.install, d.refusal)
			w.setDamage(damage{name: "no damage"})
			w.wantFullyChecked(run.install)
			w.setDamage(d)
		}
		w.succeedOnBoth(d.before + run.remove)
	}
	serveEdition(1)
	w.wantUnstoredPolicyRemembered(run.install)
	w.setDamage(noRoom)
	w.runChecked(w.checked.verifier("disable", checkName))
	w.succeedOnBoth(run.install)
}

// wantUnstoredPolicyRemembered checks that the check refuses installations after it has
// seen a new policy that it could not store on a full disk. The full file system lasts for
// only one script.
func (w *twins) wantUnstoredPolicyRemembered(install string) {
	w.setDamage(damage{name: "a full state", mounts: "fill_state"})
	w.wantRefused(install, "cannot store the newest policy")
	offline := "http_proxy=http://" + postgrestest.Address(w.t) + " " + install
	w.wantRefused("! reprosign-verify refresh; rm /var/lib/reprosign-verify/filler; "+offline, "has seen policy")
}

// setDamage replaces the current damage of both machines with d.
func (w *twins) setDamage(d damage) {
	w.note("\nthe machine has %s", d.name)
	for _, m := range []userMachine{w.plain, w.checked} {
		testkit.Check(w.t, os.WriteFile(filepath.Join(filepath.Dir(m.root), "mounts"), []byte(damageTools+d.mounts), 0o644))
	}
}

func (w *twins) succeedOnBoth(script string) {
	w.t.Helper()
	if w.runBoth(script) != 0 {
		w.t.Errorf("%s fails even without the check", script)
	}
}

// wantFullyChecked checks that script succeeds on both machines, and that the check has
// verified the package with up-to-date withdrawals.
func (w *twins) wantFullyChecked(script string) {
	w.t.Helper()
	start := w.transcript.Len()
	w.succeedOnBoth(script)
	printed := w.transcript.String()[start:]
	harness.Expect(w.t, printed, " from "+checkName+", built by at least")
	if strings.Contains(printed, "may not know") {
		w.t.Fatalf("%s: the check has not downloaded the withdrawals", script)
	}
}

func (w *twins) wantRefused(script, reason string) {
	w.t.Helper()
	got := w.runLogged("with the check", w.checked, script)
	if got.status == 0 {
		w.t.Fatalf("%s is not refused", script)
	}
	harness.Expect(w.t, got.printed, reason)
}

// onEachDebian calls play in a parallel subtest for each Debian release, with twins whose
// machines play must set up.
func onEachDebian(t *testing.T, play func(w *twins, release string)) {
	t.Helper()
	for _, release := range []string{debian12, debian13} {
		t.Run("damaged "+release, func(t *testing.T) {
			t.Parallel()
			w := &twins{t: t}
			defer func() {
				if t.Failed() {
					t.Log(&w.transcript)
				}
			}()
			play(w, release)
		})
	}
}

func (a *aptArchive) compareDamagedMachines(w *twins, release string, damages []damage) {
	c := &aptComparison{twins: w, archive: a, site: newFileServer(w.t)}
	c.serveEdition(0)
	url := c.site.URL + "/" + mainServer
	setup := machineSetup{programs: a.programs, sources: []source{c.sourceAt(url, evidencetest.Suite)}, installed: a.pathsOf(a.preinstalled...)}
	manager := debianApt(debianSystem(w.t, release), "apt-get")
	c.plain = manager.start(w.t, setup)
	c.checked = manager.start(w.t, setup)
	c.listInstalled = "dpkg --list"
	c.compareDamaged(a.in("trust.json"), damages, c.serveEdition, damagedCommands{
		enable:  c.checked.verifier("enable", checkName, "--apt", url, "--suite", evidencetest.Suite, "--trust", trustOnMachine),
		update:  "apt-get update",
		install: "apt-get --yes install manual",
		remove:  "apt-get --yes remove manual",
	})
}

func (a *pacmanArchive) compareDamagedMachines(w *twins, release string, damages []damage) {
	c := &pacmanComparison{twins: w, archive: a, site: newFileServer(w.t)}
	c.serveEdition(0)
	// Without signatures, pacman needs less of a machine.
	config := "[options]\nArchitecture = x86_64\nSigLevel = Never\n[" + a.indexName() + "]\nServer = " + c.site.URL + "/" + mainServer + "\n"
	c.machine = pacmanMachine{release: release, config: config}
	c.plain = c.startCopy()
	c.checked = c.startCopy()
	c.listInstalled = "pacman -Q"
	c.compareDamaged(a.in("trust.json"), damages, c.serveEdition, damagedCommands{
		enable:  c.checked.verifier("enable", checkName, "--pacman", a.indexName(), "--trust", trustOnMachine),
		update:  "pacman -Sy",
		install: c.pacmanScript("-S newcomer"),
		remove:  c.pacmanScript("-R newcomer"),
	})
}
