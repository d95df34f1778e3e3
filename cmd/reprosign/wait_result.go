package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/release/submit"
)

// retryAfter is the retry delay, in seconds, that the JSON output suggests after a timeout.
const retryAfter = 60

// waitDocument is the JSON output of reprosign wait. For is the awaited state, and Exit is
// the command's exit status.
type waitDocument struct {
	Schema  string               `json:"schema"`
	For     bus.State            `json:"for"`
	Exit    int                  `json:"exit"`
	Results []waitResultDocument `json:"results"`
}

// waitResultDocument is the result for one target, such as a release or a file. Met is true
// if the wait succeeded, and Verified if the evidence was checked on this machine. Caveats
// are warnings to read before relying on the result.
type waitResultDocument struct {
	Target     string         `json:"target"`
	Met        bool           `json:"met"`
	Verified   bool           `json:"verified"`
	Caveats    []string       `json:"caveats"`
	Exit       int            `json:"exit"`
	Error      string         `json:"error,omitzero"`
	RetryAfter int            `json:"retry_after,omitzero"`
	Release    *query.Release `json:"release,omitzero"`
	Files      []string       `json:"files,omitzero"` // the artifacts in the directory of --out
}

func waitResultOf(r submit.WaitResult) waitResultDocument {
	d := waitResultDocument{
		Target: words.Plain(r.Target.Given), Met: r.Err == nil, Verified: r.Report != nil, Caveats: append([]string{}, r.Caveats()...),
		Exit: exitCode(r.Err), Release: r.Release, Files: r.Files,
	}
	if r.Err != nil {
		d.Error = words.Plain(r.Err.Error())
	}
	if d.Exit == failure.Timeout {
		d.RetryAfter = retryAfter
	}
	return d
}

// printResults prints the result for each target in the format w.output, and returns the
// most severe error.
func (a *app) printResults(w waitFlags, results []submit.WaitResult) error {
	var failures []error
	doc := waitDocument{Schema: "reprosign/wait/v1", For: w.Until, Results: []waitResultDocument{}}
	for _, r := range results {
		doc.Results = append(doc.Results, waitResultOf(r))
		if r.Err != nil {
			failures = append(failures, r.Err)
		}
	}
	doc.Exit = exitCode(console.Worst(failures, exitCode))
	if w.output == "json" {
		if err := a.PrintJSON(doc); err != nil {
			return err
		}
	} else {
		a.printWait(results)
		if slices.ContainsFunc(results, submit.WaitResult.NeedsNewerTrust) {
			a.hintReplacingTrust()
		}
	}
	if w.output == "github" {
		if err := a.writeGitHubOutput(doc); err != nil {
			return err
		}
	}
	return a.ReportButWorst(failures, exitCode)
}

// printWait prints a line for each target that reached the awaited state. Several targets
// may name the same release, but its votes and each of its caveats are printed only once.
func (a *app) printWait(results []submit.WaitResult) {
	printedCaveats := map[attest.Digest][]string{} // by release
	for _, r := range results {
		if r.Err != nil {
			continue
		}
		verified := "verified"
		if r.Report == nil {
			verified = "not verified"
		}
		id := r.Release.Release
		a.PrintStep("ok", fmt.Sprintf("%s: %s, %s: release %v", r.Release.Title(), r.Release.State, verified, id))
		a.printStored(r.Files)
		printed, isDescribed := printedCaveats[id]
		if !isDescribed && r.Report != nil {
			a.printVotes(r)
		}
		fresh := slices.DeleteFunc(policy.ShortenLevel(r.Caveats()), func(c string) bool { return slices.Contains(printed, c) })
		a.printCaveats(fresh)
		printedCaveats[id] = append(printed, fresh...)
	}
}

// printStored prints one line for the files of a release, which are all in one directory.
func (a *app) printStored(paths []string) {
	switch len(paths) {
	case 0:
	case 1:
		a.PrintStep("ok", paths[0]+": stored with its signature")
	default:
		a.PrintStep("ok", fmt.Sprintf("%s: %d files stored with their signatures", filepath.Dir(paths[0]), len(paths)))
	}
}

// printVotes prints who agreed on a verified release and who did not, and the release's page.
func (a *app) printVotes(r submit.WaitResult) {
	agreement := r.Agreement()
	if r.Release.Page != "" {
		agreement += "; see " + r.Release.Page
	}
	a.Notef("%s", agreement)
	if dissenters := r.Dissenters(); len(dissenters) > 0 {
		a.Warnf("dissent: %s built other files than the signed files; `reprosign explain %v` shows how they differ", words.And(dissenters), r.Release.Release)
	}
}

// printCaveats prints caveats as warnings, except that a caveat that only describes an
// insecure setup is printed as a note.
func (a *app) printCaveats(caveats []string) {
	for _, c := range caveats {
		if policy.DescribesLevel(c) {
			a.PrintStep("note", c)
		} else {
			a.Warnf("%s", c)
		}
	}
}

// hintReplacingTrust prints how a publisher gets the newest trust file. The old file cannot
// rule out a forged export, so the user must compare the checksum with the admins.
func (a *app) hintReplacingTrust() {
	settings, _ := a.configFile() // loadSettings has already reported any error
	if setup.IsTrustFileOfSecret(settings, a.settings.Trust) {
		a.Hintf("this job's secret has an old trust file; create the secret again with `reprosign ci-secret`, as docs/guides/ci.md#when-to-create-the-secret-again says")
		return
	}
	file := shellPath(a.settings.Trust)
	a.Hintf("to replace your trust file, run `%s trust export --trust %s --dir trust`, compare the checksum with the admins, and run `cp trust/trust.json %[2]s`", a.commandPrefix(), file)
}

// writeGitHubOutput appends the outputs and the summary of a GitHub Actions step to their
// files. The outputs consist of booleans, digests and a number, so untrusted text cannot
// inject another output.
func (a *app) writeGitHubOutput(doc waitDocument) error {
	met, verified := true, true
	var ids []string
	summary := &strings.Builder{}
	fmt.Fprint(summary, "| Release | State | Verified | |\n| --- | --- | --- | --- |\n")
	for _, r := range doc.Results {
		met, verified = met && r.Met, verified && r.Verified
		title, state := r.Target, "unknown"
		notes := append([]string{r.Error}, r.Caveats...)
		if r.Release != nil {
			title, state = r.Release.Title(), string(r.Release.State)
			notes = append(notes, r.Release.Diagnosis.Text, r.Release.Cause, r.Release.Page)
			ids = append(ids, r.Release.Release.String())
		}
		notes = slices.DeleteFunc(notes, func(note string) bool { return note == "" })
		fmt.Fprintf(summary, "| %s | %s | %v | %s |\n", escapeTableCell(title), escapeTableCell(state), r.Verified, escapeTableCell(strings.Join(notes, "; ")))
	}
	outputs := fmt.Sprintf("met=%v\nverified=%v\nreleases=%s\nexit=%d\n", met, verified, strings.Join(ids, " "), doc.Exit)
	if err := appendTo(a.getenv("GITHUB_OUTPUT"), outputs); err != nil {
		return err
	}
	if file := a.getenv("GITHUB_STEP_SUMMARY"); file != "" {
		return appendTo(file, summary.String())
	}
	return nil
}

// escapeTableCell escapes s for a cell of a Markdown table, so that it cannot end the cell
// or add HTML tags or link text.
func escapeTableCell(s string) string {
	return strings.NewReplacer("&", "&amp;", "<", "&lt;", "|", "&#124;", "`", "&#96;", "[", "&#91;", "*", "&#42;", "_", "&#95;").Replace(s)
}

func appendTo(path, text string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, userfile.Mode)
	if err == nil {
		_, err = f.WriteString(text)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Errorf("writing the GitHub Actions output: %w", err)
	}
	return nil
}

// inquiryTimeout limits the requests that only add explanations to a known result. The wait
// for a comparison is limited separately.
const inquiryTimeout = 20 * time.Second

// inquiry returns an inquiry over conn. The coordinator does not name a private dashboard, so
// the result links to one only if the configuration file lies beside that dashboard's.
func (a *app) inquiry(conn *bus.Conn) query.Inquiry {
	q := query.Inquiry{Conn: conn, Dashboard: a.settings.Dashboard}
	if file, err := a.configFile(); err == nil && file != "" && q.Dashboard == "" {
		q.Dashboard = setup.Place{Dir: filepath.Dir(file)}.PrivateDashboard()
	}
	return q
}

// explainResults adds the likely cause and the dashboard page to the results of releases
// that will not be signed. The cause comes from a comparison of the differing files, for
// which it waits at most [query.ComparisonWait], and not beyond the client's deadline.
func (a *app) explainResults(ctx context.Context, c *submit.Client, results []submit.WaitResult) []submit.WaitResult {
	timeout := max(0, min(query.ComparisonWait, time.Until(c.Deadline)))
	ctx, cancel := context.WithTimeout(ctx, timeout+inquiryTimeout)
	defer cancel()
	inquiry := a.inquiry(c.Conn)
	inquiry.Until = time.Now().Add(timeout)
	inquiry.Waiting = func(d *query.Release, expected string) {
		a.reportWaitingOn(d.Title(), "it will not be signed; waiting at most "+timeout.Round(time.Second).String()+" for "+expected)
	}
	for i := range results {
		r := &results[i]
		r.Err = explainError(ctx, inquiry, r.Err)
		if ended, ok := errors.AsType[*query.NotSignedError](r.Err); ok {
			r.Release = ended.Release
		}
	}
	return results
}

// linkResults adds the dashboard page to each verified release, unless the output is JSON.
// Errors are ignored, because they only leave the links out.
func (a *app) linkResults(ctx context.Context, c *submit.Client, w waitFlags, results []submit.WaitResult) {
	if w.output == "json" {
		return
	}
	var verified []*query.Release
	for _, r := range results {
		if r.Err == nil && r.Report != nil {
			verified = append(verified, r.Release)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, inquiryTimeout)
	defer cancel()
	_ = a.inquiry(c.Conn).Link(ctx, verified)
}

// explainError adds the likely cause and the dashboard page to an error about a release
// that will not be signed. It returns other errors unchanged.
func explainError(ctx context.Context, q query.Inquiry, err error) error {
	ended, ok := errors.AsType[*query.NotSignedError](err)
	if !ok {
		return err
	}
	// If the request fails, only the explanation is missing, and the hint then suggests
	// reprosign explain.
	if d, _ := q.Release(ctx, ended.Release); d != nil && d.EndedUnsigned() {
		return d.NotSigned()
	}
	return err
}

// printOutcome prints the diagnosis, the likely cause and the page of a release, if they are known.
func (a *app) printOutcome(release *query.Release) {
	if release.Diagnosis.Text != "" {
		a.Printf("  diagnosis %s", release.Diagnosis.Text)
	}
	switch {
	// release.Cause only says which files differ, not why. An empty Cause does not take
	// this branch.
	case !reason.NamesCause(release.Cause):
		a.Printf("  cause     unknown. %s", release.Cause)
	case release.Cause != "":
		a.Printf("  cause     %s", release.Cause)
	case release.Differences != nil && release.Differences.NotCompared != "":
		a.Printf("  cause     unknown. %s", release.Differences.NotCompared)
	}
	if release.Page != "" {
		a.Printf("  page      %s", release.Page)
	}
}
