package program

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
	"github.com/reprosign/reprosign/internal/service/program/about"
)

// UsageError is an error in what a person typed or configured.
type UsageError struct{ Err error }

// Error implements error.
func (u *UsageError) Error() string { return u.Err.Error() }

// Unwrap implements errors.Unwrap.
func (u *UsageError) Unwrap() error { return u.Err }

// ExitError is an error for which the program ends with a status of its own.
type ExitError struct {
	Status int
	Err    error
}

// Error implements error.
func (e *ExitError) Error() string { return e.Err.Error() }

// Unwrap implements errors.Unwrap.
func (e *ExitError) Unwrap() error { return e.Err }

// Main runs a command until it returns; SIGINT and SIGTERM end its context, and a second
// signal ends the program at once. Main returns the exit status: 0, or one of package failure or
// of an [ExitError] after it has printed the error on standard error.
func Main(cmd *cobra.Command) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	addHelp(cmd)
	about.Prepare(cmd, os.Args[1:])
	context.AfterFunc(ctx, stop)
	begun := false
	beforeRun(cmd, func() { begun = true })
	err := cmd.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	for line := range strings.Lines(err.Error()) {
		fmt.Fprintln(cmd.ErrOrStderr(), "error:", escapeControl(strings.TrimRight(line, "\n")))
	}
	for _, advice := range failure.Advice(err) {
		fmt.Fprintln(cmd.ErrOrStderr(), "hint:", escapeControl(advice))
	}
	var wrong *UsageError
	var exit *ExitError
	switch {
	case ctx.Err() != nil:
		return failure.Interrupted
	case !begun || errors.As(err, &wrong):
		return failure.Usage
	case errors.As(err, &exit):
		return exit.Status
	default:
		return failure.Failed
	}
}

// escapeControl shows control characters, which settings of others may hold, as text. A terminal
// would obey them.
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

// beforeRun has each command call begin before it runs. Errors before that are about
// arguments and flags.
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

// NoArguments refuses all arguments of a command. If one is like the name of a command
// below it, the error says so.
func NoArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	err := fmt.Errorf("unknown command %q for %q", args[0], cmd.CommandPath())
	if cmd.SuggestionsMinimumDistance == 0 {
		cmd.SuggestionsMinimumDistance = 2 // cobra's own default, which it sets later
	}
	if like := cmd.SuggestionsFor(args[0]); len(like) > 0 {
		return fmt.Errorf("%w; did you mean %s?", err, strings.Join(like, " or "))
	}
	return err
}

// Require marks flags without which a command does nothing.
func Require(cmd *cobra.Command, flags ...string) {
	for _, f := range flags {
		if err := cmd.MarkFlagRequired(f); err != nil {
			panic(err) // there is no such flag
		}
	}
}

// Command returns a command without arguments that calls run with its settings. They
// come from the defaults, the TOML file of --config, the environment and the flags, see
// package config. With --print-config the command only prints the settings.
func Command[S any](environ []string, name, short string, defaults S, run func(ctx context.Context, settings S) error) *cobra.Command {
	var file string
	var show bool
	cmd := &cobra.Command{
		Use:           name,
		Short:         short,
		Args:          NoArguments,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	cmd.Flags().StringVar(&file, "config", "", "configuration file (TOML)")
	cmd.Flags().BoolVar(&show, "print-config", false, "print the configuration in use, without secrets, and exit")
	if err := config.Flags(cmd.Flags(), defaults); err != nil {
		panic(err) // settings are no struct, seen at the first start
	}
	groupSettings(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		settings, err := config.Load(config.Source{File: file, Environ: environ, Flags: cmd.Flags()}, defaults)
		if err != nil {
			return &UsageError{err}
		}
		if show {
			text, err := config.Effective(settings)
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), text)
			return err
		}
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
	What    string // what it names
}

// CheckRequired reports all settings that are missing, in one error.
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
