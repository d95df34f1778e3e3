package main

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// summary is the content of summary.json. Paths are relative to that file's directory.
type summary struct {
	Schema     string           `json:"schema"`
	Verified   bool             `json:"verified"` // no check failed
	Releases   []releaseSummary `json:"releases"`
	Refusals   []refusal        `json:"refusals"`
	Signatures signatureCounts  `json:"signatures"`
	// Repository is nil if the demo did not sign the Debian package.
	Repository *repositorySummary `json:"repository,omitzero"`
	Skipped    []string           `json:"skipped,omitzero"`
	Failures   []string           `json:"failures,omitzero"`

	complete bool // all steps have run
}

const schemaSummary = "reprosign/demo/v1"

// releaseSummary is the final state of a release. Votes maps each rebuilder to its result,
// such as "agrees" or "differs".
type releaseSummary struct {
	Name      string            `json:"name"`
	Suite     string            `json:"suite"`
	Version   string            `json:"version"`
	Release   string            `json:"release"`
	State     bus.State         `json:"state"`
	Reason    string            `json:"reason"`
	Votes     map[string]string `json:"votes"`
	Evidence  string            `json:"evidence,omitzero"`
	Artifacts []artifactSummary `json:"artifacts"`
}

// artifactSummary is one signed file.
type artifactSummary struct {
	File      string `json:"file"`
	SHA256    string `json:"sha256"`
	Signature string `json:"signature"`
}

// repositorySummary is the small repository that apt installed the package from.
type repositorySummary struct {
	Suite       string `json:"suite"`
	Directory   string `json:"directory"`
	Certificate string `json:"certificate"` // of its index
	Installed   string `json:"installed"`   // package and version, as dpkg reports them
}

// refusal is one attack that failed.
type refusal struct {
	Tried  string `json:"tried"`
	By     string `json:"by"`
	Reason string `json:"reason"`
}

// signatureCounts holds the HSM's count of signatures, and the signatures that are
// accounted for.
type signatureCounts struct {
	HSM      uint64 `json:"hsm"`      // signatures, by the device's own counters
	Log      uint64 `json:"log"`      // signatures that entries of the log explain
	Ceremony uint64 `json:"ceremony"` // self-signatures on the certificates of the HSM's keys
}

// balanced reports whether every signature of the device is explained.
func (c signatureCounts) balanced() bool { return c.HSM == c.Log+c.Ceremony }

// expect records and prints a failure unless ok is true. The demo continues, so that all
// failures are reported.
func (d *demo) expect(ok bool, format string, args ...any) {
	if ok {
		return
	}
	failure := fmt.Sprintf(format, args...)
	d.summary.Failures = append(d.summary.Failures, failure)
	d.screen.notable("FAILED", "%s", failure)
}

// encode returns summary.json.
func (s summary) encode() ([]byte, error) {
	s.Schema = schemaSummary
	s.Verified = len(s.Failures) == 0
	data, err := json.Marshal(s, json.Deterministic(true), json.FormatNilSliceAsNull(false), jsontext.WithIndent("  "))
	if err != nil {
		return nil, fmt.Errorf("writing the summary: %w", err)
	}
	return append(data, '\n'), nil
}

// result returns errNotVerified unless the demo completed without failures.
func (d *demo) result() error {
	if !d.summary.complete || len(d.summary.Failures) > 0 {
		return errNotVerified
	}
	return nil
}

// conclude writes summary.json, and prints the summary and the commands to try.
func (d *demo) conclude(context.Context) error {
	d.screen.clearLive()
	d.summary.complete = true
	data, err := d.summary.encode()
	if err != nil {
		return err
	}
	if err := writePublic(d.workspace.resultPath(summaryFile), data); err != nil {
		return fmt.Errorf("writing the summary: %w", err)
	}
	d.screen.section("Summary")
	for _, r := range d.summary.Releases {
		d.screen.line(fmt.Sprintf("  %-18s %-16s %-9s %s", r.Name, r.Version, r.State, votesLine(r.Votes)))
	}
	for _, s := range d.summary.Skipped {
		d.screen.line("  left out " + s)
	}
	d.screen.line(fmt.Sprintf("  %d attempts to cheat were refused", len(d.summary.Refusals)))
	d.screen.line(fmt.Sprintf("  the first signature came after %.0f s, and the whole demo took %.0f s", d.signed.signedAfter.Seconds(), d.screen.elapsed().Seconds()))
	if len(d.summary.Failures) == 0 {
		d.screen.line("  " + d.screen.paint(green, "everything verified"))
	}
	for _, f := range d.summary.Failures {
		d.screen.line("  " + d.screen.paint(yellow, "FAILED: "+f))
	}
	d.printHints()
	return nil
}

// votesLine returns one line that lists the rebuilders by their results, such as "agrees:
// alpha beta gamma; differs: delta".
func votesLine(votes map[string]string) string {
	by := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(votes)) {
		by[votes[name]] = append(by[votes[name]], name)
	}
	var parts []string
	for _, result := range slices.Sorted(maps.Keys(by)) {
		parts = append(parts, result+": "+strings.Join(by[result], " "))
	}
	return strings.Join(parts, "; ")
}

// hintsTitle is the heading of the commands to try.
const hintsTitle = "Five commands to try"

// printHints prints commands that need no running process, so they also work after the demo
// has ended.
func (d *demo) printHints() {
	r := d.signed
	reprosign := filepath.Join(d.supervisor.bin, cliName)
	file := filepath.Join(artifactsDir, r.artifact)
	evidence := filepath.Join(evidenceDir, filepath.Base(r.evidence))
	trust := filepath.Join(trustDir, policyFile)
	d.screen.section(hintsTitle)
	d.printHint("go to the results", "cd", d.workspace.results)
	d.printHint("check the signature with plain gpg, which also warns that you have not certified the demo's key",
		"gpg", "--homedir", gnupgDir, "--verify", filepath.Join(signaturesDir, r.artifact+".sig"), file)
	d.printHint("check the votes, the log and the witnesses too, offline", reprosign, "verify", file, evidence, "--trust", trust)
	d.printHint("see who built it, when, and with which isolation", reprosign, "evidence", "show", evidence, "--trust", trust)
	d.printHint("see the check fail for a copy in which one byte is changed",
		reprosign, "verify", filepath.Join(changedDir, r.artifact), evidence, "--trust", trust)
}

// printHint prints a command under a comment.
func (d *demo) printHint(comment string, command ...string) {
	d.screen.explain("# %s", comment)
	d.screen.line("  " + words.Shell(command...))
}

// stayOpen keeps the dashboard up until somebody interrupts the demo.
func (d *demo) stayOpen(ctx context.Context) {
	d.screen.section("The dashboard stays open at " + d.installation.PagesURL())
	d.screen.line("  Ctrl-C stops all processes, and deletes the keys and the database. The five commands also work after that.")
	<-ctx.Done()
}
