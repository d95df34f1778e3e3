package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// host is the additional state of a [Machine] that runs systemd in a container. This file
// calls such a machine a host, as opposed to the real system on which the test runs.
type host struct {
	root   string    // root directory; /usr is the real system's, overlaid with our package
	cgroup string    // holds all its services
	nspawn *exec.Cmd // nil while the power is off
	init   string    // process id of its systemd
}

// installPackage is a script that installs the files of our package under $0/usr. $1 is the
// source tree's deploy directory.
const installPackage = `cd "$1"
install -D -m 755 -t "$0/usr/lib/reprosign" hooks/* key-programs/*
install -D -m 644 -t "$0/usr/lib/systemd/system" systemd/*.service systemd/*.timer
install -D -m 644 -t "$0/usr/lib/systemd/system/reprosign-rebuilder@.service.d" systemd/root-agent.conf
install -D -m 644 systemd/sysusers.conf "$0/usr/lib/sysusers.d/reprosign.conf"
install -D -m 644 systemd/tmpfiles.conf "$0/usr/lib/tmpfiles.d/reprosign.conf"
mv "$0/bin" "$0/usr/bin"
ln -s usr/bin "$0/bin"
`

// installSystem is a script that creates a root file system in $0, with no service enabled.
// $1 is the content of /etc/hosts.
const installSystem = `cd "$0"
mkdir -p etc/systemd/system usr var/log/journal var/lib/dpkg home srv root
cp -P /bin /sbin /lib* .
(cd /etc && cp -a alternatives debian_version dpkg group ld.so.cache login.defs os-release pam.d passwd security "$0/etc")
printf %s "$1" >etc/hosts
echo 'hosts: files' >etc/nsswitch.conf
systemd-id128 new >etc/machine-id
for unit in getty.target timers.target systemd-logind.service ldconfig.service systemd-journal-catalog-update.service; do
	ln -s /dev/null etc/systemd/system/$unit
done
`

// bootSystem is a script that boots the root file system $0 in the cgroup $1. $2 is the
// directory of the [Guide], and $3 the host's name. The host cannot reach Debian's
// archives, so the script hides their keys, which makes builds use the installed packages.
const bootSystem = `echo $$ >"$1/cgroup.procs"
mount -t cgroup2 none /sys/fs/cgroup || test -e /sys/fs/cgroup/cgroup.procs
mount -t tmpfs none /run
mount -t overlay -o "lowerdir=$2/usr:/usr" none "$0/usr"
exec systemd-nspawn --quiet --register=no --keep-unit --console=pipe --capability=all --resolv-conf=off --timezone=off --link-journal=no \
	--kill-signal=SIGKILL --directory="$0" --machine="$3" --bind="$2/home:/home" --bind-ro=/var/lib/dpkg --tmpfs=/usr/share/keyrings \
	--boot -- --unit=multi-user.target
`

// NewHosts is like [NewGuide], but its machines run systemd and have our package and
// nats-server installed. They reach one another as NAME.example.org.
func NewHosts(t *testing.T, names ...string) *Guide {
	t.Helper()
	g := NewGuide(t, names...)
	BuildNATS(t, filepath.Join(g.Dir, "bin"))
	Succeed(t, "", nil, "sh", "-euc", installPackage, g.Dir, testkit.Path("deploy"))
	var hostsFile strings.Builder
	hostsFile.WriteString("127.0.0.1 localhost\n")
	for _, name := range names {
		fmt.Fprintf(&hostsFile, "%s %s.example.org %[2]s\n", g.Machines[name].Address, name)
	}
	cgroups := strings.TrimSpace(Succeed(t, "", nil, "findmnt", "--first-only", "--noheadings", "--types=cgroup2", "--output=TARGET"))
	for _, name := range names {
		m := g.Machines[name]
		m.host = &host{root: filepath.Join(g.Dir, name), cgroup: filepath.Join(cgroups, m.Namespace)}
		Succeed(t, "", nil, "sh", "-euc", installSystem, m.host.root, hostsFile.String())
		t.Cleanup(func() {
			m.Interrupt(t)
			m.kill(t)
		})
		m.PowerOn(t)
	}
	return g
}

// PowerOn boots a host. It does not wait for our services.
func (m *Machine) PowerOn(t *testing.T) {
	t.Helper()
	h := m.host
	m.Reconnect(t)
	console, err := os.Create(h.root + ".console")
	testkit.Check(t, err, os.Mkdir(h.cgroup, 0o755))
	defer console.Close()
	h.nspawn = exec.Command("nsenter", "--net=/run/netns/"+m.Namespace, "unshare", "--mount", "sh", "-euc", bootSystem, h.root, h.cgroup, m.Guide.Dir, m.Name)
	h.nspawn.Stdout, h.nspawn.Stderr = console, console
	h.nspawn.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	testkit.Check(t, h.nspawn.Start())
	testkit.Await(t, "the boot of "+m.Name, func() error {
		pids, err := os.ReadFile(filepath.Join(h.cgroup, "payload/init.scope/cgroup.procs"))
		if err == nil {
			h.init, _, _ = strings.Cut(string(pids), "\n")
			err = m.Command("test $(cat /proc/1/comm) = systemd && systemctl start basic.target").Run()
		}
		if err != nil {
			return fmt.Errorf("%w\n%s", err, testkit.Must(os.ReadFile(console.Name())))
		}
		return nil
	})
}

// PowerOff simulates a power cut. It disconnects the host before it kills its services, so
// that peers do not see their connections close.
func (m *Machine) PowerOff(t *testing.T) {
	t.Helper()
	m.CutOff(t)
	m.kill(t)
}

func (m *Machine) kill(t *testing.T) {
	t.Helper()
	h := m.host
	if h.nspawn == nil {
		return
	}
	h.control(t, "cgroup.kill", "1")
	_ = h.nspawn.Wait() // it was killed
	h.nspawn = nil
	testkit.Await(t, "the end of "+m.Name, func() error {
		return exec.Command("find", h.cgroup, "-type", "d", "-delete").Run()
	})
}

// Freeze suspends all processes of a host. The kernel still accepts connections and data
// for them.
func (m *Machine) Freeze(t *testing.T) {
	t.Helper()
	m.host.control(t, "cgroup.freeze", "1")
}

// Thaw undoes [Machine.Freeze].
func (m *Machine) Thaw(t *testing.T) {
	t.Helper()
	m.host.control(t, "cgroup.freeze", "0")
}

func (h *host) control(t *testing.T, file, value string) {
	t.Helper()
	testkit.Check(t, os.WriteFile(filepath.Join(h.cgroup, file), []byte(value), 0))
}

// CutOff silently drops the packets between m and the machines named in from, or all
// machines if from is empty.
func (m *Machine) CutOff(t *testing.T, from ...string) {
	t.Helper()
	peers := []string{"0.0.0.0/0"}
	if len(from) > 0 {
		peers = nil
	}
	for _, name := range from {
		peers = append(peers, m.Guide.Machines[name].Address)
	}
	m.filter(t, fmt.Sprintf(`table ip cut {
	chain in { type filter hook input priority 0; iif eth0 ip saddr { %[1]s } drop; }
	chain out { type filter hook output priority 0; oif eth0 ip daddr { %[1]s } drop; }
}`, strings.Join(peers, ", ")))
}

// Reconnect undoes [Machine.CutOff].
func (m *Machine) Reconnect(t *testing.T) {
	t.Helper()
	m.filter(t, "flush ruleset")
}

func (m *Machine) filter(t *testing.T, rules string) {
	t.Helper()
	Succeed(t, "", nil, "ip", "netns", "exec", m.Namespace, "nft", rules)
}

// Journal returns the last lines that the services of a host have logged. It also works
// while the host is off.
func (m *Machine) Journal(lines int) string {
	out, err := exec.Command("journalctl", "--directory="+m.host.root+"/var/log/journal", fmt.Sprint("--lines=", lines), "_TRANSPORT=stdout").CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%s%v", out, err)
	}
	return string(out)
}
