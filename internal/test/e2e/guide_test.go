//go:build long || bench

package e2e_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// guide runs the commands of a page of docs, on machines that are network namespaces. Blocks that
// begin with "```sh NAME" are for the machine NAME.
type guide struct {
	dir      string // bin, and what the machines have
	machines map[string]*machine
	others   []string // names of blocks that are for other readers
}

// machine is a network namespace with a /srv of its own. All machines share /home, which stands for
// the copying of files between them.
type machine struct {
	guide     *guide
	name      string
	namespace string      // empty if it uses the network of the host
	running   []*exec.Cmd // in the foreground of a terminal: reprosign run, nats-server
	logs      []string
	env       []string
	mounts    string // further commands that prepare each shell, one a line
}

// newConnectedGuide makes machines that share the host's network, so that they reach Debian's
// archives and the module proxy.
func newConnectedGuide(t *testing.T, names ...string) *guide {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("only root can make namespaces; run this test as root")
	}
	g := &guide{dir: t.TempDir(), machines: map[string]*machine{}}
	for _, name := range append([]string{"home"}, names...) {
		if err := os.Mkdir(filepath.Join(g.dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range names {
		m := &machine{guide: g, name: name}
		g.machines[name] = m
		t.Cleanup(func() { m.interrupt(t) })
	}
	buildPrograms(t, filepath.Join(g.dir, "bin"))
	return g
}

// lockPorts must be held from init or join, which take ports of the host that are free then, until
// these ports are in use. It locks the package's directory, because its tests run in several processes.
func lockPorts(t *testing.T) (unlock func()) {
	t.Helper()
	dir, err := os.Open(".")
	if err == nil {
		err = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX)
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() { _ = dir.Close() }
}

// newGuide makes machines that reach only one another; each has the address 192.0.2.N.
func newGuide(t *testing.T, names ...string) *guide {
	t.Helper()
	g := newConnectedGuide(t, names...)
	prefix := fmt.Sprintf("reprosign-%d-", os.Getpid())
	command := func(line string) {
		t.Helper()
		words := strings.Fields(strings.ReplaceAll(line, "@", prefix))
		if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v; ip is in the package iproute2\n%s", line, err, out)
		}
	}
	add := func(name string) {
		command("ip netns add @" + name)
		t.Cleanup(func() { command("ip netns delete @" + name) })
	}
	add("hub")
	command("ip -n @hub link add hub type bridge")
	command("ip -n @hub link set hub up")
	for i, name := range names {
		add(name)
		command(fmt.Sprintf("ip -n @hub link add to-%s type veth peer name eth0 netns @%s", name, name))
		command(fmt.Sprintf("ip -n @hub link set to-%s master hub up", name))
		command(fmt.Sprintf("ip -n @%s addr add 192.0.2.%d/24 dev eth0", name, i+1))
		command("ip -n @" + name + " link set eth0 up")
		command("ip -n @" + name + " link set lo up")
		m := g.machines[name]
		m.namespace = prefix + name
		t.Cleanup(func() { m.interrupt(t) }) // before its network is gone
	}
	return g
}

// command prepares a script for a shell on the machine.
func (m *machine) command(script string) *exec.Cmd {
	// Each command has its own line: after a failure inside a list with &&, sh -e would run the script
	// on the real system.
	mounts := fmt.Sprintf(`mount --make-rprivate /
mount --bind %[1]s/%[2]s /srv
mount --bind %[1]s/home /home
%[3]s
cd
`, m.guide.dir, m.name, m.mounts)
	// No test may contact Debian's services. A later flag in the script can still name others.
	connected := strings.ReplaceAll(script, "reprosign init", "reprosign init --snapshots none")
	c := exec.Command("unshare", "-m", "sh", "-ec", mounts+connected)
	host := os.Environ() // it may name a proxy
	if m.namespace != "" {
		// Without the keys of Debian's archives, which nobody here could reach, builds use what is installed.
		mounts += "mount -t tmpfs none /usr/share/keyrings\n"
		c, host = exec.Command("ip", "netns", "exec", m.namespace, "unshare", "-m", "sh", "-ec", mounts+script), nil
	}
	c.Env = slices.Concat(host, []string{"PATH=" + m.guide.dir + "/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/home", "LC_ALL=C.UTF-8"}, m.env)
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return c
}

// run runs a script to its end and returns what it printed.
func (m *machine) run(t *testing.T, script string) string {
	t.Helper()
	out, err := m.command(script).CombinedOutput()
	if err != nil {
		t.Fatalf("on machine %s: %v\n%s\n%s\n%s", m.name, err, script, out, m.guide.said())
	}
	return string(out)
}

// start starts what stays in the foreground.
func (m *machine) start(t *testing.T, line string) {
	t.Helper()
	c := m.command("exec " + line)
	path := filepath.Join(m.guide.dir, fmt.Sprintf("%s-%d.log", m.name, len(m.logs)))
	log, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	c.Stdout, c.Stderr = log, log
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	m.running, m.logs = append(m.running, c), append(m.logs, path)
}

// interrupt presses Ctrl-C.
func (m *machine) interrupt(t *testing.T) {
	t.Helper()
	for _, c := range m.running {
		if err := c.Process.Signal(os.Interrupt); err != nil {
			t.Errorf("on machine %s: %v", m.name, err)
		}
		if err := c.Wait(); err != nil {
			t.Errorf("on machine %s, after Ctrl-C: %v\n%s", m.name, err, m.guide.said())
		}
	}
	m.running = nil
}

// ready waits until what runs in the foreground has said that it is ready.
func (m *machine) ready(t *testing.T) {
	t.Helper()
	const patience = 2 * time.Minute
	deadline := time.Now().Add(patience)
	for _, log := range m.logs[len(m.logs)-len(m.running):] {
		for data := []byte{}; !started.Match(data); {
			if time.Now().After(deadline) {
				t.Fatalf("machine %s is not ready\n%s", m.name, m.guide.said())
			}
			<-time.After(50 * time.Millisecond)
			data, _ = os.ReadFile(log)
		}
	}
}

// started is what programs say when they can be used.
var started = regexp.MustCompile(`all processes are ready|Server is ready|Serving HTTP|\nlistening https`)

// said returns the ends of all logs.
func (g *guide) said() string {
	var out strings.Builder
	for name, m := range g.machines {
		for _, log := range m.logs[max(0, len(m.logs)-2):] {
			data, err := os.ReadFile(log)
			lines := strings.Split(string(data), "\n")
			fmt.Fprintf(&out, "--- machine %s, %s %v\n%s\n", name, filepath.Base(log), err, strings.Join(lines[max(0, len(lines)-25):], "\n"))
		}
	}
	return out.String()
}

var (
	block      = regexp.MustCompile("(?ms)^```sh (\\w+)\n(.*?)^```$")
	foreground = regexp.MustCompile(`(?m)^(reprosign run|nats-server) .*\n\z`)
	exported   = regexp.MustCompile(`(?m)^export (.*)$`)
)

const ctrlC = "# Ctrl-C in reprosign run\n"

// follow runs the blocks of a page in their order. Before is called with each. It returns how many
// commands there were, and what they printed.
func (g *guide) follow(t *testing.T, page string, before func(m *machine, text string)) (commands int, printed string) {
	t.Helper()
	data, err := os.ReadFile(testkit.Path("docs", page))
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range block.FindAllStringSubmatch(string(data), -1) {
		m, text := g.machines[b[1]], b[2]
		if m == nil && slices.Contains(g.others, b[1]) {
			continue
		}
		commands += strings.Count(text, "\n")
		stays := foreground.FindString(text)
		if rest, ok := strings.CutPrefix(text, ctrlC); ok {
			m.ready(t)
			m.interrupt(t)
			text = rest
		} else if stays == "" {
			for _, other := range g.machines {
				other.ready(t)
			}
		}
		before(m, text)
		printed += m.run(t, strings.TrimSuffix(text, stays))
		if variable := exported.FindStringSubmatch(text); variable != nil { // each block has a shell of its own
			m.env = append(m.env, m.run(t, "printf %s "+variable[1]))
		}
		if stays != "" {
			m.start(t, strings.TrimSuffix(stays, "\n"))
		}
	}
	return commands, printed
}

// scratchSystem lets one shell install packages: its changes to the system end with it, and apt
// knows no other repository.
const scratchSystem = `mkdir /srv/changes
mount -t tmpfs none /srv/changes
for d in etc usr var; do
	mkdir /srv/changes/$d /srv/changes/$d.work
	mount -t overlay none -o lowerdir=/$d,upperdir=/srv/changes/$d,workdir=/srv/changes/$d.work /$d
done
mount -t tmpfs none /etc/apt
mkdir /etc/apt/sources.list.d`

// expect checks that the commands of a page printed each of the texts.
func expect(t *testing.T, printed string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(printed, text) {
			t.Errorf("nothing printed %q:\n%s", text, printed)
		}
	}
}
