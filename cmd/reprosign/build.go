package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/scaffold"
	"github.com/reprosign/reprosign/rebuilder/localbuild"
)

func (a *app) buildCommand() *cobra.Command {
	var o localbuild.Options
	var verbose, clearCache bool
	var template string
	cmd := &cobra.Command{
		Use:   "build [DIRECTORY[@TAG] | git+URL@TAG | FILE.dsc]",
		Short: "Build a project twice on this machine, and show what differs",
		Long: `Build a project from Git or a Debian source package twice on this machine, as the rebuilders would,
and show with diffoscope what differs. It requires git and bubblewrap, but no server, policy or key.

If you name a directory, the command builds the HEAD of that checkout, which need not be tagged. The default is the
current directory. To build a project in a subdirectory, name that subdirectory, or add #subdirectory=PATH after a
URL and its tag. Uncommitted changes are not built, except for changes to .reprosign.yaml and its lock files.

A .dsc is built with the newest packages that it requires, and a .buildinfo with the packages that it records.

The build runs in the image that .reprosign.yaml names, or else in an environment made from packages of the
Debian release in the checkout's keyring/trust.json. Without that file, this machine's release is used. The environment
is cached, as are Go toolchains and locked dependencies. To download toolchains and dependencies from a mirror,
set $GOPROXY, $PIP_INDEX_URL, $npm_config_registry or $CARGO_REGISTRIES_CRATES_IO_INDEX.

If both builds agree, the files are printed with their SHA-256. If they differ, the exit status is 3. Warnings say
what the build skips, and what looks wrong with the files. For dynamically linked programs from Git, a note names
the oldest Debian, Ubuntu and RHEL whose glibc can run them, and the other shared libraries that they need.

--once leaves out the second build, and so does not show whether the files are reproducible. It is for a CI job that
passes the files to submit --claim, which has the rebuilders build them again. With --out, it leaves out the warnings
that submit gives too.

--compare compares each file that you ship with the built file of the same name, or else with the only built file of
its format. For tarballs, zip files, wheels and packages it lists the added, missing and changed members, or says that
only times and owners differ. It shows how small text files differ, and names other versions of tools such as autoconf
and Go. If a file differs, the exit status is 3, and nothing is written to --out.

--init writes a .reprosign.yaml for the project's build system, and says what it could not detect. It never replaces
a file. If the checkout has the directory keyring from reprosign trust export, a Go, Rust, C or C++ program gets debs
and rpms, and --init writes the script tools/pack for that. --init=nfpm gives a Go program packages without that
directory.`,
		Example: `  reprosign build .
  reprosign build --init
  reprosign build .@v1.2 --once --out built
  reprosign build --compare hello-1.2.tar.gz
  reprosign build hello_1.2.dsc --compare hello_1.2_amd64.deb
  reprosign build git+https://example.org/hello.git@v1.2 --suite releases --trust policy-2.json --out dist`,
		Args: func(cmd *cobra.Command, args []string) error {
			// After --compare dist/*, the shell passes all but the first file as arguments.
			if len(o.Compare) > 0 {
				args, _ = splitCompared(args)
			}
			return cobra.MaximumNArgs(1)(cmd, args)
		},
		RunE: a.runE(func(ctx context.Context, args []string) (err error) {
			if len(o.Compare) > 0 {
				projects, files := splitCompared(args)
				args = projects
				o.Compare = append(o.Compare, files...)
			}
			o.Cache, o.Environment.Policy = cmp.Or(o.Cache, a.defaultCache()), a.settings.Trust
			o.GoProxy, o.GoSumDB = a.getenv("GOPROXY"), a.getenv("GOSUMDB")
			o.Mirrors = localbuild.MirrorsFrom(a.getenv)
			o.Progress = a.showProgress()
			if clearCache {
				return localbuild.ClearCache(ctx, o)
			}
			o.Step = func(text string) {
				o.Progress.Idle()
				a.Say("build", text)
			}
			if verbose {
				o.Log = a.showLogLine
			}
			// name is the first argument, or "." if there is none.
			if name := append(args, ".")[0]; localbuild.IsDebianSource(name) {
				o.DebianSource = name
			} else if o.Target, err = gitsource.ParseTarget(name); err != nil {
				return err
			}
			if template != "" {
				return a.initBuildFile(ctx, o, template)
			}
			result, err := localbuild.Run(ctx, o)
			// Show the end of a failed build's log, unless --verbose has shown all of it.
			if failed, ok := errors.AsType[*localbuild.BuildError](err); ok && !verbose {
				for _, line := range failed.End {
					a.showLogLine(line)
				}
			}
			if err != nil {
				return err
			}
			return a.printBuilds(result)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&template, "init", "", "write a build file, and build nothing; --init=`KIND` chooses "+words.Or(scaffold.Kinds()))
	f.Lookup("init").NoOptDefVal = anyTemplate
	f.StringVar(&o.Out, "out", "", "directory for the files, unless the builds differ")
	f.BoolVar(&o.Once, "once", false, "build only once, and do not check that the files are reproducible")
	f.StringArrayVar(&o.Compare, "compare", nil, "`files` that you ship, a pattern for them, or their directory, to compare with the built files")
	f.StringVar(&o.Source, "source", "", "name of the release (default the project's)")
	f.StringVar(&o.Version, "version", "", "version of the release (default the tag's, or else the project's)")
	f.IntVar((*int)(&o.Rules), "rules", 0, "version of the built-in rules (default the newest); to build a release again, pass the version in its recipe")
	debianFlags(cmd, &o.Debian, "default the directory of the .dsc")
	f.BoolVar(&o.Environment.None, "no-environment", false, "build with the tools of this machine, unless the build file names an image")
	f.StringVar(&o.Environment.Debian, "debian", "", "take packages from this Debian release, such as trixie (default the release in keyring/, or else this machine's)")
	f.StringVar(&o.Environment.Suite, "suite", "", "take packages from the archives of this suite; --trust must name a policy that has it")
	f.StringVar(&o.Environment.Keyring, "archive-keyring", "", "file with the certificates of the package archives (default apt's, and archives.keyring beside the trust file)")
	f.StringVar(&o.Cache, "cache", "", "directory for environments, downloads and logs (default reprosign in the user's cache directory)")
	f.BoolVar(&clearCache, "clear-cache", false, "remove what builds keep in the cache, and build nothing")
	f.BoolVar(&verbose, "verbose", false, "show the full output of the builds")
	a.addSettingFlags(cmd, "trust")
	cmd.MarkFlagsMutuallyExclusive("no-environment", "debian", "suite")
	for _, other := range []string{"out", "once", "compare", "source", "version", "rules", "clear-cache", "url-base", "build", "build-options"} {
		cmd.MarkFlagsMutuallyExclusive("init", other)
	}
	return cmd
}

// anyTemplate is the value of --init when it is given without a kind.
const anyTemplate = "auto"

func (a *app) initBuildFile(ctx context.Context, o localbuild.Options, template string) error {
	if template == anyTemplate {
		template = ""
	}
	file, path, err := localbuild.Init(ctx, o, template)
	if err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "%s", file.Text)
	a.Say("ok", fmt.Sprintf("wrote %s (%s)", shellPath(path), file.Kind))
	for _, note := range file.Notes {
		a.Say("note", note)
	}
	for _, warning := range file.Warnings {
		a.Warnf("%s", warning)
	}
	a.Hintf("commit the build file, and check it against the files of your last release: reprosign build --compare FILE...")
	return nil
}

func (a *app) showLogLine(line string) { fmt.Fprintln(a.Stderr, "  "+plainLine(line)) }

// plainLine makes a line of another program's output safe to print. It expands tabs, so
// that the indentation is preserved.
func plainLine(line string) string { return words.Plain(strings.ReplaceAll(line, "\t", "    ")) }

// printBuilds prints the result of the local builds. It returns an error if they differ
// from each other, or from a file of --compare.
func (a *app) printBuilds(r *localbuild.Result) error {
	if len(r.Different) == 0 {
		for _, file := range r.Same {
			a.Printf("%v  %s", file.SHA256, file.Name)
		}
		summary := "both builds made the same " + words.Count(len(r.Same), "file")
		if r.Once {
			summary = "built " + words.Count(len(r.Same), "file") + " once, with no second build to compare"
		}
		a.Say("ok", summary)
		if r.Provisional {
			a.Hintf("a release may have different digests: commit and tag first if you need files for --claim")
		}
		if r.Systems.Note != "" {
			a.Notef("%s", r.Systems.Note)
		}
		if r.Systems.Advice != "" {
			a.Hintf("%s", r.Systems.Advice)
		}
		submit.Report(a.showProgress(), r.Findings)
		return a.printShipped(r)
	}

	// The builds differ. Print the detailed reports first, and then a summary by file.
	for _, d := range r.Different {
		for line := range strings.Lines(d.Report) {
			a.Printf("%s", plainLine(strings.TrimSuffix(line, "\n")))
		}
	}
	for _, file := range r.Same {
		a.PrintStep("same", file.Name)
	}
	var advice string
	for _, d := range r.Different {
		switch {
		case d.Second.IsZero():
			a.PrintStep("only in the first build", d.Name)
		case d.First.IsZero():
			a.PrintStep("only in the second build", d.Name)
		default:
			a.PrintStep("differs", d.Name)
		}
		for _, line := range d.Lines {
			a.Printf("  %s", line)
		}
		if d.Cause != "" {
			a.PrintStep(reason.CauseLabel(d.Cause), d.Cause)
		}
		advice = cmp.Or(advice, d.Advice)
	}
	err := failure.Newf(failure.Refused, "the two builds differ in %s, so rebuilders would not agree", words.Count(len(r.Different), "file"))
	err = failure.Advise(err, "the files and logs of both builds are in %s", r.Dir)
	return failure.Advise(err, "%s", cmp.Or(advice, "the usual causes are the time (use $SOURCE_DATE_EPOCH), the order of files, and random names"))
}
