package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/proxy"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/observe"
)

// ProcessesFile is the name of the file that lists the processes that `reprosign run`
// starts.
const ProcessesFile = "processes.toml"

const processesHeader = `# What "reprosign run" starts, in this order. Remove a process that runs elsewhere.
`

// Process is an entry of [ProcessesFile]: a process of an installation that runs without
// systemd.
type Process struct {
	Name    string   `toml:"name"`    // the prefix of its log lines
	Program string   `toml:"program"` // a program of reprosign, or nats-server
	Args    []string `toml:"args"`
	Health  string   `toml:"health,omitempty"` // address of its health checks
}

// settings returns the settings file in the arguments, or "".
func (p Process) settings() string {
	for i, arg := range p.Args {
		if file, found := strings.CutPrefix(arg, "--config="); found {
			return file
		}
		if arg == "--config" && i+1 < len(p.Args) {
			return p.Args[i+1]
		}
	}
	return ""
}

type processesDocument struct {
	Processes []Process `toml:"process"`
}

func encodeProcesses(list []Process) ([]byte, error) {
	data, err := toml.Marshal(processesDocument{list})
	return append([]byte(processesHeader), data...), err
}

// processes returns the entries of [ProcessesFile] for parts, the programs that have a
// settings file. The software HSM, if the installation uses it, comes first.
func (in Installation) processes(parts []part) []Process {
	var list []Process
	if in.HSM == SoftwareHSM {
		list = append(list, Process{Name: hsmName, Program: softHSMProgram, Args: in.softHSMArgs()})
	}
	for _, p := range parts {
		list = append(list, p.process())
	}
	return list
}

func (p part) process() Process {
	return Process{Name: p.name, Program: p.program, Args: []string{"--config", p.file}, Health: p.health}
}

// softHSMProgram is the program that simulates a NetHSM.
const softHSMProgram = "reprosign-softhsm"

// softHSMArgs returns the arguments of the software HSM. Only this machine can reach it, so
// it needs no TLS.
func (in Installation) softHSMArgs() []string { return in.softHSMArgsAt(in.internalAddr(in.Ports.HSM)) }

// softHSMArgsAt returns the arguments of a software HSM that listens at address, without
// TLS.
func (p Place) softHSMArgsAt(address string) []string {
	return []string{"--plain", "--listen", address, "--state", p.HSMState()}
}

// HSMUser returns the NetHSM user that the signer logs in as, in the form NAMESPACE~USER.
func (in Installation) HSMUser() string { return in.HSMNamespace() + "~signer" }

// HSMNamespace returns the NetHSM namespace of the signing keys.
func (in Installation) HSMNamespace() string { return in.Operator() }

// ErrNoInstallation means that a directory contains no installation.
var ErrNoInstallation = errors.New("no installation")

// ReadProcesses reads [ProcessesFile] in dir. If that file is missing, the error wraps
// [ErrNoInstallation]. It accepts only the programs nats-server, reprosign and reprosign-*,
// without a directory.
func ReadProcesses(dir string) ([]Process, error) {
	file := filepath.Join(dir, ProcessesFile)
	data, err := userfile.ReadSaved(file, maxSettings)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s contains %w: %s is missing; reprosign init --dir %s creates one", dir, ErrNoInstallation, ProcessesFile, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the installation: %w", err)
	}
	var d processesDocument
	if err := toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields().Decode(&d); err != nil {
		return nil, fmt.Errorf("reading %w", config.ExplainTOML(file, data, err))
	}
	for _, p := range d.Processes {
		// The appended "-" makes the prefix match the program reprosign itself too.
		if p.Name == "" || p.Program != natsProgram && !strings.HasPrefix(p.Program+"-", "reprosign-") || strings.Contains(p.Program, "/") {
			return nil, fmt.Errorf("reading %s: process %q runs %q; only the programs of reprosign can be run", file, p.Name, p.Program)
		}
	}
	if len(d.Processes) == 0 {
		return nil, fmt.Errorf("reading %s: it names no process", file)
	}
	return d.Processes, nil
}

// selectProcesses returns the processes with these names in the order of their start, or all if
// there are no names.
func selectProcesses(dir string, names []string) ([]Process, error) {
	list, err := ReadProcesses(dir)
	if err != nil || len(names) == 0 {
		return list, err
	}
	known := make([]string, len(list))
	for i, p := range list {
		known[i] = p.Name
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, failure.Usagef("unknown process %s, expected one of %s", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(list, func(p Process) bool { return !slices.Contains(names, p.Name) }), nil
}

// Programs returns the named processes of the installation in dir, or all processes if
// names is empty, for [process.Keep] to run. It fails if the installation is blocked from
// starting (see [Existing.Block]) or was moved, or if the health address of a process is in
// use. Call [LockRun] first.
func Programs(ctx context.Context, dir string, names []string) ([]process.Kept, error) {
	list, err := selectProcesses(dir, names)
	if err != nil {
		return nil, err
	}
	if err := (Place{Dir: dir}).CheckBlocked(); err != nil {
		return nil, err
	}
	var programs []process.Kept
	for _, p := range list {
		if err := p.checkNotMoved(dir); err != nil {
			return nil, err
		}
		if err := p.checkStopped(ctx, dir); err != nil {
			return nil, err
		}
		path, err := process.Beside(p.Program)
		if err != nil {
			return nil, err
		}
		env, err := proxy.Stored(Place{Dir: dir}.ProxyFile(p.Name))
		if err != nil {
			return nil, err
		}
		programs = append(programs, process.Kept{Name: p.Name, Program: path, Args: p.Args, Env: env, Health: p.Health, Serves: p.readinessCheck()})
	}
	return programs, nil
}

// readinessCheck returns the check that must pass before later processes start, or nil if
// they need not wait for p.
func (p Process) readinessCheck() func(context.Context) bool {
	// listen is the index of the flag's value, or 0 if the flag is missing.
	listen := slices.Index(p.Args, "--listen") + 1
	switch {
	case p.Program == softHSMProgram && listen > 0 && listen < len(p.Args):
		return func(ctx context.Context) bool { return listens(ctx, p.Args[listen]) }
	case p.Program == "reprosign-coordinator" && p.Health != "":
		return func(ctx context.Context) bool {
			state, err := observe.FetchState(ctx, p.Health)
			return err == nil && state.Started
		}
	}
	return nil
}

func listens(ctx context.Context, address string) bool {
	dialer := net.Dialer{Timeout: time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// checkNotMoved returns an error if the installation was moved to dir: the settings file of
// p is in dir, but its arguments name a directory that no longer exists. The settings
// contain absolute paths, so no process could start.
func (p Process) checkNotMoved(dir string) error {
	former, name := filepath.Split(p.settings())
	if !filepath.IsAbs(former) || osfile.NameExists(former) || !osfile.NameExists(filepath.Join(dir, name)) {
		return nil
	}
	former = filepath.Clean(former)
	return failure.Advise(fmt.Errorf("the installation in %s was moved from %s, and its configuration still names that directory", dir, former),
		"nothing was started; move it back with `mv -T %s %s`, and start it with `reprosign run %[2]s`", words.Shell(dir), words.Shell(former))
}

// checkStopped fails if a server listens at the address of the process. A second process could
// not start, and the health checks of the first would report it as ready.
func (p Process) checkStopped(ctx context.Context, dir string) error {
	if listens(ctx, p.Health) {
		return failure.Advise(fmt.Errorf("starting %s: %s: address already in use", p.Name, p.Health),
			"another installation or program has the port, ss -ltnp shows which; nothing was started; to use another port, replace %s in %s and in %s",
			p.Health, cmp.Or(p.settings(), "its settings"), filepath.Join(dir, ProcessesFile))
	}
	return nil
}

// LockRun locks the named processes of the installation in dir, or all processes if names
// is empty, until release is called or this process ends. The error wraps
// [durable.ErrInUse] if reprosign run has started one of them.
//
// Testing their ports would not be enough: it misses processes that are still starting,
// have no port, or run in another network namespace.
func LockRun(dir string, names []string) (release func(), err error) {
	list, err := selectProcesses(dir, names)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(lockDir(dir), passableDir); err != nil {
		return nil, fmt.Errorf("locking the installation: %w", err)
	}
	var held []*durable.Locked
	release = func() {
		for _, lock := range held {
			_ = lock.Close() // nothing was written
		}
	}
	for _, p := range list {
		lock, err := takeLock(p.lockFile(dir))
		if err != nil {
			release()
		}
		if errors.Is(err, durable.ErrInUse) {
			return nil, failure.Advise(fmt.Errorf("the installation in %s is already running: %s: %w", dir, p.Name, err),
				"stop the other reprosign run first; nothing was changed")
		}
		if err != nil {
			return nil, fmt.Errorf("locking the installation: %w", err)
		}
		held = append(held, lock)
	}
	return release, nil
}

func lockDir(dir string) string { return Place{Dir: dir}.state("run") }

func (p Process) lockFile(dir string) string {
	return filepath.Join(lockDir(dir), url.PathEscape(p.Name)+".lock")
}

// takeLock locks file. It retries briefly, because [Process.MayRun] holds the lock for a
// moment.
func takeLock(file string) (*durable.Locked, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 250*time.Millisecond)
	defer cancel()
	lock, err := durable.Lock(ctx, file, private, nil)
	if errors.Is(err, durable.ErrInUse) {
		return durable.TryLock(file, private) // its error does not mention a timeout
	}
	return lock, err
}

// MayRun reports whether p, a process of the installation in dir, may be running. It
// returns false only if reprosign run has not locked p, and no process on this machine has
// p's settings file as --config. Any server at p's address is then a different program.
func (p Process) MayRun(dir string) bool {
	if err := durable.CheckUnlocked(p.lockFile(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return true // it is locked, or this user cannot tell
	}
	settings, err := os.Stat(p.settings())
	if err != nil {
		return true
	}
	all, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	return slices.ContainsFunc(all, func(proc string) bool { return runsWith(proc, settings) })
}

// runsWith reports whether the process with the /proc directory proc was started with the
// file settings as its --config.
func runsWith(proc string, settings fs.FileInfo) bool {
	line, _ := os.ReadFile(filepath.Join(proc, "cmdline")) // it may have ended
	file := Process{Args: strings.Split(string(line), "\x00")}.settings()
	if file == "" {
		return false
	}
	if !filepath.IsAbs(file) {
		file = proc + "/cwd/" + file // filepath.Join would resolve ".." before the symlink
	} else if _, err := os.Stat(proc + "/root/"); err == nil {
		file = proc + "/root" + file // In a container, the same path leads to another installation's file.
	}
	info, err := os.Stat(file)
	return err == nil && os.SameFile(info, settings)
}
