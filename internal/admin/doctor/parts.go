package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// maxSettings bounds a settings file, in bytes.
const maxSettings = 1 << 20

// The kinds of processes. Their settings files and systemd units are named after them.
const (
	coordinator = "coordinator"
	signer      = "signer"
	dashboard   = "dashboard"
	rebuilder   = "rebuilder"
	witness     = "witness"
	monitor     = "monitor"
	busHost     = "bus"
)

// part is a process of the installation.
type part struct {
	service

	kind        string
	file        string // path of its settings file
	unit        string // its systemd unit; empty without systemd
	process     string // its name in the list of processes, if the installation has that list
	settingsErr error  // the error from reading the settings file

	// These fields come from the settings file. Fields that do not apply to the kind are
	// zero.
	policy      string
	nats        settings.Bus
	monitor     settings.Monitor
	coordinator settings.Coordinator
	signer      setup.Signer
	rebuilder   settings.Rebuilder
}

// readSettings fills p from its settings file. It ignores unknown settings, because the
// process may be of another version.
func (p *part) readSettings() error {
	data, err := userfile.ReadSaved(p.file, maxSettings)
	if err != nil {
		return err
	}
	var (
		dashboardSettings settings.Dashboard
		busSettings       settings.BusHost
		witnessSettings   settings.Witness
	)
	byKind := map[string]any{
		coordinator: &p.coordinator, signer: &p.signer.Signer, rebuilder: &p.rebuilder, dashboard: &dashboardSettings, witness: &witnessSettings, monitor: &p.monitor, busHost: &busSettings,
	}
	err = config.ExplainTOML(p.file, data, toml.Unmarshal(data, byKind[p.kind]))
	config.ResolvePaths(p.file, byKind[p.kind])
	// Only the settings of p.kind were filled, so each cmp.Or picks the value of that kind.
	p.address = cmp.Or(p.coordinator.Listen, p.signer.Listen, p.rebuilder.Listen, busSettings.Listen, dashboardSettings.Metrics, witnessSettings.Metrics, p.monitor.Metrics)
	p.policy = cmp.Or(p.coordinator.Policy, p.signer.Policy, p.rebuilder.Policy)
	p.party = cmp.Or(p.coordinator.Name, p.signer.Name, p.rebuilder.Name, witnessSettings.Name, p.monitor.Name)
	p.nats = cmp.Or(p.coordinator.NATS.Bus, p.signer.NATS, p.rebuilder.NATS, p.monitor.NATS)
	return err
}

// installation is the set of processes that are installed in one [setup.Place] on this
// machine.
type installation struct {
	setup.Place

	parts []part
}

// IsInstallation reports whether dir contains the settings of processes. It also returns
// true if dir exists but cannot be read.
func IsInstallation(dir string) bool {
	in, err := readInstallation(dir)
	return err != nil || len(in.parts) > 0
}

// readInstallation finds the processes in dir by their settings files. If dir has a
// [setup.ProcessesFile], it leaves out the processes that this file does not list.
func readInstallation(dir string) (installation, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return installation{}, err
	}
	var in installation
	// The zero Place stands for the system's directories, and Instances adds those of
	// rebuilders for further installations.
	systemPlaces := append(setup.Instances(), setup.Place{})
	if i := slices.IndexFunc(systemPlaces, func(p setup.Place) bool { return p.Public("") == dir }); i >= 0 {
		in.Place = systemPlaces[i]
	} else {
		in.Dir = dir
	}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return in, nil
	}
	if err != nil {
		return in, fmt.Errorf("reading the installation: %w", err)
	}
	// listed stays nil if dir has no list of processes.
	var listed []setup.Process
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == setup.ProcessesFile }) {
		if listed, err = setup.ReadProcesses(dir); err != nil {
			return in, err
		}
	}
	for _, e := range entries {
		name, isSettings := strings.CutSuffix(e.Name(), ".toml")
		kind, instance, _ := strings.Cut(name, "-")
		usesFile := func(p setup.Process) bool {
			return slices.ContainsFunc(p.Args, func(arg string) bool { return filepath.Base(arg) == e.Name() })
		}
		switch i := slices.IndexFunc(listed, usesFile); {
		// Skip a file that is not the settings file of a known kind of process.
		case !isSettings, !slices.Contains([]string{coordinator, signer, dashboard, rebuilder, witness, monitor, busHost}, kind):
		// Without a list of processes, only rebuilders can have several instances, such as
		// rebuilder-2.toml.
		case listed == nil && (instance == "" || kind == rebuilder):
			in.parts = append(in.parts, in.readPart(name, kind, instance))
		// With a list, the file counts only if a listed process names it in its arguments.
		case i >= 0:
			p := in.readPart(name, kind, instance)
			p.process = listed[i].Name
			p.notStarted = !in.System() && !listed[i].MayRun(dir)
			in.parts = append(in.parts, p)
		}
	}
	return in, nil
}

// readPart returns the process with the settings file name.toml. name is kind, or
// "kind-instance".
func (in installation) readPart(name, kind, instance string) part {
	p := part{service: service{name: name}, kind: kind, file: in.Public(name + ".toml")}
	p.settingsErr = p.readSettings()
	p.startAdvice = "the output of `reprosign run` says why it does not start"
	if in.System() {
		p.unit = "reprosign-" + kind
		if in.Instance != "" {
			p.unit = in.RebuilderUnit()
		} else if kind == rebuilder {
			p.unit += "@" + cmp.Or(instance, "1")
		}
		p.startAdvice = fmt.Sprintf("run `systemctl start %s`; if it fails, `journalctl -n 50 -u %[1]s` says why", p.unit)
	}
	return p
}

// find returns the first process of a kind whose settings can be read.
func (in installation) find(kind string) (part, bool) {
	i := slices.IndexFunc(in.parts, func(p part) bool { return p.kind == kind && p.settingsErr == nil })
	if i < 0 {
		return part{}, false
	}
	return in.parts[i], true
}
