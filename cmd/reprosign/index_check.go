package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
)

// indexResult is the verdict on an index, for programs.
type indexResult struct {
	Schema          string           `json:"schema"`
	Suite           string           `json:"suite"`
	Index           string           `json:"index"`
	SHA256          attest.Digest    `json:"sha256"`
	Request         attest.Digest    `json:"request"`
	Rule            attest.IndexRule `json:"rule,omitzero"`
	Packages        int              `json:"packages"`
	Covered         int              `json:"covered"`
	Uncompared      int              `json:"uncompared,omitzero"` // of the covered ones
	Exempt          int              `json:"exempt"`
	Kept            int              `json:"kept"`
	Refused         int              `json:"refused"`
	Problems        []string         `json:"problems"`
	Uncovered       []string         `json:"uncovered"`
	UncomparedFiles []string         `json:"uncompared_files,omitzero"`
	Written         []string         `json:"written,omitzero"` // files, if it was signed
}

func (a *app) indexCheckCommand() *cobra.Command {
	var s indexSigning
	var output string
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Check which packages of an index are covered by decisions",
		Long: `Check whether a repository index would be signed: which of its packages are covered by decisions, which are
not, and why. FILE is a Release file or a pacman database. The lists that a Release file names must be there too.
Nothing is decided or signed.

The exit status is that of reprosign index sign: 0 if the index would be signed, and 3 if it would be refused.`,
		Example: `  reprosign index check dists/bookworm/Release
  reprosign index check core.db.tar.gz --suite core --index core -o json`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			return a.withIndex(ctx, args[0], s, output, (*publisher.Client).CheckIndex)
		}),
	}
	s.nameFlags(cmd)
	durationFlag(cmd, &s.timeout, "timeout", time.Minute, "how long to retry while a server is unavailable")
	outputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	return cmd
}

func indexResultOf(r *publisher.IndexResult) indexResult {
	d := indexResult{
		Schema: "reprosign/index/v1", Suite: r.Suite, Index: r.Index, SHA256: r.SHA256, Request: r.Request,
		Problems: []string{}, Uncovered: []string{}, Written: r.Written,
	}
	v := r.Verdict
	if v == nil {
		return d
	}
	d.Rule = v.Rule
	d.Packages = v.Packages
	d.Covered = v.Covered
	d.Exempt = v.Exempt
	d.Kept = v.Kept
	d.Refused = v.Refused
	d.Uncompared = v.Uncompared
	for _, s := range v.UncomparedFiles {
		d.UncomparedFiles = append(d.UncomparedFiles, words.Plain(s))
	}
	for _, s := range v.Problems {
		d.Problems = append(d.Problems, words.Plain(s))
	}
	for _, s := range v.Uncovered {
		d.Uncovered = append(d.Uncovered, words.Plain(s))
	}
	return d
}

// printIndex prints the verdict: the counts, then a line for each package that nothing
// covers, those that must not be listed first. Without a result it prints nothing.
func (a *app) printIndex(r *publisher.IndexResult, output string) error {
	if r == nil {
		return nil
	}
	d := indexResultOf(r)
	if output == "json" {
		return a.printJSON(d)
	}
	if r.Verdict == nil {
		return nil
	}
	uncompared := ""
	if d.Uncompared > 0 {
		uncompared = fmt.Sprintf(" (relations of %d not compared)", d.Uncompared)
	}
	a.print("%s of suite %s: %d of %s covered%s, %d exempt, %d listed before; rule: %s",
		d.Index, d.Suite, d.Covered, words.Count(d.Packages, "package"), uncompared, d.Exempt, d.Kept, d.Rule)
	a.printPackages("refused", d.Problems, d.Refused)
	a.printPackages("uncovered", d.Uncovered, d.Packages-d.Covered-d.Exempt-d.Refused)
	for _, file := range d.Written {
		a.printStep("ok", file)
	}
	return nil
}

func (a *app) printPackages(word string, lines []string, all int) {
	for _, line := range lines {
		a.printStep(word, line)
	}
	if more := all - len(lines); more > 0 {
		a.printStep(word, fmt.Sprintf("%d more", more))
	}
}
