package main

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/about"
)

// app is one run of the program.
type app struct {
	console.Console

	stdin      io.Reader
	argsParsed bool // the arguments were valid, and the command's action has started
}

// run runs the program with the given arguments and standard streams, and returns its exit
// status.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	a := &app{
		Console: console.Console{Stdout: stdout, Stderr: stderr, NoColor: os.Getenv("NO_COLOR") != "", RewordHint: rewordHint},
		stdin:   stdin,
	}
	err := a.execute(ctx, args)
	if err != nil {
		a.Report(err)
	}
	return failure.StatusOf(err)
}

// execute parses args and runs the command that they select. The root command verifies
// files.
func (a *app) execute(ctx context.Context, args []string) error {
	root := a.verifyCommand()
	root.AddCommand(a.installCommands()...)
	if root.HasSubCommands() {
		root.Long = "To have apt or pacman verify packages before they install them, see reprosign-verify enable --help.\n\n" + root.Long
	}
	root.PersistentFlags().StringVar(&a.Color, "color", "auto", "auto, always or never")
	root.SilenceErrors = true
	root.SilenceUsage = true
	about.Prepare(root, args)
	root.SetArgs(args)
	root.SetIn(a.stdin)
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if a.argsParsed {
		return err
	}
	err = console.ExplainUsage(cmd, err)
	// No action has run, so cobra has either rejected the arguments or run a built-in
	// command such as help. If args contain --trust, the caller meant to verify a file,
	// which may be named "help" or like a subcommand. Fail in that case, so that a script
	// does not take the exit status 0 for a verification. The advice fits if a built-in
	// command succeeded, or if cobra chose a subcommand that has no flag --trust.
	if slices.ContainsFunc(args, isTrustFlag) && (err == nil || cmd.Flags().Lookup("trust") == nil) {
		if err == nil {
			err = errors.New("nothing was verified")
		}
		err = failure.Advise(err, "if a file has the name of a command or a flag, write ./ before it")
	}
	// This returns nil if err is nil.
	return failure.New(failure.Usage, err)
}

func isTrustFlag(arg string) bool { return arg == "--trust" || strings.HasPrefix(arg, "--trust=") }

// runE wraps action as a cobra RunE function. It validates the common flags and then sets
// argsParsed, so that execute reports any earlier error as a usage error.
func (a *app) runE(action func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := console.OneOf("color", a.Color, "auto", "always", "never"); err != nil {
			return err
		}
		if err := console.CheckOutput(cmd); err != nil {
			return err
		}
		a.argsParsed = true
		return action(cmd.Context(), args)
	}
}
