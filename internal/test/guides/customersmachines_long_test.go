//go:build long

package guides_test

import (
	"flag"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
)

var chosenClients = flag.String("customers.clients", "", "run only the clients that match this regular expression, such as 'dnf|trixie'")

// A packageManager is apt, dnf or zypper in the version that a Debian release ships.
type packageManager struct {
	program, release string
	timer            timer
}

func (p packageManager) String() string { return p.timer.name + " of " + p.release }

// A timer is a way to upgrade a machine unattended, with the commands that do so.
type timer struct{ name, commands string }

var (
	aptTimer           = timer{"apt", "apt-get update\nunattended-upgrade --verbose"}
	dnfTimer           = timer{"dnf", "command dnf -y upgrade"}
	zypperTimer        = timer{"zypper", "command zypper --non-interactive update"}
	dnf5AutomaticTimer = timer{"dnf5-automatic", runDropIns("dnf5-automatic") + "dnf5 automatic --installupdates"}
	// Debian has the module of dnf-automatic, but not the script that calls it.
	dnfAutomaticTimer = timer{"dnf-automatic", runDropIns("dnf-automatic") +
		`python3 -c 'import sys, dnf.automatic.main as m; sys.exit(m.main(["--installupdates"]))'`}
)

// runDropIns returns a shell line that runs the optional ExecStartPre commands of service's
// drop-in files, as systemd does before it starts the service. Like systemd, it ignores
// their failure.
func runDropIns(service string) string {
	return "sed -n 's/^ExecStartPre=-//p' /usr/lib/systemd/system/" + service + ".service.d/*.conf | sh || true\n"
}

// oldApt cannot read a key inside a sources file.
var oldApt = packageManager{"apt", "bullseye", aptTimer}

// packageManagers lacks the zypper of unstable; see [TestLongZypperOfUnstableRefusesPackagesFromRpmsignToo].
var packageManagers = []packageManager{
	oldApt,
	{"apt", "bookworm", aptTimer},
	{"apt", "trixie", aptTimer},
	{"apt", "unstable", aptTimer},
	{"dnf", "bullseye", dnfTimer},
	{"dnf", "bookworm", dnfTimer},
	{"dnf", "trixie", dnfTimer},
	{"dnf", "unstable", dnfTimer},
	{"dnf", "bullseye", dnfAutomaticTimer},
	{"dnf", "trixie", dnfAutomaticTimer},
	{"dnf", "unstable", dnf5AutomaticTimer},
	{"zypper", "bullseye", zypperTimer},
	{"zypper", "bookworm", zypperTimer},
	{"zypper", "trixie", zypperTimer},
}

// debianWithClients returns the directory of a system that has all package managers of a release.
func debianWithClients(t *testing.T, release string) string {
	t.Helper()
	const include = "--include=curl,ca-certificates,gnupg,libfaketime,unattended-upgrades,rpm,zypper,"
	if release == "unstable" {
		// The index of unstable expires within days, and a mirror may be older.
		return harness.SharedDebian(t, release, include+"dnf5", `--aptopt=Acquire::Check-Valid-Until "false"`)
	}
	return harness.SharedDebian(t, release, include+"dnf")
}

// A customer is a Debian system that uses one package manager. It has the vendor's simulated clock, and
// reaches only the vendor's web server.
type customer struct {
	packageManager

	machine *harness.Machine
}

// customerRoot is where a customer's system is mounted. Each shell has its own mounts.
const customerRoot = "/srv/root"

// customerMounts completes the system in $root. libfaketime would share a semaphore between processes, and
// then end those that change their user. It does without the semaphore if /dev/shm is read-only.
const customerMounts = `mount --rbind /dev $root/dev
mount -t tmpfs -o ro none $root/dev/shm
cp $clock/etc/faketimerc $root/etc
`

// prepareCustomer loads libfaketime into all programs, and removes what mmdebstrap has configured for apt.
const prepareCustomer = `ls /usr/lib/*/faketime/libfaketime.so.1 >/etc/ld.so.preload
rm -f /etc/apt/sources.list /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/99mmdebstrap`

// prepareDNF gives dnf5 its name on Fedora, and turns off its plugin that collects downloads in a repository.
// It also makes an unavailable repository an error, which is dnf's own default but not Debian's.
const prepareDNF = `command -v dnf5 && ln -s dnf5 /usr/bin/dnf
rm -f /etc/dnf/libdnf5-plugins/local.conf
sed -i /skip_if_unavailable/d /etc/dnf/dnf.conf`

// newCustomer returns a system that does not know the vendor yet.
func (s *clockedVendor) newCustomer(t *testing.T, p packageManager) *customer {
	t.Helper()
	variables := fmt.Sprintf("root=%s clock=%s\nmkdir -p $root\n", customerRoot, s.clock)
	c := &customer{packageManager: p, machine: &harness.Machine{
		Guide: s.Guide, Name: s.web.Name, Namespace: s.web.Namespace,
		Mounts: variables + harness.Overlay(t, customerRoot, debianWithClients(t, p.release)) + customerMounts,
		// Files keep their times when the clock jumps; see [dateCaches].
		Env: []string{"NO_FAKE_STAT=1", "FAKE_UTIME=0"},
	}}
	c.machine.Run(t, trustHost(customerRoot, vendorHost))
	script := []string{prepareCustomer}
	if p.program != "apt" {
		script = append(script, asOnRPMDistributions, addDistribution(p.program))
	}
	if p.program == "dnf" {
		script = append(script, prepareDNF)
	}
	c.machine.Run(t, c.script(strings.Join(script, "\n")))
	return c
}

// newCustomers returns a customer for each package manager that -customers.clients selects.
func (s *clockedVendor) newCustomers(t *testing.T) customers {
	t.Helper()
	chosen, err := regexp.Compile(*chosenClients)
	if err != nil {
		t.Fatalf("-customers.clients: %v", err)
	}
	var all customers
	for _, p := range packageManagers {
		if chosen.MatchString(p.String()) {
			all = append(all, s.newCustomer(t, p))
		}
	}
	if len(all) == 0 {
		t.Fatalf("-customers.clients matches none of %v", packageManagers)
	}
	return all
}

// answerPrompts extends [asCustomer] so that apt does not prompt either.
const answerPrompts = asCustomer + `apt() { command apt --yes "$@"; }
cd
`

// dateCaches gives the simulated time to the cache files that were written since /run/started. The kernel
// gave them the real time, and dnf and zypper decide by these times whether to download the index again.
const dateCaches = `touch $root/run/ended
now=$(chroot $root date +%s)
find $root/var/cache -newer $root/run/started ! -newer $root/run/ended -exec touch -h -d @$now {} +
`

// script returns a script for the machine that runs commands in the customer's system, and exits with
// their status. The commands get their own process ids, so that dnf's gpg-agent ends with them.
func (c *customer) script(commands string) string {
	inSystem := "HOME=/root unshare --pid --fork --mount-proc=$root/proc chroot $root sh -ec " + words.ShellQuote(answerPrompts+commands)
	return "touch $root/run/started\nstatus=0\n" + inSystem + " || status=$?\n" + dateCaches + "exit $status"
}

// try runs commands as root, and returns their output.
func (c *customer) try(commands string) (string, error) {
	printed, err := c.machine.Command(c.script(commands)).CombinedOutput()
	return string(printed), err
}

// run runs commands. If they fail, it returns an error that includes their output.
func (c *customer) run(commands string) error {
	if printed, err := c.try(commands); err != nil {
		return fmt.Errorf("%w\n%s\n%s", err, commands, printed)
	}
	return nil
}

// refuse runs commands that should fail. If they succeed, it returns an error that includes
// their output.
func (c *customer) refuse(commands string) error {
	if printed, err := c.try(commands); err == nil {
		return fmt.Errorf("these commands should have failed:\n%s\n%s", commands, printed)
	}
	return nil
}

// runAndCheck runs commands, and returns an error unless widget and its keyring then have the given version.
func (c *customer) runAndCheck(commands, version string) error {
	query := `rpm -q --queryformat '%{NAME} %{VERSION}\n' widget widget-keyring`
	if c.program == "apt" {
		query = `dpkg-query --show --showformat '${Package} ${Version}\n' widget widget-keyring`
	}
	printed, err := c.try(commands + "\n" + query)
	if err != nil {
		return fmt.Errorf("%w\n%s\n%s", err, commands, printed)
	}
	if !strings.HasSuffix(printed, fmt.Sprintf("widget %s\nwidget-keyring %[1]s\n", version)) {
		return fmt.Errorf("version %s is not installed after:\n%s\n%s", version, commands, printed)
	}
	return nil
}

type customers []*customer

// where returns the customers for which keep returns true.
func (all customers) where(keep func(*customer) bool) customers {
	return slices.DeleteFunc(slices.Clone(all), func(c *customer) bool { return !keep(c) })
}

// using returns the customers with one of the given programs.
func (all customers) using(programs ...string) customers {
	return all.where(func(c *customer) bool { return slices.Contains(programs, c.program) })
}

// each calls do for all customers concurrently. If any call fails, it reports all errors and ends the test.
func (all customers) each(t *testing.T, do func(*customer) error) {
	t.Helper()
	errs := make([]error, len(all))
	slots := make(chan struct{}, runtime.NumCPU())
	var wg sync.WaitGroup
	for i, c := range all {
		slots <- struct{}{}
		wg.Go(func() {
			errs[i] = do(c)
			<-slots
		})
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			t.Errorf("%v: %v", all[i], err)
		}
	}
	if t.Failed() {
		t.FailNow()
	}
}

// install runs the lines of the installation page, which must install the given version.
func (all customers) install(t *testing.T, page installationPage, version string) {
	t.Helper()
	all.each(t, func(c *customer) error {
		lines := page.installLines(t, c.packageManager)
		if c.program == "apt" {
			lines += page.folded(t, "unattended-upgrades")
		}
		return c.runAndCheck(lines, version)
	})
}

// upgrade runs one unattended upgrade, after which all customers must have the given version.
func (all customers) upgrade(t *testing.T, version string) {
	t.Helper()
	all.each(t, func(c *customer) error { return c.runAndCheck(c.timer.commands, version) })
}
