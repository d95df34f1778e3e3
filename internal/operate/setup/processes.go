package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/operate/box"
)

// ProcessesFile is the name of the file that says what `reprosign run` starts.
const ProcessesFile = "processes.toml"

const processesHeader = `# What "reprosign run" starts, in this order. Remove a process that runs elsewhere.
`

// Process is one of an installation's processes without systemd.
type Process struct {
	Name    string   `toml:"name"`    // before each line of its log
	Program string   `toml:"program"` // a program of reprosign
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

// softHSMArgs are its arguments. Only this machine can reach it, so it needs no TLS.
func (in Installation) softHSMArgs() []string {
	return []string{"--plain", "--listen", in.own(in.Ports.HSM), "--state", in.HSMState()}
}

// HSMUser returns the user that the signer logs in as.
func (in Installation) HSMUser() string { return in.HSMNamespace() + "~signer" }

// HSMNamespace returns the namespace of the signing keys.
func (in Installation) HSMNamespace() string { return in.Operator() }

// ReadProcesses reads what belongs to the installation in a directory.
func ReadProcesses(dir string) ([]Process, error) {
	file := filepath.Join(dir, ProcessesFile)
	data, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s contains no installation: %s is missing; reprosign init --dir %s creates one", dir, ProcessesFile, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the installation: %w", err)
	}
	var d processesDocument
	if err := toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields().Decode(&d); err != nil {
		return nil, fmt.Errorf("reading %s: %w", file, err)
	}
	for _, p := range d.Processes {
		if p.Name == "" || !strings.HasPrefix(p.Program+"-", "reprosign-") || strings.Contains(p.Program, "/") {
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

// Programs returns the processes of the installation in a directory, for [process.Keep]: those
// with these names, or all if there are no names. It fails if one of their ports is in use.
// Call [LockRun] first.
func Programs(ctx context.Context, dir string, names []string) ([]process.Kept, error) {
	list, err := selectProcesses(dir, names)
	if err != nil {
		return nil, err
	}
	if err := box.CheckBlocked(Place{Dir: dir}.state(coordinatorName)); err != nil {
		return nil, err
	}
	var programs []process.Kept
	for _, p := range list {
		if err := p.checkStopped(ctx, dir); err != nil {
			return nil, err
		}
		path, err := process.Beside(p.Program)
		if err != nil {
			return nil, err
		}
		programs = append(programs, process.Kept{Name: p.Name, Program: path, Args: p.Args, Health: p.Health})
	}
	return programs, nil
}

// checkStopped fails if a server listens at the address of the process. A second process could
// not start, and the health checks of the first would report it as ready.
func (p Process) checkStopped(ctx context.Context, dir string) error {
	dialer := net.Dialer{Timeout: time.Second}
	if conn, err := dialer.DialContext(ctx, "tcp", p.Health); err == nil {
		_ = conn.Close()
		return failure.Advise(fmt.Errorf("starting %s: %s: address already in use", p.Name, p.Health),
			"another installation or program has the port, ss -ltnp shows which; nothing was started; to use another port, replace %s in %s and in %s",
			p.Health, cmp.Or(p.settings(), "its settings"), filepath.Join(dir, ProcessesFile))
	}
	return nil
}
