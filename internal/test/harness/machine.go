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

// Machine is a network namespace with a /srv of its own. All machines share /home, which stands for
// the copying of files between them.
type Machine struct {
	Guide     *Guide
	Name      string
	Namespace string      // empty if it uses the network of the host
	Address   string      // in that namespace
	Running   []*exec.Cmd // in the foreground of a terminal: reprosign run, nats-server
	Logs      []string
	Env       []string
	Mounts    string // further commands that prepare each shell, one a line
	// HasArchiveKeys lets a machine in a namespace keep Debian's keys, because a proxy leads it to the archives.
	HasArchiveKeys bool

	host *host // nil unless [NewHosts] made it

	terminal *terminal // open only during [Guide.Follow]
	workDir  string    // where the last block of a guide ended; empty before the first block
}

// Command prepares a script for a shell on the machine.
func (m *Machine) Command(script string) *exec.Cmd {
	// Each command has its own line: after a failure inside a list with &&, sh -e would run the script
	// on the real system. If /run/user has a directory for the user, gpg looks for its agent there, so all
	// machines would share one agent with the real system.
	mounts := fmt.Sprintf(`mount --make-rprivate /
mount --bind %[1]s/%[2]s /srv
mount --bind %[1]s/home /home
if [ -d /run/user ]; then mount -t tmpfs -o ro none /run/user; fi
%[3]s
cd
`, m.Guide.Dir, m.Name, m.Mounts)
	script = m.withoutSnapshots(script)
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
		// Without the keys of Debian's archives, which nobody here could reach, builds use what is installed.
		mounts += "mount -t tmpfs none /usr/share/keyrings\n"
		c = exec.Command("ip", "netns", "exec", m.Namespace, "unshare", "-m", "sh", "-ec", mounts+script)
		inherited = nil
	}
	c.Env = slices.Concat(inherited, []string{"PATH=" + m.Guide.Dir + "/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/home", "LC_ALL=C.UTF-8"}, m.Env)
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return c
}

// withoutSnapshots adds --snapshots none to each reprosign init in script if m can reach the
// internet, because no test may contact Debian's services. A later flag in script still applies.
func (m *Machine) withoutSnapshots(script string) string {
	isIsolated := m.host != nil || m.Namespace != "" && !m.HasArchiveKeys
	if isIsolated {
		return script
	}
	return strings.ReplaceAll(script, "reprosign init", "reprosign init --snapshots none")
}

// Run runs a script to its end and returns what it printed.
func (m *Machine) Run(t *testing.T, script string) string {
	t.Helper()
	out, err := m.Command(script).CombinedOutput()
	if err != nil {
		t.Fatalf("on machine %s: %v\n%s\n%s\n%s", m.Name, err, script, out, m.Guide.Said())
	}
	return string(out)
}

// Start starts what stays in the foreground.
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

// Interrupt presses Ctrl-C.
func (m *Machine) Interrupt(t *testing.T) {
	t.Helper()
	for _, c := range m.Running {
		if err := c.Process.Signal(os.Interrupt); err != nil {
			t.Errorf("on machine %s: %v", m.Name, err)
		}
		if err := c.Wait(); err != nil {
			t.Errorf("on machine %s, after Ctrl-C: %v\n%s", m.Name, err, m.Guide.Said())
		}
	}
	m.Running = nil
}

// Ready waits until what runs in the foreground has said that it is ready.
func (m *Machine) Ready(t *testing.T) {
	t.Helper()
	for _, log := range m.Logs[len(m.Logs)-len(m.Running):] {
		testkit.Await(t, "the start of machine "+m.Name, func() error {
			data, err := os.ReadFile(log)
			if err == nil && !Started.Match(data) {
				err = errors.New(m.Guide.Said())
			}
			return err
		})
	}
}

// Started is what programs say when they can be used, or when only the admins can make them usable.
var Started = regexp.MustCompile(`all processes are ready|rebuilder +\| .*waiting to be added|Server is ready|Serving HTTP|\nlistening https`)

// withReleases defines shell functions for the installation in $D: release builds and signs a
// version of the sample, and publish publishes one.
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

// In runs a script in a directory.
func (m *Machine) In(t *testing.T, dir, script string) string {
	t.Helper()
	m.Ready(t)
	return m.Run(t, "D="+dir+"\n"+withReleases+script)
}

// StartHSM starts a new soft HSM with TLS, and returns its fingerprint.
func StartHSM(t *testing.T, m *Machine, address string) string {
	t.Helper()
	m.Start(t, "reprosign-softhsm --listen "+address+":443")
	m.Ready(t)
	said, err := os.ReadFile(m.Logs[len(m.Logs)-1])
	testkit.Check(t, err)
	return string(regexp.MustCompile(`sha256:\w+`).Find(said))
}
