package console

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Complete registers choices as the shell completions of flag.
func Complete(cmd *cobra.Command, flag string, choices ...string) {
	if err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // there is no such flag, or it has completions already
	}
}

// formsAnnotation is the key of the flag annotation that lists the values that -o accepts.
const formsAnnotation = "forms"

// OutputFlag defines the flag -o, which accepts the output formats in forms. The first is
// the default.
func OutputFlag(cmd *cobra.Command, output *string, forms ...string) {
	cmd.Flags().StringVarP(output, "output", "o", forms[0], "output format: "+words.Or(forms))
	cmd.Flags().Lookup("output").Annotations = map[string][]string{formsAnnotation: forms}
	Complete(cmd, "output", forms...)
}

// CheckOutput checks the value of -o, if the command has that flag.
func CheckOutput(cmd *cobra.Command) error {
	f := cmd.Flags().Lookup("output")
	if f == nil {
		return nil
	}
	return OneOf(f.Name, f.Value.String(), f.Annotations[formsAnnotation]...)
}

// OneOf returns a usage error unless value, given for flag, is in allowed.
func OneOf(flag, value string, allowed ...string) error {
	if slices.Contains(allowed, value) {
		return nil
	}
	return failure.Usagef("--%s is %q, must be %s", flag, value, words.Or(allowed))
}

// RefuseEmpty returns an error if one of the named flags was given with an empty value, as
// happens with an unset shell variable.
func RefuseEmpty(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
			return fmt.Errorf("--%s is empty", name)
		}
	}
	return nil
}
