package console

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// ErrUnexpectedArgument indicates that a command received too many arguments.
var ErrUnexpectedArgument = errors.New("unexpected argument")

// ExplainUsage adds advice to cobra's errors about an unknown flag, a missing required flag
// or a wrong number of arguments, and rewords the last kind. It returns other errors
// unchanged. Most of these errors have no type, so it matches their texts.
func ExplainUsage(cmd *cobra.Command, err error) error {
	if err == nil {
		return nil
	}
	_, unknownFlag := errors.AsType[*pflag.NotExistError](err)
	text := err.Error()
	switch {
	case unknownFlag:
		return failure.Advise(err, "%s --help lists the flags", cmd.CommandPath())
	case strings.HasPrefix(text, "required flag(s) "):
		return describeMissingFlags(cmd, err)
	case strings.Contains(text, " arg(s), "), strings.HasPrefix(text, "unknown command ") && !cmd.HasSubCommands():
		return adviseUsage(cmd, wrongArguments(cmd))
	}
	return err
}

// adviseUsage adds the usage line of a command to an error.
func adviseUsage(cmd *cobra.Command, err error) error {
	err = failure.Advise(err, "%s --help has examples", cmd.CommandPath())
	return failure.Advise(err, "usage: %s", cmd.UseLine())
}

// wrongArguments returns an error that names the first surplus argument of cmd, or reports
// that an argument is missing.
func wrongArguments(cmd *cobra.Command) error {
	args := cmd.Flags().Args()
	// Find the longest prefix of args that cmd accepts. The argument after it is the first
	// surplus one.
	for n, arg := range slices.Backward(args) {
		if cmd.ValidateArgs(args[:n]) == nil {
			return fmt.Errorf("%w %q", ErrUnexpectedArgument, arg)
		}
	}
	return errors.New("an argument is missing")
}

// describeMissingFlags adds the help of each required flag that was not given.
func describeMissingFlags(cmd *cobra.Command, err error) error {
	var missing []*pflag.Flag
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Annotations[cobra.BashCompOneRequiredFlag] != nil && !f.Changed {
			missing = append(missing, f)
		}
	})
	for _, f := range slices.Backward(missing) { // the last advice is printed first
		_, help := pflag.UnquoteUsage(f)
		err = failure.Advise(err, "pass --%s: %s", f.Name, help)
	}
	return err
}
