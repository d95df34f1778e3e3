package main

import (
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/service/about"
)

// versionDocument is the JSON output of reprosign version. Modified is true if the program
// was built with uncommitted changes.
type versionDocument struct {
	Schema   string `json:"schema"`
	Version  string `json:"version"`
	Revision string `json:"revision,omitzero"`
	Modified bool   `json:"modified,omitzero"`
	Go       string `json:"go"`
}

func (a *app) versionCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: "  reprosign version -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { // loads no settings, so that it works when they are broken
			if err := console.CheckOutput(cmd); err != nil {
				return err
			}
			d := versionDocument{Schema: "reprosign/version/v1", Version: about.Version()}
			if info, ok := debug.ReadBuildInfo(); ok {
				d.Go = info.GoVersion
				for _, s := range info.Settings {
					switch s.Key {
					case "vcs.revision":
						d.Revision = s.Value
					case "vcs.modified":
						d.Modified = s.Value == "true"
					}
				}
			}
			if output == "json" {
				return a.PrintJSON(d)
			}
			a.Printf("reprosign %s", strings.Join(strings.Fields(d.Version+" "+d.Revision+" "+d.Go), " "))
			return nil
		},
	}
	console.OutputFlag(cmd, &output, "text", "json")
	return cmd
}
