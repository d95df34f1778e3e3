package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/words"
)

// The words for what is known of an installed package, those that need attention first.
const (
	knownWithdrawn  = "withdrawn"
	knownDiffers    = "differs"
	knownNotRebuilt = "not rebuilt"
	knownDecided    = "decided" // agreed on, and not signed yet
	knownSigned     = "signed"
)

var knownWords = []string{knownWithdrawn, knownDiffers, knownNotRebuilt, knownDecided, knownSigned}

// installedFlags are what the flags of installed say.
type installedFlags struct {
	root, dpkgStatus, export, suite, output string
	all                                     bool
}

type installedDocument struct {
	Schema    string             `json:"schema"`
	Installed int                `json:"installed"` // packages
	Counts    map[string]int     `json:"counts"`    // by status
	Packages  []installedPackage `json:"packages"`  // those that are not signed, or all
}

// installedPackage is a package of this machine and what is known of it.
type installedPackage struct {
	Name         string        `json:"name"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Status       string        `json:"status"`
	Release      attest.Digest `json:"release,omitzero"`
	// Other is the newest version of which something is known, if that is not the installed one.
	Other       string `json:"otherVersion,omitzero"`
	OtherStatus string `json:"otherStatus,omitzero"`

	kind string // as in exportedPackage
}

func (a *app) installedCommand() *cobra.Command {
	var f installedFlags
	cmd := &cobra.Command{
		Use:   "installed",
		Short: "Show which installed packages are signed, differ or were not rebuilt",
		Long: `Show what is known of the packages that are installed on a Debian or Arch Linux machine:

  signed       enough rebuilders built the same file, and it was signed
  decided      enough rebuilders built the same file, and it will be signed
  differs      the rebuilders did not get the same file, or not the published one
  not rebuilt  nothing is known of this version
  withdrawn    the package was signed or decided, and then withdrawn

The first line has the sums. Then follow the packages that are not signed. The command asks the dashboard once, or reads
a file that it exported. It runs no other program and needs no rights.

It compares names and versions, since package managers do not keep the files that they install. It believes the
dashboard. To verify a package file and its evidence, use reprosign verify.`,
		Example: `  reprosign installed --dashboard https://releases.example.org
  reprosign installed --all -o json
  curl -o export.jsonl https://releases.example.org/api/v1/export
  reprosign installed --export export.jsonl --root /mnt`,
		Args: cobra.NoArgs,
		RunE: a.do(func(ctx context.Context, _ []string) error {
			if err := oneOf("output", f.output, "text", "json"); err != nil {
				return err
			}
			installed, err := readInstalled(f.root, f.dpkgStatus)
			if err != nil {
				return err
			}
			export, err := a.openExport(ctx, f)
			if err != nil {
				return err
			}
			if err := judgeInstalled(installed, f.suite, export); err != nil {
				return err
			}
			return a.printInstalled(installed, f)
		}),
	}
	flags := cmd.Flags()
	flags.StringVar(&f.root, "root", "/", "directory of the system whose packages to list")
	flags.StringVar(&f.dpkgStatus, "dpkg-status", "", "status file of dpkg to read instead, for example from another machine")
	flags.StringVar(&f.export, "export", "", "file with the answer of /api/v1/export, to ask no dashboard; it can be compressed with gzip")
	flags.StringVar(&f.suite, "suite", "", "compare only with packages of this suite")
	flags.BoolVar(&f.all, "all", false, "list signed packages too")
	outputFlag(cmd, &f.output, "text", "json")
	a.takes(cmd, "dashboard")
	return cmd
}

// judgeInstalled looks up the packages in an export.
func judgeInstalled(installed []installedPackage, suite string, export *exportReader) error {
	byName := map[string][]*installedPackage{}
	for i := range installed {
		p := &installed[i]
		p.Status = knownNotRebuilt
		byName[p.Name] = append(byName[p.Name], p)
	}
	for e, err := range export.packages() {
		if err != nil {
			return err
		}
		for _, p := range byName[e.Name] {
			if e.Kind == p.kind && e.Architecture == p.Architecture && (suite == "" || e.Suite == suite) {
				p.learn(e)
			}
		}
	}
	return nil
}

// learn takes over what is known of the installed version, or of the newest other one. If
// the version is in several suites, a withdrawal counts first, and then a signature.
func (p *installedPackage) learn(e exportedPackage) {
	status := e.status()
	same := e.Version == p.Version
	if _, upstream, ok := strings.Cut(p.Version, ":"); ok && !same && p.kind == packaging.Deb {
		same = e.Version == upstream // names of Debian's files have no epoch
	}
	weight := []string{knownNotRebuilt, knownDiffers, knownDecided, knownSigned, knownWithdrawn}
	switch {
	case same && slices.Index(weight, status) > slices.Index(weight, p.Status):
		p.Status, p.Release = status, e.Release
	case !same && e.Newest && status != knownNotRebuilt:
		p.Other, p.OtherStatus = e.Version, status
	}
}

func (a *app) printInstalled(installed []installedPackage, f installedFlags) error {
	doc := installedDocument{
		Schema: "reprosign/installed/v1", Installed: len(installed), Packages: []installedPackage{},
		Counts: map[string]int{knownSigned: 0, knownDiffers: 0, knownNotRebuilt: 0},
	}
	related := false
	for _, p := range installed {
		doc.Counts[p.Status]++
		related = related || p.Status != knownNotRebuilt || p.Other != ""
		if p.Status != knownNotRebuilt {
			p.Other, p.OtherStatus = "", ""
		}
		if f.all || p.Status != knownSigned {
			doc.Packages = append(doc.Packages, p.plain())
		}
	}
	slices.SortStableFunc(doc.Packages, func(a, b installedPackage) int {
		return cmp.Or(cmp.Compare(slices.Index(knownWords, a.Status), slices.Index(knownWords, b.Status)), strings.Compare(a.Name, b.Name))
	})
	if !related {
		a.hint("nothing is known of any installed package; is this the dashboard of your distribution?")
	}
	if f.output == "json" {
		return a.printJSON(doc)
	}
	var sums []string
	for _, word := range []string{knownSigned, knownDecided, knownDiffers, knownWithdrawn, knownNotRebuilt} {
		if n, ok := doc.Counts[word]; ok {
			sums = append(sums, fmt.Sprintf("%d %s", n, word))
		}
	}
	a.print("%s installed: %s", words.Count(doc.Installed, "package"), strings.Join(sums, ", "))
	for _, p := range doc.Packages {
		also := ""
		if p.Other != "" {
			also = fmt.Sprintf("  (version %s: %s)", p.Other, p.OtherStatus)
		}
		a.print("%-11s  %s %s %s%s", p.Status, p.Name, p.Version, p.Architecture, also)
	}
	return nil
}

// plain takes out of the words of a server, and of a file, what would rewrite a terminal.
func (p installedPackage) plain() installedPackage {
	for _, text := range []*string{&p.Name, &p.Version, &p.Architecture, &p.Other} {
		*text = plain(*text)
	}
	return p
}
