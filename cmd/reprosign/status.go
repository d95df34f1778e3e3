package main

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// These texts explain the argument RELEASE at the end of a command's help. exactReleaseHelp
// is for commands that change a release, which accept fewer abbreviations.
const (
	releaseHelp = `

RELEASE is an id or its first digits, NAME=VERSION of a source or a package, or a package URL. If a release was
tried several times, the newest attempt is used. If several releases match, the command lists them.`
	exactReleaseHelp = `

RELEASE is an id or its first 12 digits, NAME=VERSION of a source or a package, or a package URL with a version.
If several releases match, the command lists them and changes nothing.`
)

func (a *app) statusCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "status RELEASE|SHA256|FILE",
		Short: "Show the state of a release",
		Long: `Show the state of a release: the result of each rebuilder, and why the release is not signed yet. The name of a
source selects its newest release. Once a release is decided, you can also name one of its files, or the digest of
that file. If you name an evidence or signature file, the command shows the item that it belongs to. For an approval
or an index, it prints one line.

This command prints what the coordinator answers. To verify the evidence, use reprosign wait or reprosign verify.` + releaseHelp,
		Example: `  reprosign status 2c26b46b68ff
  reprosign status hello=2.10-3
  reprosign status 'pkg:deb/debian/hello@2.10-3?arch=amd64'
  reprosign status hello_2.10-3_amd64.deb -o json`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			target, parseErr := query.ParseRelease(args[0])
			// The argument may look like the name of a missing file and yet be the name of
			// a source, which only the coordinator can tell. So fail at once only for other
			// errors, or if the argument contains a slash.
			if parseErr != nil && (!errors.Is(parseErr, fs.ErrNotExist) || strings.Contains(args[0], "/")) {
				return parseErr
			}
			conn, err := a.connect(ctx)
			if err != nil {
				return err
			}
			defer conn.Close()
			if parseErr != nil {
				newest, err := query.NewestOf(ctx, conn, args[0])
				if newest == nil && err != nil {
					return err
				}
				if newest == nil {
					return failure.Advise(parseErr, "no source of this name has a release either")
				}
				target = query.Submitted(newest.Release, newest.Request)
			}
			err = a.printStatusOfAll(ctx, conn, target, output)
			// The argument names something other than a release, such as an approval or an
			// index.
			if other, ok := errors.AsType[*query.NoReleaseError](err); ok {
				return a.printItems([]bus.Item{other.Item}, output)
			}
			return err
		}),
	}
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, busSettings...)
	return cmd
}

// printStatusOfAll prints the status of the releases that target names. For JSON output,
// target must name a single release.
func (a *app) printStatusOfAll(ctx context.Context, conn *bus.Conn, target query.Target, output string) (err error) {
	targets := []query.Target{target}
	if output == "text" { // JSON is one document, about one release
		if targets, err = query.ResolveAll(ctx, targets, conn, query.ToShow, a.Notef); err != nil {
			return err
		}
	}
	for _, t := range targets {
		if err := a.printStatus(ctx, conn, t, output); err != nil {
			return err
		}
	}
	return nil
}

func (a *app) printStatus(ctx context.Context, conn *bus.Conn, target query.Target, output string) error {
	status, err := target.Show(ctx, conn, a.Notef)
	if err != nil {
		return err
	}
	release, err := query.DescribeFully(ctx, conn, status)
	if err != nil {
		return err
	}
	release.Build = target.Build
	if err := a.inquiry(conn).Complete(ctx, release); err != nil {
		a.Warnf("the likely cause and the page of the release are not known: %v", err)
	}
	for _, warning := range query.RevocationWarnings(ctx, conn, release) {
		a.Warnf("%s", warning)
	}
	if output == "json" {
		return a.PrintJSON(release)
	}
	a.printRelease(release)
	new(query.MissingAgents).Warn(ctx, conn, status, a.Warnf)
	return nil
}

func (a *app) printRelease(release *query.Release) {
	a.Printf("%s: %s", release.Title(), query.Verdict(release.State, release.Insecure))
	// A request that has no release, such as a queued one, is shown under its own digest.
	unopened := release.Release == release.Request
	if unopened {
		a.Printf("  request   %v", release.Request)
	} else {
		a.Printf("  release   %v, attempt %d", release.Release, release.Attempt)
	}
	if release.Newest != release.Release {
		a.Printf("  newest    %v", release.Newest)
	}
	a.printGit(release.Git)
	a.printLimits(release)
	a.Printf("  policy    %d, which requires %d of %s", release.Policy.Serial, release.Policy.N, words.Count(release.Policy.M, "operator"))
	a.Printf("  reason    %s", release.Reason)
	a.printOutcome(release)
	if unopened {
		a.Printf("  submitted %v", release.Opened)
	} else {
		a.Printf("  opened    %v, deadline %v", release.Opened, release.Deadline)
	}
	for _, v := range release.Votes {
		if release.Final && policy.View(v.View) == policy.ViewPending {
			v.View = "no answer"
		}
		a.Printf("  %-12s %s (%s)", v.View, v.Rebuilder, v.Operator)
	}
	for _, f := range release.Artifacts {
		a.Printf("  %v  %s, %s", f.SHA256, f.Name, words.Count(len(f.Signatures), "signature"))
	}
	if release.Log != nil {
		a.Printf("  log       entry %d in a tree of %d", release.Log.Index, release.Log.Size)
	}
	a.Hintf("%s", release.Advice())
}

// printLimits prints the limits of what a release proves: the inputs that the build uses
// besides its tag, and the files that were built only once.
func (a *app) printLimits(release *query.Release) {
	if o := release.Outside; o != nil {
		a.Printf("  uses      %s", o.Dependencies)
		if o.Files != "" {
			a.Printf("            the build also uses %s", o.Files)
		}
	}
	if release.BuiltOnce != nil {
		a.Printf("  %s: %s", policy.BuiltOnce, strings.Join(release.BuiltOnce, ", "))
	}
}

// printGit prints the origin of a release from Git. It prints nothing if g is nil. The
// release may be undecided, so the output states what rebuilders require, not what they
// found.
func (a *app) printGit(g *evidence.Git) {
	if g == nil {
		return
	}
	a.Printf("  from      %s, as the publisher says", g.Repository)
	a.Printf("  tag       %s", g.Tag)
	for i, key := range g.TagKeys {
		if i == 0 {
			a.Printf("            rebuilders vote only if it is signed by %s", key)
		} else {
			a.Printf("            or by %s", key)
		}
	}
	a.Printf("  commit    %s", g.Commit)
	if g.ChosenBy == evidence.ChosenByPublisher {
		a.Printf("            the publisher chose this commit; the policy names no keys for the tags of this source")
	}
	if g.Subdirectory != "" {
		a.Printf("  directory %s", g.Subdirectory)
	}
	if g.Image != "" {
		a.Printf("  image     %s", g.Image)
	}
}
