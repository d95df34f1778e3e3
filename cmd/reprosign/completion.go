package main

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// indexRules lists the rules that say which packages of an index must have been rebuilt.
var indexRules = []string{string(attest.IndexReport), string(attest.IndexNew), string(attest.IndexAll)}

// addCompletions registers shell completions for the flags of cmd and its subcommands. A
// completion that a command has already registered is kept.
func (a *app) addCompletions(cmd *cobra.Command) {
	add := func(f *pflag.Flag) {
		complete := a.completionOf(cmd, f)
		if complete != nil {
			_ = cmd.RegisterFlagCompletionFunc(f.Name, complete) // it fails only if the flag has a completion
		}
	}
	cmd.Flags().VisitAll(add)
	cmd.PersistentFlags().VisitAll(add)
	for _, subcommand := range cmd.Commands() {
		a.addCompletions(subcommand)
	}
}

// completionOf returns the completion function for the flag f of cmd, or nil if its values
// are not known.
func (a *app) completionOf(cmd *cobra.Command, f *pflag.Flag) cobra.CompletionFunc {
	if f.Name == "suite" {
		return a.completeSuite
	}
	choices := choicesOf(cmd, f)
	if choices == nil {
		return nil
	}
	return cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp)
}

// choicesOf returns the fixed values of flags that mean the same in several commands.
func choicesOf(cmd *cobra.Command, f *pflag.Flag) []string {
	switch f.Name {
	case "color":
		return []string{"auto", "always", "never"}
	case "output", "log-format":
		return []string{"text", "json"}
	case "log-level":
		return []string{"debug", "info", "warn", "error"}
	case "role":
		return []string{string(bus.RolePublisher), string(bus.RoleRebuilder)}
	case "rule":
		return indexRules
	case "key-type":
		return []string{string(setup.Ed25519), string(setup.RSA4096)}
	case "snapshots", "buildinfo":
		return []string{"debian", "none"}
	case "repository":
		return withNoneForInit(cmd, repositoryFormats())
	case "hsm":
		return withNoneForInit(cmd, []string{setup.SoftwareHSM, "gpg-agent"})
	}
	return nil
}

// withNoneForInit adds the value with which init leaves out a part of an installation.
func withNoneForInit(cmd *cobra.Command, choices []string) []string {
	if cmd.Name() == "init" {
		return append(choices, "none")
	}
	return choices
}

func repositoryFormats() []string {
	var names []string
	for _, f := range indexformat.All() {
		names = append(names, string(f.Name))
	}
	return names
}

// completeSuite completes the names of the suites in the trust file. It contacts no server,
// so the shell does not block.
func (a *app) completeSuite(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	if a.loadSettings() != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	_, suites := a.describeCommand(cmd).Suites()
	return suites, cobra.ShellCompDirectiveNoFileComp
}
