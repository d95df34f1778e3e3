package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

func (a *app) runCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "run DIRECTORY [PROCESS...]",
		Short: "Run the processes of an installation in a directory",
		Long: `Run the processes of an installation that reprosign init or reprosign join created in a directory. The command
restarts them if they exit, and writes their logs to standard output. Ctrl-C stops all of them in order.

To restart one process, such as the signer after a change of its settings, end it with kill PID. Its log line
"program started" has the PID.

It says when all are ready, or else why nothing can be signed. It keeps running then, so that you can repair that.

The file processes.toml in the directory lists the processes. Name some of them if the others run on another machine.`,
		Example: `  reprosign run ./reprosign
  reprosign run ./reprosign coordinator dashboard`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			release, err := setup.LockRun(args[0], args[1:])
			if err != nil {
				return err
			}
			defer release()
			programs, err := setup.Programs(ctx, args[0], args[1:])
			if err != nil {
				return err
			}
			a.Hintf("starting %s; Ctrl-C stops all of them", words.Count(len(programs), "process"))
			return a.supervise(ctx, programs)
		}),
	}
}
