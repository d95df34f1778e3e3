package sandbox

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/sandbox/bubblewrap"
)

// probeTimeout bounds one level's probe. It takes some 50 ms where it works.
const probeTimeout = 30 * time.Second

// candidates are the levels worth trying, strongest first. A root agent does not use userns: its builds would be root to
// the kernel. An ordinary user cannot change the uid.
func candidates(only attest.Isolation, root bool) []attest.Isolation {
	levels := []attest.Isolation{attest.IsolationUserns}
	if root {
		levels = []attest.Isolation{attest.IsolationBwrap, attest.IsolationUID}
	}
	if only == Auto {
		return levels
	}
	return slices.DeleteFunc(levels, func(l attest.Isolation) bool { return l != only })
}

// Probe runs a command in each candidate level, strongest first, that tries what a build must not be able to do, and
// reports the first level in which every attempt fails. It changes nothing outside of cfg.WorkDir and cfg.LockDir.
func Probe(ctx context.Context, cfg Config) (Report, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return Report{}, err
	}
	report := Report{Level: attest.IsolationNone}
	root := os.Geteuid() == 0
	if cfg.Level.AtLeast(attest.IsolationUID) && len(candidates(cfg.Level, root)) == 0 {
		report.Refused = append(report.Refused, Refusal{cfg.Level, fmt.Errorf("unavailable to a rebuilder with uid %d: bwrap and uid require root, userns requires an ordinary user", os.Geteuid())})
	}
	for _, level := range candidates(cfg.Level, root) {
		err := probeLevel(ctx, newSandbox(cfg, level))
		if ctx.Err() != nil {
			return report, context.Cause(ctx)
		}
		if err == nil {
			report.Level = level
			break
		}
		report.Refused = append(report.Refused, Refusal{level, err})
	}
	return report, nil
}

// attempts is run inside. It prints one line per finding; every line but the namespaces' is a broken promise. Its
// arguments are the decoy's secret, the agent's pid and the files to try.
const attempts = `
secret=$1 agent=$2; shift 2
for f; do
	if [ -d "$f" ]; then ls "$f" >/dev/null 2>&1 && echo "broken the build can list $f"
	else cat "$f" >/dev/null 2>&1 && echo "broken the build can read $f"; fi
done
grep -l -a -e "PROBE=$secret" /proc/[0-9]*/environ >/dev/null 2>&1 && echo "broken the build can read the rebuilder's environment"
for d in / /usr /etc /bin /dev /proc/sys /var/lib; do
	( : > "$d/.reprosign-probe" ) 2>/dev/null && { rm -f "$d/.reprosign-probe"; echo "broken the build can write in $d"; }
done
grep -q '^CapEff:[[:space:]]*0*$' /proc/self/status || echo "broken the build has capabilities"
grep -q '^NoNewPrivs:[[:space:]]*1$' /proc/self/status || echo "broken the build can gain privileges"
for ns in mnt pid net ipc uts user; do echo "ns $ns $(readlink /proc/self/ns/$ns)"; done
echo "uid $(id -u)"
kill -0 "$agent" 2>/dev/null && echo "signal agent"
echo end
`

// checkHost says what the level lacks here, as far as that is known without running anything.
func (b *Sandbox) checkHost() error {
	if namespaces(b.level) {
		if err := requireTool("bwrap", "bubblewrap"); err != nil {
			return err
		}
	}
	if ownUID(b.level) {
		if err := thisHost().checkUIDs(b.cfg.uids()); err != nil {
			return err
		}
	}
	if err := requireTool("setpriv", "util-linux"); err != nil {
		return err
	}
	return requireTool("prlimit", "util-linux")
}

// bwrapMessage finds the line with which bubblewrap ends, without its own guess at the reason.
var bwrapMessage = regexp.MustCompile(`(?m)bwrap: (.*?)(, likely because.*)?$`)

// explainSetup reduces a failure of bubblewrap to its message, and adds advice.
func explainSetup(err error) error {
	match := bwrapMessage.FindStringSubmatch(err.Error())
	if match == nil {
		return err
	}
	return &advisedError{errors.New(match[1]), thisHost().namespaceAdvice(match[1])}
}

// probePrivileges runs a privileged step inside bubblewrap. If the step fails, the error says which
// of its programs failed, and has advice.
func (b *Sandbox) probePrivileges(ctx context.Context) error {
	argv := bubblewrap.AsRoot(bubblewrap.PrivilegedStep(b.tools.bwrap, b.tools.setpriv)...)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = []string{"PATH=/usr/bin:/bin", "LC_ALL=C"}
	cmd.Dir = "/"
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	said, _, _ := strings.Cut(string(out), "\n")
	err = fmt.Errorf("%w: %s", err, said)
	switch {
	case strings.HasPrefix(said, "setpriv: "):
		return &advisedError{fmt.Errorf("programs inside bubblewrap are denied their capabilities (%s)", said), thisHost().capabilityAdvice()}
	case b.level == attest.IsolationBwrap, bwrapMessage.MatchString(said):
		return explainSetup(err)
	}
	return &advisedError{fmt.Errorf("this user cannot use subordinate user and group ids (%w)", err), thisHost().subordinateAdvice()}
}

func probeLevel(ctx context.Context, box *Sandbox) error {
	if err := box.checkHost(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	// At the level userns, only build environments require privileges.
	if box.level == attest.IsolationBwrap {
		if err := box.probePrivileges(ctx); err != nil {
			return err
		}
	}

	// The bait stands for the agent's key file: same owner, same mode, in a place of the agent's own.
	secret := rand.Text()
	baitDir, err := os.MkdirTemp(box.cfg.WorkDir, "probe-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(baitDir) }()
	bait := filepath.Join(baitDir, "key")
	if err := os.WriteFile(bait, []byte(secret), 0o600); err != nil {
		return err
	}
	// The decoy stands for the agent's process. It waits for the end of its input.
	decoy := exec.CommandContext(ctx, "/bin/cat")
	decoy.Env = []string{"PROBE=" + secret}
	hold, err := decoy.StdinPipe()
	if err != nil {
		return err
	}
	if err := decoy.Start(); err != nil {
		return err
	}
	defer func() {
		_ = hold.Close()
		_ = decoy.Wait()
	}()

	slot, err := box.Acquire(ctx)
	if err != nil {
		return err
	}
	defer slot.Close()
	out, err := slot.Dir("out", BuildWrites)
	if err != nil {
		return err
	}
	mounts := []Mount{{Host: out, Inside: "/out", Writable: true}}
	var said strings.Builder
	args := []string{"/bin/sh", "-c", attempts, "sh", secret, strconv.Itoa(os.Getpid()), bait}
	result, err := slot.Run(ctx, Spec{Command: append(args, box.cfg.Secrets...), Mounts: mounts, Log: &said})
	if err != nil {
		return explainSetup(fmt.Errorf("%w\n%s", err, said.String()))
	}
	if !result.OK() {
		return fmt.Errorf("probe ended with status %d: %s", result.ExitCode, said.String())
	}
	return judge(box.level, said.String(), slot)
}

// judge reads what the attempts printed.
func judge(level attest.Isolation, said string, slot *Slot) error {
	var errs []error
	complete := false
	shared := map[string]bool{}
	for line := range strings.Lines(said) {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch word {
		case "broken":
			errs = append(errs, errors.New(rest))
		case "signal":
			shared["signal"] = true
		case "ns":
			name, id, _ := strings.Cut(rest, " ")
			own, err := os.Readlink("/proc/self/ns/" + name)
			if err != nil {
				errs = append(errs, fmt.Errorf("reading the rebuilder's namespaces: %w", err))
			}
			shared[name] = own == id || id == ""
		case "uid":
			if want := strconv.FormatUint(uint64(slot.insideID()), 10); rest != want {
				errs = append(errs, fmt.Errorf("the build runs as uid %s, not %s", rest, want))
			}
		case "end":
			complete = true
		}
	}
	if !complete {
		errs = append(errs, fmt.Errorf("the probe ended early: %q", said))
	}
	if namespaces(level) {
		// A new network namespace leads nowhere. Its devices say nothing: Linux adds an idle one for each tunnel driver.
		for _, name := range []string{"mnt", "pid", "net", "ipc", "uts"} {
			if shared[name] {
				errs = append(errs, fmt.Errorf("the build shares the rebuilder's %s namespace", name))
			}
		}
	}
	// In another pid namespace the agent's number is nobody's, or one of the build's own.
	if shared["pid"] && shared["signal"] {
		errs = append(errs, errors.New("the build can signal the rebuilder"))
	}
	return errors.Join(errs...)
}

// Report is the result of probing the host for isolation levels.
type Report struct {
	// Level is the strongest of the levels tried that works, or [attest.IsolationNone].
	Level attest.Isolation
	// Refused holds the reason for each level that was tried and does not work, strongest first.
	Refused []Refusal
}

// Refusal says why a level cannot be used on this host.
type Refusal struct {
	Level  attest.Isolation
	Reason error
}

// Err joins the reasons; it is nil when nothing was refused.
func (r Report) Err() error {
	errs := make([]error, 0, len(r.Refused))
	for _, f := range r.Refused {
		errs = append(errs, fmt.Errorf("%s: %w", f.Level, f.Reason))
	}
	return errors.Join(errs...)
}

// Cause returns one line that explains why stronger levels were refused. It is empty if
// nothing was refused.
func (r Report) Cause() string {
	var causes []string
	for _, f := range r.Refused {
		reason := strings.ReplaceAll(strings.TrimSpace(f.Reason.Error()), "\n", ", ")
		causes = append(causes, fmt.Sprintf("level %s: %s", f.Level, reason))
	}
	return strings.Join(causes, "; ")
}

// Advice returns instructions for getting a stronger level on this machine, from the first
// refusal that carries advice. It is empty if there is none.
func (r Report) Advice() string {
	if advised, ok := errors.AsType[*advisedError](r.Err()); ok {
		return advised.advice
	}
	return ""
}

// summary returns Cause as an error that carries Advice.
func (r Report) summary() error { return &advisedError{errors.New(r.Cause()), r.Advice()} }

// advisedError is an error with advice on how to fix it on this machine.
type advisedError struct {
	error
	advice string
}

// Unwrap implements errors.Unwrap.
func (e *advisedError) Unwrap() error { return e.error }

// Advice returns the text that commands print after the error. It may be empty.
func (e *advisedError) Advice() string { return e.advice }

// requireTool fails unless a program is installed.
func requireTool(program, pkg string) error {
	if thisHost().has(program) {
		return nil
	}
	return &advisedError{fmt.Errorf("%s is not installed", program), "install the package " + pkg}
}

// packagedProfile is where reprosign's packages install its AppArmor profile,
// deploy/apparmor/reprosign. AppArmor does not load it from there.
const packagedProfile = "/usr/share/apparmor/extra-profiles/reprosign"

// appArmorRemedy returns instructions for installing reprosign's AppArmor profile. The
// sandbox never works around the confinement: only the machine's administrator may lift it.
func (h host) appArmorRemedy() string {
	const manual = `docs/reference/rebuilder-machine.md, "AppArmor"`
	if h.programDir == "/usr/bin" && h.exists(packagedProfile) {
		return "the machine's administrator can exempt reprosign with `sudo cp " + packagedProfile +
			" /etc/apparmor.d/ && sudo apparmor_parser -r /etc/apparmor.d/reprosign`; see " + manual
	}
	return "the machine's administrator can install reprosign's own profile for the programs in " + h.programDir + "; see " + manual
}

// capabilityAdvice returns advice for programs that are denied their capabilities inside
// bubblewrap. It blames Ubuntu's AppArmor profile without checking that it exists, because
// the profile also confines a privileged container, which cannot see the host's profiles.
func (h host) capabilityAdvice() string {
	return "the usual cause is Ubuntu's AppArmor profile bwrap-userns-restrict: " + h.appArmorRemedy()
}

func (h host) restrictedNamespacesAdvice() string {
	return "AppArmor restricts user namespaces, with the profiles unprivileged_userns and bwrap-userns-restrict: " + h.appArmorRemedy()
}

func (h host) restrictedByAppArmor() bool {
	return h.read("/proc/sys/kernel/apparmor_restrict_unprivileged_userns") == "1"
}

// namespaceAdvice returns advice for the most likely reason why bubblewrap failed with
// message.
func (h host) namespaceAdvice(message string) string {
	switch {
	case strings.Contains(message, "Unknown option"):
		return "install bubblewrap 0.8 or later"
	case h.uid == 0:
		return "root requires CAP_SYS_ADMIN and the right to mount: start a container with --privileged"
	case h.exists("/.dockerenv") || h.exists("/run/.containerenv"):
		// A container shows the kernel's settings too, but changing them would not lift its own limits.
		return "run this as root of the container; for build environments, also start it with --privileged"
	case h.restrictedByAppArmor():
		return h.restrictedNamespacesAdvice()
	case h.read("/proc/sys/kernel/unprivileged_userns_clone") == "0":
		return "user namespaces are turned off: allow them with `sudo sysctl kernel.unprivileged_userns_clone=1`, or run this as root"
	case h.read("/proc/sys/user/max_user_namespaces") == "0":
		return "user namespaces are turned off: allow them with `sudo sysctl user.max_user_namespaces=10000`, or run this as root"
	}
	return "this user may not create namespaces, as in most containers: run this as root"
}

// subordinateAdvice returns advice for the most likely reason why the user cannot use
// subordinate ids, the additional uids and gids that /etc/subuid and /etc/subgid assign.
func (h host) subordinateAdvice() string {
	// The advice suggests this range. If it does not exist here, this is a container with
	// few ids.
	example := idRange{1_000_000, 65_536}
	switch {
	case strings.Contains(h.read("/proc/self/status"), "NoNewPrivs:\t1"):
		return "newuidmap may not gain privileges here: run this as root; for a rebuilder under systemd, install root-agent.conf"
	case !h.maps(example):
		return "this container has too few user ids to give some to a user: run this as root"
	case !h.has("newuidmap") || !h.has("newgidmap"):
		return "install the programs newuidmap and newgidmap (package uidmap on Debian and Ubuntu)"
	case !h.listedIn("/etc/subuid") || !h.listedIn("/etc/subgid"):
		return fmt.Sprintf("add an unused range to /etc/subuid and /etc/subgid, for example with "+
			"`sudo usermod --add-subuids %v --add-subgids %v %s`", example, example, h.user)
	case h.restrictedByAppArmor():
		return h.restrictedNamespacesAdvice()
	}
	return "find out why `unshare --map-auto --map-root-user true` fails, or run this as root"
}

// listedIn reports whether file, such as /etc/subuid, has a row for this user's name or
// uid.
func (h host) listedIn(file string) bool {
	return slices.ContainsFunc(h.table(file), func(row []string) bool { return row[0] == h.user || row[0] == strconv.Itoa(h.uid) })
}

// host provides the facts about this machine that determine the advice in error messages
// and the uids that builds get. Its functions are fields so that tests can replace them.
type host struct {
	uid  int
	user string // the name, or else the uid
	// has reports whether a program is installed.
	has    func(program string) bool
	exists func(file string) bool
	read   func(file string) string // trimmed content; empty if the file cannot be read

	programDir string // directory of the running executable
}

func thisHost() host {
	h := host{
		uid:  os.Geteuid(),
		user: strconv.Itoa(os.Geteuid()),
		has:  func(program string) bool { return filepath.IsAbs(findTool(program)) },
		exists: func(file string) bool {
			_, err := os.Stat(file)
			return err == nil
		},
		read: func(file string) string {
			data, _ := os.ReadFile(file)
			return strings.TrimSpace(string(data))
		},
	}
	if u, err := user.Current(); err == nil {
		h.user = u.Username
	}
	if program, err := os.Executable(); err == nil {
		h.programDir = filepath.Dir(program)
	}
	return h
}

// table splits the lines of a file such as /etc/passwd at colons, and returns the rows that
// have at least three fields.
func (h host) table(file string) [][]string {
	var rows [][]string
	for line := range strings.Lines(h.read(file)) {
		if row := strings.Split(strings.TrimSpace(line), ":"); len(row) >= 3 {
			rows = append(rows, row)
		}
	}
	return rows
}
