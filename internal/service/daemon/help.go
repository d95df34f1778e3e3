package daemon

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/about"
)

// choices are the shell completions for the flags of long-running programs.
var choices = map[string][]string{
	"log-format":    {"text", "json"},
	"log-level":     {"debug", "info", "warn", "error"},
	"nethsm-boot":   {"attended", "unattended"},
	"output":        {"text", "json"},
	"sandbox-level": {"auto", "bwrap", "userns", "uid", "none"},
}

// addHelp adds flag completions and a default example to the long-running commands at or
// below cmd. It recognizes them by the flag --print-config, which [Command] adds.
func addHelp(cmd *cobra.Command) {
	for _, below := range cmd.Commands() {
		addHelp(below)
	}
	if cmd.Flags().Lookup("print-config") == nil {
		return
	}
	if cmd.Example == "" {
		cmd.Example = "  " + cmd.CommandPath() + " --config " + strings.TrimPrefix(cmd.Root().Name(), "reprosign-") + ".toml"
	}
	for flag, values := range choices {
		// This fails only if the command lacks the flag, or has its own completion for it.
		_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
	}
}

// groupSettings groups the flags of settings in the help by their table in the
// configuration file.
func groupSettings(cmd *cobra.Command) {
	tables := map[string][]string{}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if table := config.TableOf(f); table != "" {
			tables[table] = append(tables[table], f.Name)
		}
	})
	for _, table := range slices.Sorted(maps.Keys(tables)) {
		about.GroupFlags(cmd, "Flags for the table ["+table+"] of the configuration file", tables[table]...)
	}
}
