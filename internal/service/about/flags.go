package about

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// groupsAnnotation is the key of the command annotation that stores the flag groups, one on
// each line: the heading, a tab, and the names of the flags. The groups are stored on the
// command rather than on the flags, because several commands may share one flag.
const groupsAnnotation = "flag groups"

// defaultHeading is the heading of the flags that are in no group. They are listed first.
const defaultHeading = "Flags"

// GroupFlags makes the help and the manual page list the named flags of cmd under heading.
// Groups and their flags keep the order in which they are given. It panics if cmd lacks one
// of the flags.
func GroupFlags(cmd *cobra.Command, heading string, names ...string) {
	for _, name := range names {
		if cmd.Flags().Lookup(name) == nil {
			panic(fmt.Sprintf("%s has no flag --%s", cmd.CommandPath(), name))
		}
	}
	if len(names) == 0 {
		return
	}
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[groupsAnnotation] += heading + "\t" + strings.Join(names, " ") + "\n"
}

// FlagGroup holds the flags that the help lists under one heading.
type FlagGroup struct {
	Heading string
	Flags   *pflag.FlagSet
}

// FlagGroups returns the flags of cmd as its help lists them, without inherited flags. The
// first group has the flags that were not passed to [GroupFlags], and may be empty.
func FlagGroups(cmd *cobra.Command) []FlagGroup {
	all := cmd.LocalFlags()
	ungrouped := FlagGroup{defaultHeading, pflag.NewFlagSet("", pflag.ContinueOnError)}
	groups := []FlagGroup{ungrouped}
	grouped := map[string]bool{}
	for line := range strings.Lines(cmd.Annotations[groupsAnnotation]) {
		heading, names, _ := strings.Cut(line, "\t")
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.SortFlags = false
		for name := range strings.FieldsSeq(names) {
			flags.AddFlag(all.Lookup(name))
			grouped[name] = true
		}
		groups = append(groups, FlagGroup{heading, flags})
	}
	all.VisitAll(func(f *pflag.Flag) {
		if !grouped[f.Name] {
			ungrouped.Flags.AddFlag(f)
		}
	})
	return groups
}

// groupedUsage returns cobra's usage of a command, with the flags in their groups.
func groupedUsage(cmd *cobra.Command) string {
	var groups []string
	for _, group := range FlagGroups(cmd) {
		groups = append(groups, group.Heading+":\n"+group.Flags.FlagUsages())
	}
	// Cobra prints all local flags as one list. Replace that list with the groups.
	flat := defaultHeading + ":\n" + cmd.LocalFlags().FlagUsages()
	return strings.Replace(cmd.UsageString(), flat, strings.Join(groups, "\n"), 1)
}
