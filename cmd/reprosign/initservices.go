package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/process"
	"github.com/reprosign/reprosign/internal/setup"
)

// unitPaths are where packages and people install units.
var unitPaths = []string{"/etc/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"}

// checkUnits makes sure that the package of reprosign has brought its units.
func checkUnits(plan setup.Plan) error {
	planned := map[string]bool{}
	for _, f := range plan.Files {
		planned[filepath.Base(f.Path)] = true
	}
	for _, s := range plan.Services {
		unit := s.Template()
		if planned[unit] {
			continue
		}
		found := false
		for _, dir := range unitPaths {
			_, err := os.Stat(filepath.Join(dir, unit))
			found = found || err == nil
		}
		if !found {
			return failure.Advise(fmt.Errorf("systemd has no %s", unit),
				"install the package of reprosign, or the files in deploy/systemd; or give --dir for an installation without services")
		}
	}
	return nil
}

// servicesPatience is how long init waits for services. The database needs some seconds.
const servicesPatience = time.Minute

// startServices enables the units, starts them, and waits until they are ready: the command that
// init names next needs them. Units that run are left alone.
func (a *app) startServices(ctx context.Context, plan setup.Plan) error {
	systemctl := func(ctx context.Context, args ...string) error {
		return process.Run(ctx, process.Streams{Stdout: a.stderr, Stderr: a.stderr}, "systemctl", args...)
	}
	var units []string
	for _, s := range plan.Services {
		units = append(units, s.Unit)
	}
	err := systemctl(ctx, "daemon-reload")
	if err == nil {
		err = systemctl(ctx, append([]string{"enable"}, units...)...)
	}
	if err == nil {
		err = systemctl(ctx, append([]string{"start", "--no-block"}, units...)...)
	}
	if err != nil {
		return failure.Advise(err, "everything is installed; start the services by hand, or run reprosign init again")
	}
	a.hint("waiting until the services are ready")
	waiting, stop := context.WithTimeout(ctx, servicesPatience)
	defer stop()
	if err := systemctl(waiting, append([]string{"start"}, units...)...); err != nil && ctx.Err() == nil {
		a.warn("not all services are ready; systemd goes on starting them, and journalctl -n 50 -u 'reprosign-*' says what is missing")
	}
	return ctx.Err()
}
