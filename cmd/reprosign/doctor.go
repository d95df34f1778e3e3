package main

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/doctor"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/health"
)

// doctorDocument is the JSON output of reprosign doctor.
type doctorDocument struct {
	Schema   string           `json:"schema"`
	OK       bool             `json:"ok"`
	Findings []health.Finding `json:"findings"`
}

func (a *app) doctorCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "doctor [DIRECTORY]",
		Short: "Report what is wrong or expires soon, and what to do",
		Long: `Report what is wrong with an installation, what expires within 90 days, and what to do about it. The command checks
the processes, the bus and database servers, the policy, certificates, the log, witnesses, monitors, disks, the
signing device, rebuilders, work that is waiting, and the last backups. It names the party that is at fault, and
changes nothing.

Without DIRECTORY, it examines the installation that your configuration file belongs to, or else the installation in
/etc/reprosign or ./reprosign. If the processes are systemd services, run it as root. If processes are down, it
reads their files instead. On the machine of a signer, a rebuilder or a publisher, it also asks a coordinator over
the message bus.

The exit status is 0 if nothing is wrong, 7 if there are only warnings, and 1 if something does not work.
Notes, such as the one about a software HSM, do not count.`,
		Example: `  reprosign doctor
  reprosign doctor ./reprosign -o json`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			o := a.doctorOptions(args)
			o.Run = "reprosign run " + shellPath(o.Dir)
			findings, err := doctor.Examine(ctx, o)
			if err != nil {
				return err
			}
			return a.printFindings(findings, output)
		}),
	}
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}

// doctorOptions chooses what to examine. If args names a directory, that is all. Otherwise
// it chooses the first installation in these places:
//
//   - the directory of the configuration file
//   - only if no bus is configured: /etc/reprosign, the working directory, and ./reprosign
//
// If a bus is configured, the options also let doctor connect to it.
func (a *app) doctorOptions(args []string) doctor.Options {
	if len(args) > 0 {
		return doctor.Options{Dir: args[0]}
	}
	o := doctor.Options{Trust: a.settings.Trust}
	var places []string
	if file, _ := a.configFile(); file != "" { // an error here would already have ended the command
		places = append(places, filepath.Dir(file))
	}
	if a.settings.NATS.URL != "" {
		// Report an unreachable bus at once, without retries.
		o.Connect, a.settings.NATS.Patience = a.connect, 0
	} else { // a configuration that names a bus may belong to an installation on another machine
		places = append(places, setup.SystemSettings, ".", "reprosign")
	}
	for _, dir := range places {
		if o.Dir == "" && doctor.IsInstallation(dir) {
			o.Dir = dir
		}
	}
	// Include the rebuilders that this machine runs for other installations in two cases:
	// the system-wide installation was chosen, or neither an installation nor a bus was
	// found.
	if o.Dir == setup.SystemSettings || o.Dir == "" && o.Connect == nil {
		o.Further = setup.Instances()
	}
	return o
}

// printFindings prints findings in the format output. If there is a warning or worse, it
// returns an error that carries the exit status.
func (a *app) printFindings(findings []health.Finding, output string) error {
	worst := health.Worst(findings)
	if output == "json" {
		if err := a.PrintJSON(doctorDocument{"reprosign/doctor/v1", !worst.AtLeast(health.Warning), findings}); err != nil {
			return err
		}
	} else {
		a.printBrief(findings)
	}
	switch worst {
	case health.Stopped:
		return failure.Newf(failure.Failed, "%s", health.Consequence(findings...))
	case health.Problem:
		return failure.Newf(failure.Failed, "a part of the installation does not work")
	case health.Warning:
		return failure.Newf(failure.Alarm, "the installation needs attention soon")
	default:
		return nil
	}
}

func (a *app) printBrief(findings []health.Finding) {
	for _, f := range doctor.Brief(findings) {
		a.PrintStep(string(f.Level), f.Summary())
		if f.Advice != "" {
			a.Printf("  %s", f.Advice)
		}
	}
}
