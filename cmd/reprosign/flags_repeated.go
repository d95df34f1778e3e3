package main

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// checkRepeatedFlags refuses a string flag that was given several times with different
// values, because only the last would count. The error omits the values, because the user
// may have typed a secret instead of a file name.
func (a *app) checkRepeatedFlags(cmd *cobra.Command) error {
	values := map[string]string{}
	// cobra has accepted this command line, so Find cannot fail. ParseAll parses the line
	// again without setting any flag.
	_, line, _ := cmd.Root().Find(a.commandLine)
	var repeated string
	_ = cmd.Flags().ParseAll(line, func(f *pflag.Flag, value string) error {
		earlier, seen := values[f.Name]
		if seen && earlier != value && f.Value.Type() == "string" {
			repeated = f.Name
		}
		values[f.Name] = value
		return nil
	})
	if repeated != "" {
		return failure.Advise(failure.Usagef("--%s takes one value, but has several", repeated), "run the command once for each value")
	}
	return nil
}
