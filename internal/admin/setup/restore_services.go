package setup

import (
	"context"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
)

// UnitDirectory is the directory with the local changes to reprosign's systemd units.
// [IsUnitFile] identifies these files.
const UnitDirectory = unitPath

const unitForm = `reprosign-[\w@.-]*\.(service|timer)`

var (
	unitName = regexp.MustCompile(`^` + unitForm + `$`)
	unitFile = regexp.MustCompile(`^` + unitForm + `\.d(/[\w.-]+\.conf)?$`)
)

// IsUnit reports whether name is a systemd service or timer whose name begins with
// "reprosign-".
func IsUnit(name string) bool { return unitName.MatchString(name) }

// IsUnitFile reports whether path, relative to [UnitDirectory], is a drop-in of one of our
// units, the directory of such drop-ins, or the unit of the software HSM.
func IsUnitFile(path string) bool { return unitFile.MatchString(path) || path == softHSMUnit }

// EnabledUnits returns our units that systemd starts at boot.
func EnabledUnits() (units []string) {
	links, _ := filepath.Glob(filepath.Join(unitPath, "*.target.wants", "*")) // the pattern is valid
	for _, link := range links {
		if name := filepath.Base(link); IsUnit(name) {
			units = append(units, name)
		}
	}
	return units
}

// Units returns the systemd units that reprosign init enables for the installation.
func (in Installation) Units() (units []string) {
	for _, s := range in.services() {
		units = append(units, s.Unit)
	}
	return append(units, in.HSMTimers()...)
}

func planOfUnits(units []string) (plan Plan) {
	for _, unit := range units {
		plan.Services = append(plan.Services, Service{Unit: unit})
	}
	return plan
}

// Start enables and starts units.
func (i Installer) Start(ctx context.Context, units []string) error {
	if len(units) == 0 {
		return nil
	}
	return i.startServices(ctx, planOfUnits(units))
}

// Runs reports whether one of the named processes, such as "signer", is running or starting
// under systemd or reprosign run.
func (p Place) Runs(ctx context.Context, names ...string) bool {
	if !p.System() {
		return slices.ContainsFunc(names, func(name string) bool {
			return errors.Is(durable.CheckUnlocked(Process{Name: name}.lockFile(p.Dir)), durable.ErrInUse)
		})
	}
	list := process.Tool{Program: "systemctl", Args: []string{"list-units", "--plain", "--no-legend", "--state=running,start"}}
	for _, name := range names {
		list.Args = append(list.Args, "reprosign-"+name+"*.service")
	}
	out, _, _ := list.Output(ctx) // without systemd no unit runs
	return strings.Contains(out, ".service")
}

// Block prevents the services of the machine from starting. reason is shown to the user,
// and should name the next step.
func (e Existing) Block(reason string) error {
	for _, dir := range e.blockDirs() {
		if err := errors.Join(durable.InstallDirectory(dir, passableDir), config.Block(dir, reason)); err != nil {
			return err
		}
	}
	return nil
}

// Unblock undoes [Existing.Block].
func (e Existing) Unblock() error {
	// Always include the coordinator's data directory. Block marked it if the coordinator
	// ran its own database at that time, and the settings may have changed since.
	for _, dir := range append(e.blockDirs(), e.Data.Coordinator) {
		if err := osfile.IgnoreMissing(config.Unblock(dir)); err != nil {
			return err
		}
	}
	return nil
}

// blockDirs returns the directories in which [Existing.Block] leaves a marker file. Under
// systemd they include the settings of this machine's rebuilders for other installations.
func (e Existing) blockDirs() []string {
	dirs := []string{e.Public("")}
	if e.PrivateDatabase() { // keeps the database blocked even if the coordinator is started with other settings
		dirs = append(dirs, e.Data.Coordinator)
	}
	if e.System() {
		for _, p := range Instances() {
			dirs = append(dirs, p.Public(""))
		}
	}
	return dirs
}

// CheckBlocked returns an error with the reason given to [Existing.Block] if the services
// at p are blocked.
func (p Place) CheckBlocked() error {
	if err := config.CheckBlocked(p.Public("")); err != nil {
		return err
	}
	return config.CheckBlocked(p.state(coordinatorName))
}
