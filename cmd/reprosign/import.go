package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/purl"
	"github.com/reprosign/reprosign/internal/release/importer"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

// importDocument is the JSON output of reprosign import.
type importDocument struct {
	Schema     string          `json:"schema"`
	Requested  int             `json:"requested"`  // number of sources requested
	Failed     int             `json:"failed"`     // sources that failed; the next run retries them
	Remembered int             `json:"remembered"` // sources that the first run with --changed recorded without requesting them
	Releases   []attest.Digest `json:"releases"`
	// Tries is how many of Releases are further tries, which build a package again with
	// other settings after a conflict.
	Tries int `json:"tries"`
	// Requests describes what each release in Releases builds.
	Requests []importer.Requested `json:"requests"`
	// PassedOver are the sources that rebuilders cannot build, with the reasons.
	PassedOver []importer.PassedOver `json:"passed_over,omitzero"`
}

func (a *app) importCommand() *cobra.Command {
	var o importer.Options
	var output string
	var urgent bool
	cmd := &cobra.Command{
		Use:   "import [ARCHIVE… | PACKAGE-URL… | -] --suite SUITE",
		Short: "Request that whole package archives are rebuilt",
		Long: `Request a release for every source package of an archive, as reprosign submit does for one package URL. Use the
archive names from the policy, optionally with a component, such as debian:main. Without a name, all archives of the
suite are imported. Each release is printed when it is requested.

With - as the argument, package URLs are read from standard input, one per line. A # at the start of a line or after
a space begins a comment.

The command records its requests in a file. If you run it again, it continues where it stopped, and also requests
packages that the archives have published since. With --changed it requests only these new packages, so the first
run just records the current contents and requests nothing. Run it regularly from a timer, because archives remove
old versions.

A PKGBUILD that rebuilders cannot build, such as one that runs Maven, is skipped with a warning that
gives the reason. It gets no release, and later runs look only at its next version.

If the release of a Debian package ended in conflict, each run retries it with other build settings, as
submit --wait does.`,
		Example: `  reprosign import debian-security debian:main --suite stable --first linux --first 'gcc*'
  reprosign import debian debian-security --suite stable --changed
  cut -f1 packages.txt | reprosign import - --suite stable`,
		Args: cobra.ArbitraryArgs,
		RunE: a.runE(func(ctx context.Context, args []string) error { return a.importArchives(ctx, o, args, urgent, output) }),
	}
	f := cmd.Flags()
	f.StringVar(&o.Suite, "suite", "", "suite that the releases belong to")
	f.StringVar(&o.Architecture, "arch", "", "architecture, named as in the policy (default this machine's architecture)")
	f.StringVar(&o.State, "state", "", "file that records what was requested (default import-SUITE in --cache)")
	f.StringArrayVar(&o.First, "first", nil, "sources that are requested before the others, a name or a pattern; may be given several times")
	f.IntVar(&o.MaxOpen, "open", 50, "how many releases may be open or queued at the same time, including releases of earlier runs")
	f.BoolVar(&o.Changed, "changed", false, "request only what was published since the last run")
	f.StringVar(&o.BuildOptions, "build-options", "", "DEB_BUILD_OPTIONS for Debian's packages (default nocheck, and tests only after a conflict)")
	urgentFlag(cmd, &urgent)
	archiveFlags(cmd, &o.Archives)
	console.OutputFlag(cmd, &output, "text", "json")
	a.sourceCheckFlag(cmd)
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	daemon.Require(cmd, "suite")
	return cmd
}

func (a *app) importArchives(ctx context.Context, o importer.Options, args []string, urgent bool, output string) error {
	if err := o.Check(); err != nil {
		return err
	}
	o.Archives.Cache = cmp.Or(o.Archives.Cache, a.defaultCache())
	o.Archives.Trust = a.settings.Trust
	// The sources are package URLs on standard input, package URLs in the arguments, or
	// whole archives. Empty args select all archives of the suite.
	switch {
	case slices.Equal(args, []string{"-"}):
		o.URLs = a.stdin
	case slices.ContainsFunc(args, func(arg string) bool { return purl.Is(arg) && strings.Contains(arg, "/") }): // an archive may be called pkg
		o.URLs = strings.NewReader(strings.Join(args, "\n"))
	default:
		o.From = args
	}
	if output == "text" {
		o.Report = a.printRequested
	}
	c, err := a.newPublisher()
	if err != nil {
		return err
	}
	c.Urgent = urgent
	// The last argument makes the client fetch the newest policy.
	if err := a.connectClient(ctx, c.Client, true); err != nil {
		return err
	}
	defer c.Conn.Close()
	defer a.watchHealth(ctx, c.Conn)()
	result, err := importer.Run(ctx, c, o)
	return errors.Join(a.printImport(result, output), err)
}

func (a *app) printRequested(r importer.Requested) {
	what := r.Source + " " + r.Version
	if r.Build != "" {
		what += ", build " + r.Build
	}
	if !r.Replaces.IsZero() {
		what += ", further try " + string(r.Way)
	}
	a.Printf("%v  %s", r.Release, words.Plain(what))
}

// printImport prints the result of an import. It prints nothing if r is nil.
func (a *app) printImport(r *importer.Result, output string) error {
	switch {
	case r == nil:
	case output == "json":
		d := importDocument{Schema: "reprosign/import/v1", Requested: r.Requested, Failed: r.Failed, Remembered: r.Remembered, Tries: r.Tries(), Requests: r.Releases}
		d.PassedOver = r.PassedOver
		for _, requested := range r.Releases {
			d.Releases = append(d.Releases, requested.Release)
		}
		return a.PrintJSON(d)
	case r.FirstRun:
		a.Printf("Remembered %s in %s. The next run requests what is published after this one.", words.Count(r.Remembered, "source"), r.State)
	default:
		a.Printf("Requested %s, %d could not be requested.", requestedInWords(r), r.Failed)
		if len(r.PassedOver) > 0 {
			a.Printf("Passed over %s that rebuilders cannot build.", words.Count(len(r.PassedOver), "source"))
		}
	}
	return nil
}

// requestedInWords describes what an import has requested, such as "3 sources and 1 further
// try". A further try builds a package again with other settings after a conflict.
func requestedInWords(r *importer.Result) string {
	var parts []string
	if r.Requested > 0 || len(r.Releases) == 0 {
		parts = append(parts, words.Count(r.Requested, "source"))
	} else if builds := len(r.Releases) - r.Tries(); builds > 0 { // the run ended between two builds of a source
		parts = append(parts, words.Count(builds, "build"))
	}
	if n := r.Tries(); n == 1 {
		parts = append(parts, "1 further try")
	} else if n > 1 {
		parts = append(parts, fmt.Sprintf("%d further tries", n))
	}
	return strings.Join(parts, " and ")
}
