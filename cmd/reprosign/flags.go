package main

import (
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// complete offers the words of a flag to the shell.
func complete(cmd *cobra.Command, flag string, choices ...string) {
	if err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // there is no such flag, or it has completions already
	}
}

// formsAnnotation holds the values that -o accepts.
const formsAnnotation = "forms"

// outputFlag defines -o; the first form is the default.
func outputFlag(cmd *cobra.Command, output *string, forms ...string) {
	cmd.Flags().StringVarP(output, "output", "o", forms[0], "output format: "+words.Or(forms))
	cmd.Flags().Lookup("output").Annotations = map[string][]string{formsAnnotation: forms}
	complete(cmd, "output", forms...)
}

// checkOutput checks the value of -o, if the command has that flag. [app.do] calls it.
func checkOutput(cmd *cobra.Command) error {
	f := cmd.Flags().Lookup("output")
	if f == nil {
		return nil
	}
	return oneOf(f.Name, f.Value.String(), f.Annotations[formsAnnotation]...)
}

// oneOf checks the value of a flag that names one of a few.
func oneOf(flag, value string, allowed ...string) error {
	if slices.Contains(allowed, value) {
		return nil
	}
	return failure.Usagef("--%s is %q, must be %s", flag, value, words.Or(allowed))
}

// durationFlag defines a flag for a duration, which may be in days.
func durationFlag(cmd *cobra.Command, value *time.Duration, name string, usual time.Duration, help string) {
	*value = usual
	cmd.Flags().Var((*durationValue)(value), name, help)
}

type durationValue time.Duration

// Set implements pflag.Value.
func (d *durationValue) Set(text string) error {
	parsed, err := policy.ParseDuration(text)
	*d = durationValue(parsed)
	return err
}

// String implements pflag.Value.
func (d *durationValue) String() string { return time.Duration(*d).String() }

// Type implements pflag.Value.
func (*durationValue) Type() string { return "duration" }
