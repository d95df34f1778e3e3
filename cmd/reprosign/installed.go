package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/installed"
	"github.com/reprosign/reprosign/internal/words"
)

type installedDocument struct {
	Schema string `json:"schema"`
	installed.Report
}

func (a *app) installedCommand() *cobra.Command {
	var root, dpkgStatus, exportFile, output string
	var options installed.Options
	cmd := &cobra.Command{
		Use:   "installed",
		Short: "Show which installed packages are signed, differ or were not rebuilt",
		Long: `Show what is known about the packages that are installed on a Debian or Arch Linux machine:

  signed       enough rebuilders built the same file, and it was signed
  decided      enough rebuilders built the same file, and it will be signed
  differs      the rebuilders did not get the same file, or not the published one
  not rebuilt  nothing is known about this version
  withdrawn    the package was signed or decided, and then withdrawn

The first line has the totals, followed by the packages that are not signed. The command asks the dashboard once, or reads
a file that it exported. It runs no other program and needs no privileges.

It compares names and versions, since package managers do not keep the files that they install. It trusts the
dashboard. To verify a package file and its evidence, use reprosign verify.`,
		Example: `  reprosign installed --dashboard https://releases.example.org
  reprosign installed --all -o json
  curl -o export.jsonl https://releases.example.org/api/v1/export
  reprosign installed --export export.jsonl --root /mnt`,
		Args: cobra.NoArgs,
		RunE: a.do(func(ctx context.Context, _ []string) error {
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			read, from := installed.Read, root
			if dpkgStatus != "" {
				read, from = installed.ReadDpkg, dpkgStatus
			}
			packages, err := read(from)
			if err != nil {
				return err
			}
			export, err := installed.LoadExport(ctx, exportFile, a.settings.Dashboard, options.Suite)
			if err != nil {
				return err
			}
			report, err := installed.Compare(packages, export, options)
			if err != nil {
				return err
			}
			return a.printInstalled(report, output)
		}),
	}
	flags := cmd.Flags()
	flags.StringVar(&root, "root", "/", "directory of the system whose packages to list")
	flags.StringVar(&dpkgStatus, "dpkg-status", "", "status file of dpkg to read instead, for example from another machine")
	flags.StringVar(&exportFile, "export", "", "file with the response of /api/v1/export, used instead of a dashboard; may be compressed with gzip")
	flags.StringVar(&options.Suite, "suite", "", "compare only with packages of this suite")
	flags.BoolVar(&options.All, "all", false, "list signed packages too")
	outputFlag(cmd, &output, "text", "json")
	a.takes(cmd, "dashboard")
	return cmd
}

func (a *app) printInstalled(r installed.Report, output string) error {
	if r.Unrelated {
		a.hint("nothing is known about any installed package; is this the dashboard of your distribution?")
	}
	if output == "json" {
		return a.printJSON(installedDocument{"reprosign/installed/v1", r})
	}
	var totals []string
	for _, status := range []installed.Status{installed.Signed, installed.Decided, installed.Differs, installed.Withdrawn, installed.NotRebuilt} {
		if n, ok := r.Counts[status]; ok {
			totals = append(totals, fmt.Sprintf("%d %s", n, status))
		}
	}
	a.print("%s installed: %s", words.Count(r.Installed, "package"), strings.Join(totals, ", "))
	for _, p := range r.Packages {
		other := ""
		if p.Other != "" {
			other = fmt.Sprintf("  (version %s: %s)", p.Other, p.OtherStatus)
		}
		a.print("%-11s  %s %s %s%s", p.Status, p.Name, p.Version, p.Architecture, other)
	}
	return nil
}
