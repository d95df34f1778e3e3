package main

// This file passes the command line to package usage, which adds advice to the errors of
// all commands.

import (
	"cmp"
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/cmd/internal/verifycmd"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/admin/usage"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// describeCommand describes the command line of cmd, and the settings loaded so far, for
// package usage.
func (a *app) describeCommand(cmd *cobra.Command) usage.Command {
	c := usage.Command{
		Path: cmd.CommandPath(), Args: cmd.Flags().Args(), Flags: map[string]string{},
		Trust: a.settings.Trust, Downloaded: a.downloaded.Load(), Owner: a.keyOwner(),
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) { c.Flags[f.Name] = f.Value.String() })
	c.Key = cmp.Or(c.Flags["key"], a.settings.Key)
	c.Config, _ = a.configFile() // loadSettings reports its error
	return c
}

// explainMistake returns err, the error of cmd, with advice that is derived from line, the
// command line. If a.argsParsed is false, the command failed before its action began, and
// the result is a usage error.
func (a *app) explainMistake(cmd *cobra.Command, line []string, err error) error {
	if !a.argsParsed {
		err = console.ExplainUsage(cmd, preferUnknownCommand(cmd, err))
	}
	c := a.describeCommand(cmd)
	c.Line = line
	if errors.Is(err, console.ErrUnexpectedArgument) {
		err = c.AdviseSeveralValues(err, repeatableFlags(cmd))
	}
	if !a.argsParsed {
		return failure.New(failure.Usage, c.Explain(err))
	}
	// Blame the missing configuration only if the command uses the bus. Somebody who only
	// verifies files needs no configuration.
	usesBus := cmd.Flags().Lookup("nats-url") != nil
	if errors.Is(err, verifycmd.ErrNoTrust) && usesBus && a.isUnconfigured() {
		return usage.NoConfiguration("no trust file", "--trust FILE")
	}
	return c.Explain(err)
}

// preferUnknownCommand returns an error about an unknown subcommand if there is one, and
// otherwise err. cobra would first report the flags that follow the unknown subcommand.
func preferUnknownCommand(cmd *cobra.Command, err error) error {
	needsArguments := cmd.ValidateArgs(nil) != nil // Then its first argument is not the name of a command.
	if !cmd.HasSubCommands() || needsArguments {
		return err
	}
	unknown := cmd.ValidateArgs(cmd.Flags().Args())
	switch {
	case unknown == nil:
		return err
	case cmd.HasParent():
		return failure.Advise(unknown, "`%s --help` lists the commands", cmd.CommandPath())
	}
	return failure.Advise(unknown, "`reprosign help all` lists the commands")
}

// repeatableFlags returns the flags that may be given several times, in each of their spellings.
func repeatableFlags(cmd *cobra.Command) []string {
	var spellings []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if _, repeatable := f.Value.(pflag.SliceValue); !repeatable {
			return
		}
		spellings = append(spellings, "--"+f.Name)
		if f.Shorthand != "" {
			spellings = append(spellings, "-"+f.Shorthand)
		}
	})
	return spellings
}

// isUnconfigured reports whether there is no configuration file, and no variable or flag names a bus.
func (a *app) isUnconfigured() bool {
	file, err := a.configFile()
	return err == nil && file == "" && a.settings.NATS.URL == ""
}

// startAdvice returns advice on starting the installation that the configuration file
// belongs to. It returns "" unless that installation is in a single directory and appears
// to be stopped.
func (a *app) startAdvice() string {
	file, _ := a.configFile() // an error here would already have ended the command
	dir := usage.StoppedInstallation(file)
	if dir == "" {
		return ""
	}
	return "the installation is not running; start it with: reprosign run " + shellPath(dir)
}

// newAddressAdvice returns advice on updating the configuration after the bus has moved to
// another address. It returns "" unless a publisher has joined in the directory of the
// configuration file.
func (a *app) newAddressAdvice() string {
	file, _ := a.configFile() // an error here would already have ended the command
	if file == "" {
		return ""
	}
	return setup.NewAddressAdvice(filepath.Dir(file))
}

// withDirFlag lets cmd accept its first argument as the flag --dir, as init does. It
// returns cmd.
func withDirFlag(cmd *cobra.Command) *cobra.Command {
	dir := cmd.Flags().String("dir", "", "directory of the installation, in place of the argument DIRECTORY")
	withDir := func(args []string) []string {
		if *dir == "" {
			return args
		}
		return append([]string{*dir}, args...)
	}
	check, run := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error { return check(cmd, withDir(args)) }
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return run(cmd, withDir(args)) }
	return cmd
}
