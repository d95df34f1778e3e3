package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
)

// unitPaths are where packages and people install units.
var unitPaths = []string{unitPath, "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"}

// checkUnits returns an error if a systemd unit of plan is neither installed nor among the
// files of plan.
func checkUnits(plan Plan) error {
	planned := map[string]bool{}
	for _, f := range plan.Files {
		planned[filepath.Base(f.Path)] = true
	}
	for _, s := range plan.Services {
		unit := s.Template()
		installed := slices.ContainsFunc(unitPaths, func(dir string) bool { return osfile.Exists(filepath.Join(dir, unit)) })
		if !planned[unit] && !installed {
			return failure.Advise(fmt.Errorf("the systemd unit %s is not installed", unit),
				"install the reprosign package, or the files in deploy/systemd; or pass --dir for an installation without services")
		}
	}
	return nil
}

// servicesTimeout is how long init waits for services. The database needs some seconds.
const servicesTimeout = time.Minute

// startServices enables and starts the units of plan, and waits up to servicesTimeout until
// they are ready, because the user's next command needs them. It only warns if they are
// not. Running units are left alone.
func (i Installer) startServices(ctx context.Context, plan Plan) error {
	var units []string
	for _, s := range plan.Services {
		units = append(units, s.Unit)
	}
	if err := i.launch(ctx, units); err != nil {
		return err
	}
	i.Note("waiting until the services are ready")
	waiting, stop := context.WithTimeout(ctx, servicesTimeout)
	defer stop()
	if err := i.systemctl(waiting, append([]string{"start"}, units...)...); err != nil && ctx.Err() == nil {
		i.Warn("not all services are ready; systemd keeps starting them, and journalctl -n 50 -u 'reprosign-*' says what is missing")
	}
	return ctx.Err()
}

// launch enables and starts units, and does not wait for them.
func (i Installer) launch(ctx context.Context, units []string) error {
	err := i.systemctl(ctx, "daemon-reload")
	if err == nil {
		err = i.systemctl(ctx, append([]string{"enable"}, units...)...)
	}
	if err == nil {
		err = i.systemctl(ctx, append([]string{"start", "--no-block"}, units...)...)
	}
	return failure.Advise(err, "everything is installed; start the services manually, or run this command again")
}

func (i Installer) systemctl(ctx context.Context, args ...string) error {
	return process.Run(ctx, process.Streams{Stdout: i.Output, Stderr: i.Output}, "systemctl", args...)
}

// HSMTimers returns the timer unit that backs up the installation's NetHSM, or nil if this
// machine has no passphrase for the NetHSM's backup user. The software HSM needs no timer,
// because a backup of the machine has its keys.
func (in Installation) HSMTimers() []string {
	if in.HSM == SoftwareHSM || !osfile.NameExists(in.HSMBackupUser()) {
		return nil
	}
	return []string{hsmBackupTimer}
}

// ErrNoService means that the signer is not a systemd service on this machine.
var ErrNoService = errors.New("the signer is not a service of this machine")

// Restart makes systemd restart the signer if it is running, and does not wait for that. It
// returns [ErrNoService] if systemd is not running, or the signer's settings are not in
// [SystemSettings].
func (s *Signer) Restart(ctx context.Context) error {
	if s.Place().Dir != SystemSettings || !osfile.NameExists(systemdRunDir) {
		return ErrNoService
	}
	return process.Run(ctx, process.Streams{}, "systemctl", "try-restart", "--no-block", signerUnit)
}

// unitPath is where an administrator's units and changes to units are.
const unitPath = "/etc/systemd/system"
