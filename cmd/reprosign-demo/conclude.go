package main

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

// conclude writes the summary, and says what a person can do by hand.
func (d *demo) conclude(context.Context) error {
	d.screen.clearLive()
	d.summary.complete = true
	data, err := d.summary.encode()
	if err != nil {
		return err
	}
	if err := writePublic(d.workspace.result(summaryFile), data); err != nil {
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
	d.hints()
	return nil
}

// votesLine says who agrees with whom in one line.
func votesLine(votes map[string]string) string {
	by := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(votes)) {
		by[votes[name]] = append(by[votes[name]], name)
	}
	var parts []string
	for _, view := range slices.Sorted(maps.Keys(by)) {
		parts = append(parts, view+": "+strings.Join(by[view], " "))
	}
	return strings.Join(parts, "; ")
}

// hintsTitle is the heading of the commands to try.
const hintsTitle = "Five commands to try"

// hints prints commands that need only the results, so they also work after the demo has ended.
func (d *demo) hints() {
	r := d.signed
	reprosign := filepath.Join(d.supervisor.bin, cliName)
	file := filepath.Join(artifactsDir, r.artifact)
	evidence := filepath.Join(evidenceDir, filepath.Base(r.evidence))
	trust := filepath.Join(trustDir, policyFile)
	d.screen.section(hintsTitle)
	d.hint("go to the results", "cd", d.workspace.results)
	d.hint("check the signature with plain gpg, which also warns that you have not certified the demo's key",
		"gpg", "--homedir", gnupgDir, "--verify", filepath.Join(signaturesDir, r.artifact+".sig"), file)
	d.hint("check the votes, the log and the witnesses too, offline", reprosign, "verify", file, evidence, "--trust", trust)
	d.hint("see who built it, when, and with which isolation", reprosign, "evidence", "show", evidence, "--trust", trust)
	d.hint("see the check fail for a copy in which one byte is changed",
		reprosign, "verify", filepath.Join(changedDir, r.artifact), evidence, "--trust", trust)
}

// hint prints a command under a comment.
func (d *demo) hint(comment string, command ...string) {
	d.screen.explain("# %s", comment)
	d.screen.line("  " + words.Shell(command...))
}

// stayOpen keeps the dashboard up until somebody interrupts the demo.
func (d *demo) stayOpen(ctx context.Context) {
	d.screen.section("The dashboard stays open at " + d.installation.PagesURL())
	d.screen.line("  Ctrl-C stops all processes, and deletes the keys and the database. The five commands also work after that.")
	<-ctx.Done()
}
