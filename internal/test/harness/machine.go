package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Machine is a simulated machine with its own /srv, and optionally its own network
// namespace. All machines of a [Guide] share /home, which takes the place of copying files
// between them.
type Machine struct {
	Guide     *Guide
	Name      string
	Namespace string      // empty if it uses the network of the host
	Address   string      // its IP address in Namespace
	Running   []*exec.Cmd // the processes from [Machine.Start], which a user would run in the foreground
	// Logs holds the paths of the output of all processes started so far. The last ones
	// belong to Running.
	Logs   []string
	Env    []string
	Mounts string // additional commands that prepare each shell, one per line; they may define functions
	// HasArchiveKeys keeps the keys of Debian's archives visible on a machine in a
	// namespace. Set it if the machine reaches the archives through a proxy.
	HasArchiveKeys bool

	host *host // nil unless [NewHosts] made it

	terminal *terminal // open only during [Guide.Follow]
	workDir  string    // where the last block of a guide ended; empty before the first block
}

// Command returns a command that runs script in a shell on the machine. There are four
// kinds of machines:
//
//   - A machine from [NewHosts] runs systemd, and the shell enters its container. Mounts does
//     not apply to it.
//   - A machine with HasArchiveKeys has its own network, and keeps the keys of Debian's
//     archives.
//   - Any other machine with a Namespace has its own network, without those keys.
//   - A machine without a Namespace uses the real network, and inherits the test's
//     environment.
func (m *Machine) Command(script string) *exec.Cmd {
	// Each command has its own line, because sh -e ignores a failure inside a list with &&,
	// and would then run the script on the real system. /run/user is hidden because gpg
	// looks for its agent there, so all machines would share one agent with the real
	// system.
	mounts := fmt.Sprintf(`mount --make-rprivate /
mount --bind %[1]s/%[2]s /srv
mount --bind %[1]s/home /home
if [ -d /run/user ]; then mount -t tmpfs -o ro none /run/user; fi
%[3]s
cd
`, m.Guide.Dir, m.Name, m.Mounts)
	script = agreeToPolicies(m.withoutSnapshots(script))
	c := exec.Command("unshare", "-m", "sh", "-ec", mounts+script)
	inherited := os.Environ() // it may name a proxy
	switch {
	case m.host != nil:
		c = exec.Command("nsenter", "--all", "--target="+m.host.init, "sh", "-ec", "cd\n"+script)
		inherited = nil
	case m.HasArchiveKeys:
		c = exec.Command("ip", "netns", "exec", m.Namespace, "unshare", "-m", "sh", "-ec", mounts+script)
		inherited = nil
	case m.Namespace != "":
		// Hide the keys of Debian's archives, which the machine cannot reach, so that
		// builds use the installed packages.
		mounts += "mount -t tmpfs none /usr/share/keyrings\n"
		c = exec.Command("ip", "netns", "exec", m.Namespace, "unshare", "-m", "sh", "-ec", mounts+script)
		inherited = nil
	}
	c.Env = slices.Concat(inherited, []string{"PATH=" + m.Guide.Dir + "/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/home", "LC_ALL=C.UTF-8"}, m.Env)
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return c
}

// withoutSnapshots adds --snapshots none to each reprosign init in script if m can reach
// the internet, so that no test contacts Debian's snapshot service. A later flag in script
// still applies.
func (m *Machine) withoutSnapshots(script string) string {
	isIsolated := m.host != nil || m.Namespace != "" && !m.HasArchiveKeys
	if isIsolated {
		return script
	}
	return strings.ReplaceAll(script, "reprosign init", "reprosign init --snapshots none")
}

// signsPolicy matches the start of a command that can ask whether to sign a policy.
var signsPolicy = regexp.MustCompile(`(?m)(^|\s|\$\()reprosign( --config[ =]\S+)? ` +
	`(policy (edit|sign)|countersign|index (add|rule)|suite add|approvals enable|secure-boot (enable|remove))\b`)

// agreeToPolicies adds --yes to each command in script that signs a policy. The flag stands
// for the answer of a reader, who has a terminal. A later --yes=false in script overrides it.
func agreeToPolicies(script string) string { return signsPolicy.ReplaceAllString(script, "$0 --yes") }

// Run runs script and returns its combined output. It fails the test if the script fails.
func (m *Machine) Run(t *testing.T, script string) string {
	t.Helper()
	out, err := m.Command(script).CombinedOutput()
	if err != nil {
		t.Fatalf("on machine %s: %v\n%s\n%s\n%s", m.Name, err, script, out, m.Guide.LogTails())
	}
	return string(out)
}

// Start starts the command in line as a foreground process, and returns without waiting.
// Its output goes to a new file in m.Logs.
func (m *Machine) Start(t *testing.T, line string) {
	t.Helper()
	c := m.Command("exec " + line)
	path := filepath.Join(m.Guide.Dir, fmt.Sprintf("%s-%d.log", m.Name, len(m.Logs)))
	log, err := os.Create(path)
	testkit.Check(t, err)
	defer log.Close()
	c.Stdout, c.Stderr = log, log
	testkit.Check(t, c.Start())
	m.Running, m.Logs = append(m.Running, c), append(m.Logs, path)
}

// Interrupt sends SIGINT to the foreground processes, as Ctrl-C does, and waits for them to
// exit successfully.
func (m *Machine) Interrupt(t *testing.T) {
	t.Helper()
	for _, c := range m.Running {
		if err := c.Process.Signal(os.Interrupt); err != nil {
			t.Errorf("on machine %s: %v", m.Name, err)
		}
		if err := c.Wait(); err != nil {
			t.Errorf("on machine %s, after Ctrl-C: %v\n%s", m.Name, err, m.Guide.LogTails())
		}
	}
	m.Running = nil
}

// Ready waits until the log of each foreground process matches [Started].
func (m *Machine) Ready(t *testing.T) {
	t.Helper()
	for _, log := range m.Logs[len(m.Logs)-len(m.Running):] {
		testkit.Await(t, "the start of machine "+m.Name, func() error {
			data, err := os.ReadFile(log)
			if err == nil && !Started.Match(data) {
				err = errors.New(m.Guide.LogTails())
			}
			return err
		})
	}
}

// Started matches the messages that programs print once they are ready, or are only waiting
// for the admins.
var Started = regexp.MustCompile(`all processes are ready|rebuilder +\| .*waiting to be added|Server is ready|Serving HTTP|\nlistening https`)

// withReleases defines shell functions for the installation in $D: release builds and signs
// a version of the sample, publish publishes a version, and refused runs a command that
// must fail.
const withReleases = `export REPROSIGN_CONFIG=$D/config.toml
release() {
	rm -rf /srv/source && mkdir -p /srv/source packages evidence
	tar -C /srv/source --strip-components=1 -xf $D/sample/reprosign-sample_1.0.tar.gz
	sed -i "s/(1.0)/($1)/" /srv/source/debian/changelog
	(cd $D/sample && dpkg-source -b /srv/source)
	reprosign submit $D/sample/reprosign-sample_$1.dsc --suite stable --wait --timeout 2m --evidence evidence
	cp $D/state/rebuilder/spool/*/out/*_$1_all.deb packages/
}
publish() { reprosign publish apt packages/*_$1_all.deb; }
refused() { if "$@" 2>&1; then echo "not refused: $*"; exit 1; fi; }
`

// In waits until the machine is ready, and runs script with the shell functions of
// withReleases for the installation in dir. It returns the output.
func (m *Machine) In(t *testing.T, dir, script string) string {
	t.Helper()
	m.Ready(t)
	return m.Run(t, "D="+dir+"\n"+withReleases+script)
}

// StartHSM starts a software imitation of an HSM on port 443 of address, and returns the
// fingerprint of its TLS certificate.
func StartHSM(t *testing.T, m *Machine, address string) string {
	t.Helper()
	m.Start(t, "reprosign-softhsm --listen "+address+":443")
	m.Ready(t)
	output, err := os.ReadFile(m.Logs[len(m.Logs)-1])
	testkit.Check(t, err)
	return string(regexp.MustCompile(`sha256:\w+`).Find(output))
}
