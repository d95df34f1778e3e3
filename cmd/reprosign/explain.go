package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// explainDocument is the JSON output of reprosign explain.
type explainDocument struct {
	Schema string `json:"schema"`
	query.Explanation
}

func (a *app) explainCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "explain PACKAGE|RELEASE",
		Short: "Explain why a package is not published yet, and why builds differ",
		Long: `Explain why a package is not published yet, and which rebuilders have not answered. PACKAGE is its file, the
SHA-256 of the file, or the name of its source package. If a source has several releases, the newest is shown.

Once the release is decided or final, the command also says who differs from whom, which files differ, the likely
cause, and what diffoscope found. It prints links to the build logs, the .buildinfo, the
packages of the build environment, and the files.

If you have no key, ask the dashboard instead: name a release and pass --dashboard. The command also asks the
dashboard if your configuration sets dashboard but no nats-url.

If a different file was signed under the name of your file, the command says so. If you are a publisher, it also
downloads the signed file, and lists the files inside that were added, are missing or have changed. It does the same
with the rebuilders' file, if you have claimed your file and the rebuilders built something else.

For all packages of an index, use reprosign index check.` + releaseHelp,
		Example: `  reprosign explain hello_2.10-3_amd64.deb
  reprosign explain hello
  reprosign explain "$RELEASE"
  reprosign explain "$RELEASE" --dashboard https://reprosign.example.org`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			t, err := query.ParseReleaseOrSource(args[0])
			if err != nil {
				return err
			}
			x, err := a.explain(ctx, t)
			if err != nil {
				return err
			}
			if output == "json" {
				return a.PrintJSON(explainDocument{"reprosign/explain/v1", x})
			}
			a.printExplanation(x)
			return nil
		}),
	}
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "dashboard")...)
	return cmd
}

// explain fetches the explanation for target. It queries the dashboard if --dashboard is
// given or if only a dashboard is configured, and otherwise a coordinator. With a
// coordinator, a publisher also gets a comparison of its file with the signed or rebuilt
// file, if they differ.
func (a *app) explain(ctx context.Context, target query.Target) (query.Explanation, error) {
	if a.settingFlags.Changed("dashboard") || a.settings.Dashboard != "" && a.settings.NATS.URL == "" {
		dashboard, err := query.OpenDashboard(a.settings.Dashboard)
		if err != nil {
			return query.Explanation{}, err
		}
		for _, f := range dashboard.Findings(ctx) {
			a.printWarning(f)
		}
		if target, err = target.Resolve(ctx, dashboard, query.ToShow, a.Notef); err != nil {
			return query.Explanation{}, err
		}
		return dashboard.Explain(ctx, target)
	}
	conn, err := a.connect(ctx)
	if err != nil {
		return query.Explanation{}, err
	}
	defer conn.Close()
	defer a.watchHealth(ctx, conn)()
	if target, err = target.Resolve(ctx, conn, query.ToShow, a.Notef); err != nil {
		return query.Explanation{}, err
	}
	x, err := a.inquiry(conn).Explain(ctx, target)

	// Add details that need further requests. target.File is empty unless the user named a
	// file.
	switch {
	case err != nil:
	case x.Release != nil && x.Release.State == bus.StateBuilding:
		a.warnOfMissingRebuilders(ctx, conn, x.Release)
	// Another file was signed under the name of the user's file.
	case x.DiffersFrom != nil:
		x.Comparison = builddiff.Describe(a.compareWithSigned(ctx, conn, x, target.File))
	// The release ended unsigned because builds differ, for example from the publisher's
	// claim (the digests of its own build).
	case target.File != "" && x.Release != nil && x.Release.ContradictsClaim():
		x.Comparison = a.compareWithRebuilt(ctx, conn, x.Release, target.File)
		if x.Comparison != nil && x.Differences != nil && len(x.Differences.Files) == 0 {
			x.Differences.NotCompared = "" // this text would advise running the current command
		}
	// The log has a decision to sign the user's file.
	case target.File != "" && x.Release != nil && x.Release.State == bus.StateSigned && !x.Uncovered:
		a.addUncountedNote(ctx, conn, &x, target.File)
	}
	return x, err
}

// addUncountedNote adds a note to x if the policy has indexes for the format of file that
// do not accept releases of this release's suite.
func (a *app) addUncountedNote(ctx context.Context, conn *bus.Conn, x *query.Explanation, file string) {
	p, err := a.newestPolicy(ctx, conn)
	if err != nil { // The rest of the explanation needs no trust file.
		return
	}
	if note := signindex.ExplainUncounted(&p.Policy, x.Release.Suite, file); note != "" {
		x.Notes = append(x.Notes, note)
	}
}

// warnOfMissingRebuilders warns about stopped or missing rebuilder processes that release
// is waiting for.
func (a *app) warnOfMissingRebuilders(ctx context.Context, conn *bus.Conn, release *query.Release) {
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: release.Release})
	if err == nil && reply.Release != nil { // The explanation is complete without the warning.
		new(query.MissingAgents).Warn(ctx, conn, reply.Release, a.Warnf)
	}
}

// compareWithRebuilt returns lines that describe how the publisher's claimed file at path
// differs from the rebuilders' file, or why the two could not be compared. It returns nil
// if the comparison has no result for the file.
func (a *app) compareWithRebuilt(ctx context.Context, conn *bus.Conn, release *query.Release, path string) []string {
	if a.settings.Role != string(bus.RolePublisher) {
		return builddiff.Describe(nil, errors.New("only the release's publisher can download the rebuilders' file"))
	}
	c := a.newClient()
	c.Conn = conn
	c.SetTimeout(query.ComparisonWait)
	files, err := c.CompareClaim(ctx, release, []string{path})
	if err != nil {
		return builddiff.Describe(nil, err)
	}
	if len(files) == 0 {
		return nil
	}
	return append([]string{path + ", compared with the rebuilders' file:"}, files[0].Lines()...)
}

// compareWithSigned compares the file at path with x.DiffersFrom, the file that was signed
// under its name.
func (a *app) compareWithSigned(ctx context.Context, conn *bus.Conn, x query.Explanation, path string) (*builddiff.Difference, error) {
	if a.settings.Role != string(bus.RolePublisher) {
		return nil, errors.New("only publishers can download the signed file")
	}
	c := a.newClient()
	c.Conn = conn
	return c.CompareWithSigned(ctx, x.Release.Release, *x.DiffersFrom, path)
}

// exemptHint is for a package that the admins have permitted in indexes without a decision.
const exemptHint = "it needs no release while the exemption applies; reprosign index check tells whether an index may list it"

// printExplanation prints x as text. If x has neither a release nor a dashboard's result,
// it prints advice that depends on whether the package is withdrawn, exempt or unknown. An
// exemption is the admins' temporary permission for indexes to list the package without a
// decision.
func (a *app) printExplanation(x query.Explanation) {
	for _, n := range x.Notes {
		a.Printf("%s", n)
	}
	if x.DiffersFrom != nil {
		a.printIndented(x.Comparison)
	}
	switch {
	case x.Release != nil:
		a.printExplainedRelease(x)
	case x.Differences != nil: // from a dashboard
		a.printDiagnosis(x.Diagnosis)
		a.printDifferences(x.Differences)
		a.Printf("  page: %s", x.Page)
		if x.NextStep != "" {
			a.Hintf("%s", x.NextStep)
		}
	case len(x.Withdrawals) > 0:
		a.printWithdrawals(x.Withdrawals)
		a.Hintf("remove it from the repository; the admins together can allow it again: reprosign withdraw lift")
	case x.IsExempt():
		a.Hintf(exemptHint)
	// There are exemptions, but none of them applies now.
	case len(x.Exemptions) > 0:
		a.Hintf("have it rebuilt with reprosign submit, or ask the admins to renew the exemption: reprosign index exempt")
	default:
		a.Hintf("no release of it was requested: reprosign submit; if the name may be mistyped, see reprosign list")
	}
}

// printExplainedRelease prints the state of x.Release, the rebuilders grouped by their
// votes, the differences between the builds, and a hint for the next step.
func (a *app) printExplainedRelease(x query.Explanation) {
	release := x.Release
	state := query.Verdict(release.State, release.Insecure)
	switch {
	case release.State == bus.StateSigned, release.State == bus.StateWithdrawn, release.State == bus.StateStolen:
		a.Printf("%s: %s", release.Title(), state)
	case release.State == bus.StateConflict && reason.Ended{Reason: release.Reason, Code: release.Code, Differences: x.Differences}.BuildFailed():
		a.Printf("%s: the build failed; its state is %s", release.Title(), state)
	default:
		a.Printf("%s: not signed; its state is %s", release.Title(), state)
	}
	if release.Reason != "" {
		a.Printf("  %s", release.Reason)
	}
	a.printDiagnosis(x.Diagnosis)
	a.printGit(release.Git)
	a.printLimits(release)
	// Group the rebuilders by their votes. A held release still waits for votes: it is not
	// signed because more operators dissent than the policy allows.
	pendingLabel := "no answer from"
	if release.State == bus.StateBuilding || release.State == bus.StateHeld {
		pendingLabel = "waiting for"
	}
	differingLabel := "built different files"
	// No file is listed as differing between the builds, so the difference is taken to be
	// from the publisher's own build.
	if x.Differences != nil && len(x.Differences.Files) == 0 && release.ContradictsClaim() {
		differingLabel = "built other files than the publisher"
	}
	for _, group := range []struct {
		what  string
		views []policy.View
	}{
		{pendingLabel, []policy.View{policy.ViewPending}},
		{"answered", []policy.View{"reported"}}, // the result is secret until the release is decided
		{"agreed", []policy.View{policy.ViewAgrees}},
		{differingLabel, []policy.View{policy.ViewDiffers}},
		{"could not build it", []policy.View{policy.ViewBuildFailed, policy.ViewInfraError}},
		{"not counted, because their operator reported two different builds", []policy.View{policy.ViewEquivocated}},
	} {
		a.printVoters(group.what, release.Votes, group.views)
	}
	// If DiffersFrom is set, printExplanation has already printed the comparison.
	if x.DiffersFrom == nil {
		a.printIndented(x.Comparison)
	}
	if x.Differences != nil {
		a.printDifferences(x.Differences)
	}
	// Print the deadline of an open release, unless the reason above has named it.
	if !release.Final && release.State == bus.StateBuilding && !reason.NamesDeadline(release.Reason) {
		a.Printf("  the deadline of this attempt is %v", release.Deadline)
	}
	a.printWithdrawals(x.Withdrawals)
	if x.Page != "" {
		a.Printf("  page: %s", x.Page)
	}
	// x.Uncovered means that the user's file is in no decided release. The release shown is
	// then only related to the file.
	switch {
	case release.State != bus.StateSigned:
		a.Hintf("%s", release.Advice())
	case x.Uncovered && x.IsExempt():
		a.Hintf(exemptHint)
	case x.DiffersFrom != nil:
		a.Hintf("your file is not signed; publish the signed file, which reprosign fetch %v downloads, or release a new version", release.Release)
	case x.Uncovered:
		a.Hintf("your file is not part of that release; have it rebuilt with reprosign submit")
	case release.Git != nil:
		a.Hintf("reprosign fetch %v downloads its files", release.Release)
	default:
		a.Hintf("an index may list it in suite %s; to add it, use reprosign publish or the repository's own tool", release.Suite)
		a.Hintf("to publish it in another suite, submit it to that suite, or use an index with `also: [%s]` (docs/guides/repositories.md#promote-a-package)", release.Suite)
	}
}

func (a *app) printIndented(lines []string) {
	for _, line := range lines {
		a.Printf("  %s", line)
	}
}

func (a *app) printDiagnosis(d bus.Diagnosis) {
	if d.Text != "" {
		a.Printf("  who differs: %s", d.Text)
	}
}

func (a *app) printWithdrawals(withdrawals []query.Withdrawal) {
	for _, w := range withdrawals {
		a.Printf("  withdrawn by %s %s at %v: %s", w.Role, w.By, w.At, w.Reason)
	}
}

// printVoters prints the rebuilders whose vote has one of the given views, on a line
// that begins with label. It prints nothing if there are none.
func (a *app) printVoters(label string, votes []query.Vote, views []policy.View) {
	var names []string
	for _, v := range votes {
		if slices.Contains(views, policy.View(v.View)) {
			names = append(names, fmt.Sprintf("%s (%s)", v.Rebuilder, v.Operator))
		}
	}
	if len(names) > 0 {
		a.Printf("  %s: %s", label, strings.Join(names, ", "))
	}
}

func (a *app) printDifferences(d *bus.Differences) {
	if d.Cause != "" {
		a.Printf("  %s: %s", reason.CauseLabel(d.Cause), d.Cause)
	}
	for _, f := range d.Files {
		a.Printf("  %s differs:", artifactname.Short(f.Name))
		for _, v := range f.Versions {
			from := "built by " + cmp.Or(strings.Join(v.Rebuilders, ", "), "no rebuilder")
			if v.Published {
				from = "published, " + from
			}
			a.Printf("    %s  %s  %s", v.Letter, v.SHA256.Short(), from)
			if v.URL != "" {
				a.Printf("       download, not signed: %s", v.URL)
			}
		}
		if len(f.Absent) > 0 {
			a.Printf("    not in the build of %s", strings.Join(f.Absent, ", "))
		}
		for _, c := range f.Comparisons {
			a.printComparison(c)
		}
	}
	if why := reason.NoDownloads(d.Files); why != "" {
		a.Printf("  %s", why)
	}
	if d.NotCompared != "" {
		a.Printf("  %s", d.NotCompared)
	}
	if len(d.Files) > 0 {
		for _, r := range d.Environment {
			if r.Differs {
				a.Printf("  %s: %s", r.Name, formatEnvironmentRow(r, d.Builds))
			}
		}
	}
	for _, b := range d.Builds {
		if b.Log != nil && b.Log.URL != "" {
			a.Printf("  log of %s: %s", b.Rebuilder, b.Log.URL)
		}
		if b.BuildInfo != nil && b.BuildInfo.URL != "" {
			a.Printf("  buildinfo of %s: %s", b.Rebuilder, b.BuildInfo.URL)
		}
	}
	if d.Packages != nil && d.Packages.URL != "" {
		a.Printf("  packages of the build environment: %s", d.Packages.URL)
	}
}

func (a *app) printComparison(c bus.ComparisonOf) {
	switch c.Outcome {
	case "":
		a.Printf("    %s and %s are not compared yet", c.First, c.Second)
		return
	case bus.Compared:
		a.Printf("    %s and %s, compared with diffoscope by %s:", c.First, c.Second, c.MadeBy)
	case bus.ComparisonTimeout:
		a.Printf("    %s and %s: the comparison by %s timed out", c.First, c.Second, c.MadeBy)
	default:
		a.Printf("    %s and %s: the comparison by %s failed", c.First, c.Second, c.MadeBy)
	}
	for line := range strings.Lines(c.Head) {
		a.Printf("      %s", strings.TrimSuffix(line, "\n"))
	}
	if c.URL != "" {
		a.Printf("      full output: %s", c.URL)
	}
}

// formatEnvironmentRow lists the distinct non-empty values of one property of the build
// environment, each followed by the rebuilders that reported it. r.Values[i] belongs to
// builds[i].
func formatEnvironmentRow(r bus.EnvironmentRow, builds []bus.BuildOf) string {
	var values []string
	rebuildersByValue := map[string][]string{}
	for i, v := range r.Values[:min(len(r.Values), len(builds))] {
		if v == "" {
			continue
		}
		if !slices.Contains(values, v) {
			values = append(values, v)
		}
		rebuildersByValue[v] = append(rebuildersByValue[v], builds[i].Rebuilder)
	}
	for i, v := range values {
		values[i] = fmt.Sprintf("%s (%s)", v, strings.Join(rebuildersByValue[v], ", "))
	}
	return strings.Join(values, ", ")
}
