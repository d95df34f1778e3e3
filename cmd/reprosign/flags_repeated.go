package main

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// warnOfIgnoredValues names each flag that takes one text, but was given different texts. The warning has no
// values, because somebody may have typed a secret in place of a file's name.
func (a *app) warnOfIgnoredValues(cmd *cobra.Command) {
	flags := cmd.Flags()
	values := map[string][]string{}
	// cobra has accepted this line, so neither call can fail. ParseAll reads it again without setting any flag.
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
