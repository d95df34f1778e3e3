package main

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/process"
	"github.com/reprosign/reprosign/internal/setup"
	"github.com/reprosign/reprosign/internal/words"
)

func (a *app) runCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "run DIRECTORY [PROCESS...]",
		Short: "Run the processes of an installation in a directory",
		Long: `Run the processes of an installation that reprosign init or reprosign join made in a directory. The command starts
them again if they end, and writes their logs to standard output. Ctrl-C ends all of them in order.

The file processes.toml in the directory lists the processes. Name some of them if the others run on another machine.`,
		Example: `  reprosign run ./reprosign
  reprosign run ./reprosign coordinator dashboard`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			dir, err := filepath.Abs(args[0])
			if err != nil {
				return err
			}
			list, err := setup.ReadProcesses(dir)
			if err != nil {
				return err
			}
			if list, err = choose(list, args[1:]); err != nil {
				return err
			}
			var programs []process.Kept
			for _, p := range list {
				path, err := process.Beside(p.Program)
				if err != nil {
					return err
				}
				programs = append(programs, process.Kept{Name: p.Name, Program: path, Args: p.Args, Health: p.Health})
			}
			a.hint("starting %s; Ctrl-C ends all of them", words.Count(len(programs), "process"))
			return process.Keep(ctx, a.stdout, programs, func() { a.printStep("ok", "all processes are ready") })
		}),
	}
}

// choose returns the processes that are named, in the order of the list; all if none is.
func choose(list []setup.Process, names []string) ([]setup.Process, error) {
	if len(names) == 0 {
		return list, nil
	}
	var known []string
	for _, p := range list {
		known = append(known, p.Name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, failure.Usagef("no process is called %s; there are %s", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(list, func(p setup.Process) bool { return !slices.Contains(names, p.Name) }), nil
}
