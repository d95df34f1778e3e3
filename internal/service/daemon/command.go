package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/about"
)

// UsageError is an error in the command line or the configuration.
type UsageError struct{ Err error }

// Error implements error.
func (u *UsageError) Error() string { return u.Err.Error() }

// Unwrap returns u.Err.
func (u *UsageError) Unwrap() error { return u.Err }

// ExitError is an error that makes the program exit with Status.
type ExitError struct {
	Status int
	Err    error
}

// Error implements error.
func (e *ExitError) Error() string { return e.Err.Error() }

// Unwrap returns e.Err.
func (e *ExitError) Unwrap() error { return e.Err }

// Main runs cmd and returns the exit status. SIGINT and SIGTERM cancel the command's
// context, and a second signal ends the program at once. If the command fails, Main prints
// the error to standard error, and returns one of the statuses of package failure, or the
// status of an [ExitError].
func Main(cmd *cobra.Command) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	addHelp(cmd)
	about.Prepare(cmd, os.Args[1:])
	// After the first signal, restore the default handling, so that a second signal ends
	// the program.
	context.AfterFunc(ctx, stop)
	hasBegun := false
	beforeRun(cmd, func() { hasBegun = true })
	err := cmd.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	for line := range strings.Lines(words.HideSecrets(err.Error())) {
		fmt.Fprintln(cmd.ErrOrStderr(), "error:", escapeControl(strings.TrimRight(line, "\n")))
	}
	for _, advice := range failure.Advice(err) {
		fmt.Fprintln(cmd.ErrOrStderr(), "hint:", escapeControl(words.HideSecrets(advice)))
	}
	var usage *UsageError
	var exit *ExitError
	switch {
	case ctx.Err() != nil:
		return failure.Interrupted
	case !hasBegun || errors.As(err, &usage):
		return failure.Usage
	case errors.As(err, &exit):
		return exit.Status
	default:
		return failure.Failed
	}
}

// escapeControl replaces non-printable characters in text with Go escapes. Settings from
// other parties may contain control characters, which a terminal would interpret.
func escapeControl(text string) string {
	var out strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return out.String()
}

// beforeRun makes cmd and all its subcommands call begin before they run. An error that
// occurs before that call is about arguments or flags.
func beforeRun(cmd *cobra.Command, begin func()) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			begin()
			return run(cmd, args)
		}
	}
	for _, c := range cmd.Commands() {
		beforeRun(c, begin)
	}
}

// NoArguments is a [cobra.PositionalArgs] that rejects all arguments. If the first argument
// resembles the name of a subcommand, the error suggests that subcommand.
func NoArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	err := fmt.Errorf("unknown command %q for %q", args[0], cmd.CommandPath())
	if cmd.SuggestionsMinimumDistance == 0 {
		cmd.SuggestionsMinimumDistance = 2 // cobra's own default, which it sets later
	}
	if suggestions := cmd.SuggestionsFor(args[0]); len(suggestions) > 0 {
		return fmt.Errorf("%w; did you mean %s?", err, strings.Join(suggestions, " or "))
	}
	return err
}

// Require marks flags as required. It panics if cmd lacks one of them.
func Require(cmd *cobra.Command, flags ...string) {
	for _, f := range flags {
		if err := cmd.MarkFlagRequired(f); err != nil {
			panic(err) // there is no such flag
		}
	}
}

// Command returns a command without arguments that loads its settings and calls run with
// them. The settings come from defaults, the TOML file of --config, the environment and the
// flags; see package config. With --print-config the command only prints the settings.
func Command[S any](environ []string, name, short string, defaults S, run func(ctx context.Context, settings S) error) *cobra.Command {
	var file string
	var printConfig bool
	cmd := &cobra.Command{
		Use:           name,
		Short:         short,
		Args:          NoArguments,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	cmd.Flags().StringVar(&file, "config", "", "configuration file (TOML)")
	cmd.Flags().BoolVar(&printConfig, "print-config", false, "print the configuration in use, without secrets, and exit")
	if err := config.Flags(cmd.Flags(), defaults); err != nil {
		panic(err) // S is not a struct, which the first start reveals
	}
	groupSettings(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		settings, err := config.Load(config.Source{File: file, Environ: environ, Flags: cmd.Flags()}, defaults)
		if err != nil {
			return &UsageError{err}
		}
		if printConfig {
			text, err := config.Effective(settings)
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), text)
			return err
		}
		// When an installation is moved or restored, a marker file beside the configuration
		// keeps its services from starting.
		if file != "" {
			if err := config.CheckBlocked(filepath.Dir(file)); err != nil {
				return err
			}
		}
		return run(cmd.Context(), settings)
	}
	return cmd
}

// Required is a setting without which a program does not start.
type Required struct {
	Setting string // as in the configuration file
	Value   string
	What    string // what the setting specifies, for the error message
}

// CheckRequired returns a [UsageError] that lists all settings with an empty Value, or nil
// if there are none.
func CheckRequired(settings ...Required) error {
	var missing []error
	for _, s := range settings {
		if s.Value == "" {
			missing = append(missing, fmt.Errorf("setting %s is missing: it names %s", s.Setting, s.What))
		}
	}
	if missing == nil {
		return nil
	}
	return &UsageError{errors.Join(missing...)}
}
