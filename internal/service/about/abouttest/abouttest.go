// Package abouttest checks the help of programs.
package abouttest

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/internal/service/about"
)

// maxFlagsInGroup is about as many flags as fit one screen.
const maxFlagsInGroup = 16

// WantShortGroups fails a test if the help of a command, or of a command below it, lists too many
// flags under one heading, or lists a flag twice.
func WantShortGroups(t *testing.T, cmd *cobra.Command) {
	t.Helper()
	cmd.InitDefaultHelpFlag()
	listed := map[string]bool{}
	for _, group := range about.FlagGroups(cmd) {
		count := 0
		group.Flags.VisitAll(func(f *pflag.Flag) {
			if listed[f.Name] {
				t.Errorf("%s: --%s is in two groups", cmd.CommandPath(), f.Name)
			}
			listed[f.Name] = true
			count++
		})
		if count > maxFlagsInGroup {
			t.Errorf("%s: %q has %d flags, want at most %d; see about.GroupFlags", cmd.CommandPath(), group.Heading, count, maxFlagsInGroup)
		}
	}
	for _, below := range cmd.Commands() {
		WantShortGroups(t, below)
	}
}
