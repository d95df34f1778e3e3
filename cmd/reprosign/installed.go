package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installed"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// installedDocument is the JSON output of reprosign installed.
type installedDocument struct {
	Schema string `json:"schema"`
	installed.Report
}

func (a *app) installedCommand() *cobra.Command {
	var root, dpkgStatus, exportFile, output string
	var statuses []string
	var options installed.Options
	cmd := &cobra.Command{
		Use:   "installed [PACKAGE|PATH…]",
		Short: "Show which installed packages are signed, differ or were not rebuilt",
		Long: `Show what is known about the packages that are installed on a Debian or Arch Linux machine:

  signed       enough rebuilders built the same file, and it was signed
  decided      enough rebuilders built the same file, and it will be signed
  approved     a file of this version was signed because people approved it, and was not rebuilt
  differs      the rebuilders did not get the same file, or not the published one
  not rebuilt  nothing is known about this version
  stolen       its release depends on a key that is declared stolen, and no other keys have confirmed it
  withdrawn    the package was signed or decided, and then withdrawn

The packages that are not signed are listed with links to their releases. Packages that differ or were withdrawn
come last, followed by the totals. The mark insecure means that the release was made under a policy that is marked
as insecure.

Signed does not always mean reproduced. The mark "built once, not compared" says that no second build exists. The mark
"not reproduced" says that another build gave different files; such a package is listed although it is signed.

If you name packages, only these packages are shown, even if they are signed. PACKAGE is NAME[:ARCH][=VERSION] or a
package URL. NAME may be a shell pattern, or the name of a source package. An argument with a slash is a PATH, and
selects the package that installed this file. A symbolic link also selects the package of its target.

The command downloads the dashboard's export and its list of approved files. With --export it reads only that file, and
approved packages are shown as not rebuilt. It runs no other program and needs no privileges.

It compares names and versions, since package managers do not keep the files that they install. It trusts the
dashboard. To verify a package file and its evidence, use reprosign verify.`,
		Example: `  reprosign installed --dashboard https://releases.example.org
  reprosign installed --status differs,withdrawn
  reprosign installed openssl 'libssl*' /usr/bin/ssh
  reprosign installed --all -o json
  curl -o export.jsonl https://releases.example.org/api/v1/export
  reprosign installed --export export.jsonl --root /mnt`,
		Args: cobra.ArbitraryArgs,
		RunE: a.runE(func(ctx context.Context, args []string) error {
			for _, text := range statuses {
				status, err := installed.ParseStatus(text)
				if err != nil {
					return err
				}
				options.Only = append(options.Only, status)
			}
			options.All = options.All || len(args) > 0
			read, from := installed.Read, root
			if dpkgStatus != "" {
				read, from = installed.ReadDpkg, dpkgStatus
			}
			system, err := read(from)
			if err != nil {
				return err
			}
			packages, err := system.Select(args, a.Warnf)
			if err != nil {
				return err
			}
			export, err := installed.LoadExport(ctx, exportFile, a.settings.Dashboard, options.Suite, packages)
			if err != nil {
				return err
			}
			report, err := installed.Compare(packages, export, options)
			if err != nil {
				return err
			}
			if report.Unrelated && len(args) == 0 {
				a.Notef("nothing is known about any installed package; is this the dashboard of your distribution?")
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
	flags.StringSliceVar(&statuses, "status", nil, "list only packages with one of these statuses, such as differs,not-rebuilt")
	console.Complete(cmd, "status", installed.StatusWords()...)
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "dashboard")
	return cmd
}

// printInstalled prints the report r. In text output, the most important packages and the
// totals come last, so that they stay on the screen.
func (a *app) printInstalled(r installed.Report, output string) error {
	if output == "json" {
		return a.PrintJSON(installedDocument{"reprosign/installed/v1", r})
	}
	var totals []string
	for _, status := range installed.Statuses {
		for _, p := range r.Packages {
			if p.Status == status {
				a.Printf("%s", installedLine(p))
			}
		}
		n, ok := r.Counts[status]
		word := string(status)
		if status == installed.Differs && n != 1 {
			word = "differ"
		}
		switch {
		case r.Insecure[status] > 0:
			totals = append(totals, fmt.Sprintf("%d %s (%d insecure)", n, word, r.Insecure[status]))
		// Counts has entries for some statuses even if their count is 0.
		case ok:
			totals = append(totals, fmt.Sprintf("%d %s", n, word))
		}
	}
	parts := []string{words.Count(r.Installed, "package") + " installed: " + strings.Join(totals, ", ")}
	for _, c := range []pkgstatus.Comparison{pkgstatus.BuiltOnce, pkgstatus.NotReproduced} {
		if n := r.Comparisons[c]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, comparisonMarks[c]))
		}
	}
	a.Printf("%s", strings.Join(parts, "; "))
	return nil
}

// comparisonMarks holds the labels for a signed or decided package on which no two builds
// agree.
var comparisonMarks = map[pkgstatus.Comparison]string{pkgstatus.BuiltOnce: policy.BuiltOnce, pkgstatus.NotReproduced: "not reproduced"}

func installedLine(p installed.Package) string {
	line := fmt.Sprintf("%-11s  %s %s %s", p.Status, p.Name, p.Version, p.Architecture)
	if mark, ok := comparisonMarks[p.Comparison]; ok {
		line += "  (" + mark + ")"
	}
	if p.Insecure {
		line += "  (insecure)"
	}
	// p.Ground describes an approval of a file of this version, such as "approved by 2 of
	// 3, not rebuilt". It may be set whatever the status is.
	if p.Status == installed.Approved {
		line += "  (" + p.Ground + ")"
	} else if p.Ground != "" {
		line += "  (a file of this version was " + p.Ground + ")"
	}
	// p.Other is the package's newest version. It is set only if that version has a result,
	// and the installed version was not rebuilt.
	if p.OtherInsecure {
		line += fmt.Sprintf("  (version %s: %s, insecure)", p.Other, p.OtherStatus)
	} else if p.Other != "" {
		line += fmt.Sprintf("  (version %s: %s)", p.Other, p.OtherStatus)
	}
	if p.URL != "" {
		line += "  " + p.URL
	} else if !p.Release.IsZero() {
		line += "  release " + p.Release.Short()
	}
	return line
}
