package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
)

func (a *app) evidenceCommand() *cobra.Command {
	return group("evidence", "Show, unpack, update and check evidence bundles",
		a.evidenceShowCommand(), a.evidenceUpdateCommand(), a.evidenceExtractCommand(),
		a.evidenceAnchorCommand(), a.evidenceComplaintCommand(), a.evidenceVotesCommand())
}

type evidenceDocument struct {
	Schema string `json:"schema"`
	verify.Contents
}

func (a *app) evidenceShowCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "show BUNDLE",
		Short: "Show what a bundle contains",
		Long: `Show what the evidence of a release or of an approval contains. With --trust the bundle is verified first, except for
the files. Without --trust nothing is checked.`,
		Example: `  reprosign evidence show hello.evidence.json --trust trust.json`,
		Args:    cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			b, approved, err := verify.ReadEither(args[0])
			if err != nil {
				return err
			}
			if approved != nil {
				return a.showApproved(approved, args[0], output)
			}
			report, err := verifyIfTrusted(a, evidence.Verify, b, args[0])
			if err != nil {
				return err
			}
			contents, err := verify.ContentsOf(b, report)
			if err != nil {
				return err
			}
			if output == "json" {
				return a.printJSON(evidenceDocument{"reprosign/evidence/v1", contents})
			}
			a.printBundle(&contents, report)
			return nil
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	return cmd
}

// verifyIfTrusted verifies the evidence from a file if there is a trust file. Otherwise it warns, and
// the report is nil.
func verifyIfTrusted[B, R any](a *app, check func(B, evidence.Trust) (*R, error), bundle B, path string) (report *R, err error) {
	if a.settings.Trust == "" {
		a.warn("nothing was verified; use --trust FILE to verify it")
		return report, nil
	}
	trust, err := a.trust()
	if err != nil {
		return nil, err
	}
	report, err = check(bundle, trust)
	return report, a.explainEvidence(err, path)
}

// printWitnesses prints who saw a decision, if anybody did.
func (a *app) printWitnesses(seen attest.Time, by []verify.Witness) {
	var names []string
	for _, w := range by {
		names = append(names, w.Name)
	}
	if len(names) > 0 {
		a.print("  witnessed %v by %s", seen, strings.Join(names, ", "))
	}
}

func (a *app) printBundle(d *verify.Contents, report *evidence.Report) {
	a.print("%s %s %s (%s), requested by %s", d.Source, d.Version, d.Architecture, d.Suite, d.Publisher)
	a.print("  release   %v, attempt %d", d.Release, d.Attempt)
	a.printGit(d.Git)
	a.print("  opened    %v by %s, under policy %d", d.Opened, d.Coordinator, d.Policy)
	a.print("  decided   %v by %s: %s, %d of %s", d.Decided, d.Signer, d.Ground, d.N, words.Count(d.M, "operator"))
	if report != nil {
		a.printWitnesses(report.Seen.Decision, d.Witnesses)
	}
	for _, r := range d.Votes {
		if r.Differs {
			r.Outcome = "differs"
		}
		a.print("  %-12s %s, isolation %s, finished %v", r.Outcome, r.Rebuilder, r.Isolation, r.Finished)
	}
	for _, f := range d.Artifacts {
		a.print("  %v  %s, %s, %d bytes", f.SHA256, f.Name, f.Kind, f.Size)
	}
	for _, s := range d.Signatures {
		if s.Attachable != "" {
			a.print("  signature to attach to %s by %s", s.Artifact, s.Fingerprint)
			continue
		}
		a.print("  signature over %s by %s", s.Artifact, s.Fingerprint)
	}
	if report == nil {
		return
	}
	if report.Unsigned() {
		a.print("the decision follows from its votes; nothing is signed, and no file verifies against it")
	} else {
		a.print("%s; reprosign verify checks a file against it", verdict(report.Unwitnessed))
	}
	a.printNotes(d.Caveats)
}
