package harness

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Guide runs the commands of a documentation page on simulated machines. A code block that
// begins with "```sh NAME" runs on the machines that [Guide.Each] returns for NAME.
// Rendered Markdown hides that name, so a comment in the block's first line, such as "# On
// the server", repeats it for readers.
type Guide struct {
	Dir      string // contains bin, the shared home, and a directory for each machine
	Machines map[string]*Machine
	Others   []string // block names that Follow skips, because the test has no such machine
}

// NewConnectedGuide returns a guide whose machines share the host's network, so that they
// can reach Debian's archives and the module proxy. It builds the programs into the guide's
// directory bin.
func NewConnectedGuide(t *testing.T, names ...string) *Guide {
	t.Helper()
	testkit.Require(t, testkit.Mount)
	g := &Guide{Dir: t.TempDir(), Machines: map[string]*Machine{}}
	for _, name := range append([]string{"home"}, names...) {
		testkit.Check(t, os.Mkdir(filepath.Join(g.Dir, name), 0o755))
	}
	for _, name := range names {
		m := &Machine{Guide: g, Name: name}
		g.Machines[name] = m
		t.Cleanup(func() { m.Interrupt(t) })
	}
	BuildPrograms(t, filepath.Join(g.Dir, "bin"))
	return g
}

// LockPorts acquires a lock that keeps tests from choosing the same free port. Hold it from
// the moment a port is chosen, as by init or join, until the port is in use. It is a file
// lock on a directory, because tests run in several processes.
func LockPorts(t *testing.T) (unlock func()) {
	t.Helper()
	dir, err := os.Open(testkit.Path("internal/test/harness"))
	if err == nil {
		err = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX)
	}
	testkit.Check(t, err)
	return func() { _ = dir.Close() }
}

// NewGuide returns a guide whose machines have their own network namespaces and can reach
// only one another. The Nth of names has the address 192.0.2.N.
func NewGuide(t *testing.T, names ...string) *Guide {
	t.Helper()
	g := NewConnectedGuide(t, names...)
	prefix := "reprosign-" + rand.Text()[:8] + "-"
	// In line, @ stands for the prefix that makes this guide's namespace names unique.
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
		m := g.Machines[name]
		m.Namespace = prefix + name
		m.Address = fmt.Sprint("192.0.2.", i+1)
		add(name)
		command(fmt.Sprintf("ip -n @hub link add to-%s type veth peer name eth0 netns @%s", name, name))
		command(fmt.Sprintf("ip -n @hub link set to-%s master hub up", name))
		command(fmt.Sprintf("ip -n @%s addr add %s/24 dev eth0", name, m.Address))
		command("ip -n @" + name + " link set eth0 up")
		command("ip -n @" + name + " link set lo up")
		t.Cleanup(func() { m.Interrupt(t) }) // before its network is gone
	}
	return g
}

// LogTails returns the last lines of each machine's journal, if it has one, and of its two
// newest logs, for a failure message.
func (g *Guide) LogTails() string {
	var out strings.Builder
	for name, m := range g.Machines {
		if m.host != nil {
			fmt.Fprintf(&out, "--- host %s\n%s", name, m.Journal(10))
		}
		for _, log := range m.Logs[max(0, len(m.Logs)-2):] {
			data, err := os.ReadFile(log)
			lines := strings.Split(string(data), "\n")
			fmt.Fprintf(&out, "--- machine %s, %s %v\n%s\n", name, filepath.Base(log), err, strings.Join(lines[max(0, len(lines)-25):], "\n"))
		}
	}
	return out.String()
}

var (
	// codeBlock captures the machine name and the commands of a code block.
	codeBlock = regexp.MustCompile("(?ms)^```sh (\\w+)\n(?:# On [^\n]*\n)?(.*?)^```$")
	// foreground matches a block's last command if it runs until it is interrupted.
	foreground = regexp.MustCompile(`(?m)^(reprosign run|nats-server) .*\n\z`)
	exported   = regexp.MustCompile(`(?m)^export (\w+)=`)
)

// ctrlC at the start of a block makes Follow interrupt the machine's running processes
// first.
const ctrlC = "# Ctrl-C in reprosign run\n"

// readPage returns the text of a page below docs. For "page.md#anchor" it returns only that
// section, with its subsections.
func readPage(t *testing.T, page string) string {
	t.Helper()
	name, anchor, _ := strings.Cut(page, "#")
	data, err := os.ReadFile(testkit.Path("docs", name))
	testkit.Check(t, err)
	if anchor == "" {
		return string(data)
	}
	title := strings.ReplaceAll(anchor, "-", `[^\w\n]+`)
	heading := regexp.MustCompile(`(?ims)^(##+) ` + title + `\n(.*)`).FindStringSubmatch(string(data))
	if heading == nil {
		t.Fatalf("%s has no heading #%s", name, anchor)
	}
	next := regexp.MustCompile(fmt.Sprintf(`(?m)^#{2,%d} `, len(heading[1])))
	return next.Split(heading[2], 2)[0]
}

// Follow runs the blocks of a page, or of its section "page.md#anchor", in order, and calls
// beforeBlock before each block. It returns the number of lines run, not counting
// continuation lines, and their output.
//
// The blocks for one machine share a shell, so a cd affects the following blocks as it does
// for a reader. A new shell starts only if the test changes the machine's Env or Mounts. The
// next call of Follow continues in the same directory, and exported variables are added to
// the machine's Env.
//
// If a block ends with reprosign run or nats-server, that command starts in the background.
// A reader would open another terminal at this point.
func (g *Guide) Follow(t *testing.T, page string, beforeBlock func(m *Machine, text string)) (commands int, printed string) {
	t.Helper()
	defer func() {
		for _, m := range g.Machines {
			m.closeTerminal()
		}
	}()
	for _, b := range codeBlock.FindAllStringSubmatch(readPage(t, page), -1) {
		name, text := b[1], b[2]
		machines := g.Each(name)
		if len(machines) == 0 && !slices.Contains(g.Others, name) {
			t.Fatalf("%s has commands for the unknown machine %s", page, name)
		}
		for _, m := range machines {
			commands += strings.Count(text, "\n") - strings.Count(text, "\\\n")
			printed += g.runBlock(t, m, text, beforeBlock)
		}
	}
	return commands, printed
}

// Block returns the first code block for machine in a page or section, for a test that runs
// the commands itself. It fails the test if there is none.
func Block(t *testing.T, page, machine string) string {
	t.Helper()
	for _, b := range codeBlock.FindAllStringSubmatch(readPage(t, page), -1) {
		if b[1] == machine {
			return b[2]
		}
	}
	t.Fatalf("%s has no commands for machine %s", page, machine)
	return ""
}

// Each returns the machine of that name, or else the machines NAME1, NAME2 and so on.
func (g *Guide) Each(name string) []*Machine {
	if m := g.Machines[name]; m != nil {
		return []*Machine{m}
	}
	var all []*Machine
	for n := 1; g.Machines[fmt.Sprint(name, n)] != nil; n++ {
		all = append(all, g.Machines[fmt.Sprint(name, n)])
	}
	return all
}

// runBlock runs one code block on m and returns its output. A final long-running command is
// started in the background.
func (g *Guide) runBlock(t *testing.T, m *Machine, text string, beforeBlock func(m *Machine, text string)) string {
	t.Helper()
	longRunning := foreground.FindString(text)
	if rest, ok := strings.CutPrefix(text, ctrlC); ok {
		m.Ready(t)
		m.Interrupt(t)
		text = rest
	} else if longRunning == "" {
		// An ordinary block may need the servers that were started before it.
		for _, other := range g.Machines {
			other.Ready(t)
		}
	}
	beforeBlock(m, text)
	printed := m.runInTerminal(t, strings.TrimSuffix(text, longRunning))
	for _, variable := range exported.FindAllStringSubmatch(text, -1) {
		m.keepVariable(t, variable[1])
	}
	if longRunning != "" {
		m.Start(t, "env --chdir="+words.ShellQuote(m.workDir)+" "+strings.TrimSuffix(longRunning, "\n"))
	}
	return printed
}

// ScratchSystem is a script that lets a shell install packages. It overlays /etc, /usr and
// /var, so that the changes disappear with the shell's mounts, and empties /etc/apt, so
// that apt knows no repository.
const ScratchSystem = `mkdir /srv/changes
mount -t tmpfs none /srv/changes
for d in etc usr var; do
	mkdir /srv/changes/$d /srv/changes/$d.work
	mount -t overlay none -o lowerdir=/$d,upperdir=/srv/changes/$d,workdir=/srv/changes/$d.work /$d
done
mount -t tmpfs none /etc/apt
mkdir /etc/apt/sources.list.d`

// Expect marks the test as failed unless printed contains each of texts.
func Expect(t *testing.T, printed string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(printed, text) {
			t.Errorf("nothing printed %q:\n%s", text, printed)
		}
	}
}
