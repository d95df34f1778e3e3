package main

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// warnOfIgnoredValues warns about each string flag that was given several times with
// different values. The warning omits the values, because the user may have typed a secret
// instead of a file name.
func (a *app) warnOfIgnoredValues(cmd *cobra.Command) {
	flags := cmd.Flags()
	values := map[string][]string{}
	// cobra has accepted this command line, so neither call can fail. ParseAll parses it
	// again without setting any flag.
	_, line, _ := cmd.Root().Find(a.commandLine)
	_ = flags.ParseAll(line, func(f *pflag.Flag, value string) error {
		values[f.Name] = append(values[f.Name], value)
		return nil
	})
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "string" && len(slices.Compact(values[f.Name])) > 1 {
			a.Warnf("--%s takes one value, so all but the last are ignored; run the command once for each value", f.Name)
		}
	})
}
