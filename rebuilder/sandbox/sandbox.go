package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/sandbox/bubblewrap"
)

// ErrInsecure means that no level stronger than none works here and that Config.Insecure does not name it.
var ErrInsecure = errors.New("no isolation works on this host")

// The sandbox takes uids from this range if the configuration names no range. The range lies above
// the uids of people and below the uids that container runtimes hand out by default.
const (
	DefaultUIDBase  = 200_000
	DefaultUIDCount = 64
	// DefaultLockDir records which uids are in use by agents of the host.
	DefaultLockDir = "/run/reprosign"
)

// Config says where builds live and what they must never see.
type Config struct {
	// Level is the one level to use, or Auto for the strongest that works.
	Level attest.Isolation
	// Insecure permits level none, either named by Level or for want of any other.
	Insecure bool
	// WorkDir holds a directory per build. It must exist, be the agent's alone and hold nothing else; at level uid
	// every user must be able to pass through it and its parents (mode 0711).
	WorkDir string
	// Secrets are files and directories no build may read: keys, the spool, configuration with credentials. The probe
	// tries each of them.
	Secrets []string
	// Sockets are Unix sockets that no build may connect to, such as the socket of an ssh-agent with
	// the agent's key. They need not exist. The sandbox refuses a level that cannot keep builds away
	// from these sockets, and every command that could reach such a socket.
	Sockets []string
	// ReadOnly are host paths that builds see in addition to the system's, at the same place: toolchains in /opt.
	ReadOnly []string
	// Launcher is a program of the host with its arguments, such as taskset, through which every sandbox is started.
	// It has the agent's privileges, and must replace itself with the command line that follows.
	Launcher []string
	// UIDBase and UIDCount are the range of uids a root agent takes for builds, each DefaultUID… if it is zero. No account
	// or other program may use it; agents of one host may share it. In a container that lacks the default range,
	// it begins at 60800.
	UIDBase, UIDCount uint32
	// LockDir holds one lock file per uid in use (root agents only).
	LockDir string
	Log     *slog.Logger
}

// Sandbox starts slots at one level that a probe found to work.
type Sandbox struct {
	cfg    Config
	level  attest.Isolation
	report Report
	tools  tools
	vmstat string // the kernel's counters

	diskInterval time.Duration
}

// tools are the system programs that set a sandbox up, by absolute path.
type tools struct{ bwrap, setpriv, prlimit, env, unshare string }

// Open probes and returns a sandbox of the demanded or the strongest working level. The error is ErrInsecure when that
// would be none without Insecure; it then lists the reason for every refused level, and has a method Advice that
// returns [Report.Advice]. If a stronger level was refused, Open logs a warning.
func Open(ctx context.Context, cfg Config) (*Sandbox, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if cfg.Level != Auto && !cfg.Level.Valid() {
		return nil, fmt.Errorf("isolation level %q is unknown, expected none, uid, userns or bwrap", cfg.Level)
	}
	if cfg.Level == attest.IsolationNone && !cfg.Insecure {
		return nil, fmt.Errorf("%w at level none; choose another level, or set `insecure`, but only an insecure policy counts such votes", ErrInsecure)
	}
	if err := removeAbandoned(ctx, cfg); err != nil {
		return nil, fmt.Errorf("removing builds that a rebuilder abandoned: %w", err)
	}
	report, err := Probe(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("probing isolation levels: %w", err)
	}
	if report.Level == attest.IsolationNone && !cfg.Insecure {
		return nil, fmt.Errorf("%w: %w", ErrInsecure, report.summary())
	}
	if cfg.Level != Auto && report.Level != cfg.Level {
		return nil, fmt.Errorf("isolation level %v does not work here: %w", cfg.Level, report.summary())
	}
	box := newSandbox(cfg, report.Level)
	if err := box.checkSockets(Spec{}); err != nil {
		return nil, errors.Join(err, report.Err())
	}
	if len(report.Refused) > 0 {
		cfg.Log.WarnContext(ctx, "isolation is reduced: builds can use the network, and build environments cannot be installed",
			slog.Any("isolation", report.Level), slog.String("cause", report.Cause()), slog.String("advice", report.Advice()))
	}
	if report.Level == attest.IsolationNone {
		cfg.Log.WarnContext(ctx, "builds are not isolated, so only an insecure policy counts the votes of this rebuilder")
	}
	box.report = report
	return box, nil
}

// Level is what goes into rebuild statements.
func (b *Sandbox) Level() attest.Isolation { return b.level }

// Report says what the probe found when the sandbox was opened.
func (b *Sandbox) Report() Report { return b.report }

func newSandbox(cfg Config, level attest.Isolation) *Sandbox {
	return &Sandbox{cfg: cfg, level: level, vmstat: "/proc/vmstat", diskInterval: diskInterval, tools: tools{
		bwrap: findTool("bwrap"), setpriv: findTool("setpriv"), prlimit: findTool("prlimit"), env: findTool("env"), unshare: findTool("unshare"),
	}}
}

func (cfg Config) withDefaults() (Config, error) {
	if !filepath.IsAbs(cfg.WorkDir) {
		return cfg, fmt.Errorf("sandbox work directory %q is not an absolute path", cfg.WorkDir)
	}
	work, err := filepath.EvalSymlinks(cfg.WorkDir)
	if err != nil {
		return cfg, fmt.Errorf("sandbox work directory: %w", err)
	}
	cfg.WorkDir = work
	cfg.UIDCount = cmp.Or(cfg.UIDCount, DefaultUIDCount)
	if cfg.UIDBase == 0 {
		cfg.UIDBase = thisHost().defaultUIDBase(cfg.UIDCount)
	}
	if !cfg.uids().forBuilds() {
		return cfg, fmt.Errorf("build uids %v: the range must be within %v or %v", cfg.uids(), highUIDs, spareUIDs)
	}
	cfg.LockDir = cmp.Or(cfg.LockDir, DefaultLockDir)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	return cfg, nil
}

// findTool looks in the system's directories only: a PATH that an operator's shell left behind must not decide what runs
// as root. It returns the bare name, which no system call finds, when there is none.
func findTool(name string) string {
	for _, dir := range []string{"/usr/bin", "/bin", "/usr/sbin", "/sbin"} {
		p := filepath.Join(dir, name)
		if info, err := os.Stat(p); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return p
		}
	}
	return name
}

func sortedKeys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }

// Auto is no level but the wish for the strongest that works. It is never the level of a Sandbox.
const Auto attest.Isolation = ""

// namespaces reports whether builds of level l see a file system, a process table and a network of their own.
func namespaces(l attest.Isolation) bool {
	return l == attest.IsolationUserns || l == attest.IsolationBwrap
}

// ownUID reports whether each build of level l has a uid that no other process on the host has.
func ownUID(l attest.Isolation) bool { return l == attest.IsolationUID || l == attest.IsolationBwrap }

// checkSockets returns an error if a command could connect to one of Config.Sockets, the
// Unix sockets that builds must not reach, such as that of an ssh-agent. It checks their
// directories, since a socket may be missing now and come back during the build. A
// read-only mount does not prevent a connection.
func (b *Sandbox) checkSockets(spec Spec) error {
	for _, socket := range b.cfg.Sockets {
		if !filepath.IsAbs(socket) { // an abstract socket has no permissions
			return fmt.Errorf("socket %q is not an absolute path, so builds cannot be prevented from connecting to it", socket)
		}
		target := resolve(socket)
		switch {
		case b.level == attest.IsolationNone:
			return fmt.Errorf("without isolation a build could connect to the socket %s and sign with its keys", socket)
		// The build sees the host's file system under a uid of its own, so only permissions
		// stop it.
		case !namespaces(b.level):
			if !inPrivateDir(target) {
				return fmt.Errorf("a build could connect to the socket %s; put it into a directory with mode 0700 that always exists", target)
			}
		default:
			for _, dir := range b.visible(spec) {
				if strings.HasPrefix(target+"/", strings.TrimSuffix(resolve(dir), "/")+"/") {
					return fmt.Errorf("a build could connect to the socket %s, because builds can see %s; put the socket elsewhere", target, dir)
				}
			}
		}
	}
	return nil
}

// visible returns the paths of the host that a command in namespaces may see.
func (b *Sandbox) visible(spec Spec) []string {
	paths := slices.Concat([]string{"/usr"}, bubblewrap.SystemLinks, systemEtc, networkEtc, systemState, b.cfg.ReadOnly)
	if spec.Root != "" {
		paths = append(paths, spec.Root)
	}
	for _, m := range spec.Mounts {
		paths = append(paths, m.Host)
	}
	return paths
}

// resolve resolves the symlinks in an absolute path, including symlinks whose target is
// missing.
func resolve(path string) string {
	linksLeft := 40 // the kernel's limit
	var follow func(string) string
	follow = func(path string) string {
		if filepath.Dir(path) == path {
			return path
		}
		dir := follow(filepath.Dir(path))
		path = filepath.Join(dir, filepath.Base(path))
		target, err := os.Readlink(path)
		if err != nil || linksLeft == 0 {
			return path
		}
		linksLeft--
		if !filepath.IsAbs(target) {
			target = filepath.Join(dir, target)
		}
		return follow(filepath.Clean(target))
	}
	return follow(filepath.Clean(path))
}

// inPrivateDir reports whether path is below a directory, other than /, that only its owner
// can enter. That also covers ACLs, whose mask appears in the group bits.
func inPrivateDir(path string) bool {
	for dir := filepath.Dir(path); dir != "/"; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.Mode()&0o011 == 0 {
			return true
		}
	}
	return false
}
