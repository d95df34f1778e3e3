package main

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/words"
)

func (a *app) runCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "run DIRECTORY [PROCESS...]",
		Short: "Run the processes of an installation in a directory",
		Long: `Run the processes of an installation that reprosign init or reprosign join created in a directory. The command
starts them in order, and restarts them if they exit. Ctrl-C stops all of them.

At a terminal it shows only their warnings and errors, and keeps their whole logs in DIRECTORY/state/run/PROCESS.log.
Otherwise, for example under systemd or in a pipe, it writes the whole logs to standard output.

To restart one process, such as the signer after a change of its settings, end it with kill PID. Its log line
"program started" has the PID.

The command says when all processes are ready, or else why nothing can be signed. In that case it keeps running, so
that you can fix the problem.

The file processes.toml in the directory lists the processes. Name some of them if the others run on another machine.`,
		Example: `  reprosign run ./reprosign
  reprosign run ./reprosign coordinator dashboard`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			unlock, err := setup.LockRun(args[0], args[1:])
			if err != nil {
				return err
			}
			defer unlock()
			programs, err := setup.Programs(ctx, args[0], args[1:])
			if err != nil {
				return err
			}
			if _, err := a.closeDashboard(setup.Place{Dir: args[0]}); err != nil {
				return err
			}
			a.Notef("starting %s; Ctrl-C stops all of them", words.Count(len(programs), "process"))
			if console.IsTerminal(a.Stdout) {
				a.Notef("their logs are in %s", filepath.Dir(string(setup.LogOf(args[0], programs[0].Name))))
				for i, p := range programs {
					programs[i].Log = setup.LogOf(args[0], p.Name)
				}
			}
			return a.supervise(ctx, args[0], programs)
		}),
	}
}
