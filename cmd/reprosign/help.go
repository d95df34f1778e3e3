package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// busAnnotation marks the flags for the connection to the bus. Their names do not tell: some
// commands have a --name or a --role of their own.
const busAnnotation = "bus"

// cobra has these settings only for the whole process.
func init() {
	cobra.EnableCommandSorting = false // the most used commands come first
	cobra.AddTemplateFunc("ownFlags", func(all *pflag.FlagSet) string { return flagUsages(all, false) })
	cobra.AddTemplateFunc("busFlags", func(all *pflag.FlagSet) string { return flagUsages(all, true) })
}

// section adds commands that the help lists under a title, in this order.
func section(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
	}
	root.AddCommand(commands...)
}

// separateBusFlags gives the flags of the bus a section of their own, in the help of all commands.
func separateBusFlags(root *cobra.Command) {
	const (
		together = `{{.LocalFlags.FlagUsages | trimTrailingWhitespaces}}`
		apart    = `{{ownFlags .LocalFlags}}{{with busFlags .LocalFlags}}

Bus Flags (usually set in the configuration file):
{{.}}{{end}}`
	)
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), together, apart, 1))
}

// flagUsages describes the flags of the bus, or all others.
func flagUsages(all *pflag.FlagSet, ofBus bool) string {
	chosen := pflag.NewFlagSet("", pflag.ContinueOnError)
	all.VisitAll(func(f *pflag.Flag) {
		if _, marked := f.Annotations[busAnnotation]; marked == ofBus {
			chosen.AddFlag(f)
		}
	})
	return strings.TrimRight(chosen.FlagUsages(), "\n")
}
