package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/failure"
)

func (a *app) evidenceCommand() *cobra.Command {
	return group("evidence", "Show, unpack and check evidence bundles", a.evidenceShowCommand(), a.evidenceExtractCommand(), a.evidenceAnchorCommand(), a.evidenceComplaintCommand(), a.evidenceVotesCommand())
}

// evidenceDocument is what the statements in a bundle say, for programs.
type evidenceDocument struct {
	Schema       string            `json:"schema"`
	Verified     bool              `json:"verified"` // the evidence, but no file
	Signed       bool              `json:"signed"`
	Caveats      []string          `json:"caveats"`
	Release      attest.Digest     `json:"release"`
	Attempt      int               `json:"attempt"`
	Suite        string            `json:"suite"`
	Source       string            `json:"source"`
	Version      string            `json:"version"`
	Architecture string            `json:"architecture"`
	Publisher    string            `json:"publisher"`
	Coordinator  string            `json:"coordinator"`
	Opened       attest.Time       `json:"opened"`
	Policy       uint64            `json:"policy"`
	Signer       string            `json:"signer"`
	Decided      attest.Time       `json:"decided"`
	Ground       string            `json:"ground"`
	N            int               `json:"n"`
	M            int               `json:"m"`
	Witnesses    []witnessDocument `json:"witnesses"`
	Votes        []rebuildDocument `json:"votes"`
	Artifacts    []attest.Artifact `json:"artifacts"`
	Signatures   []signatureOver   `json:"signatures"`
}

type rebuildDocument struct {
	Rebuilder string      `json:"rebuilder"`
	Outcome   string      `json:"outcome"`
	Isolation string      `json:"isolation"`
	Finished  attest.Time `json:"finished"`
}

type signatureOver struct {
	Artifact    string `json:"artifact"`
	Fingerprint string `json:"fpr"`
}

func (a *app) evidenceShowCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "show BUNDLE",
		Short: "Show what a bundle contains",
		Long: `Show what an evidence bundle contains. With --trust the bundle is verified first, except for the files. Without
--trust nothing is checked.`,
		Example: `  reprosign evidence show hello.evidence.json --trust policy.json`,
		Args:    cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			b, err := readBundle(args[0])
			if err != nil {
				return err
			}
			report, err := a.verifyIfTrusted(b)
			if err != nil {
				return err
			}
			d, err := contentOf(b, report)
			if err != nil {
				return err
			}
			if output == "json" {
				return a.printJSON(d)
			}
			a.printBundle(d, report)
			return nil
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	a.takes(cmd, "trust")
	return cmd
}

// verifyIfTrusted verifies a bundle if there is a trust file. Without, it
// warns, and the report is nil.
func (a *app) verifyIfTrusted(b *evidence.Bundle) (*evidence.Report, error) {
	if a.settings.Trust == "" {
		a.warn("nothing was verified; use --trust FILE to verify it")
		return nil, nil // nothing to report
	}
	trust, err := a.trust()
	if err != nil {
		return nil, err
	}
	return evidence.Verify(b, trust)
}

// contentOf returns what the statements in a bundle say, and who witnessed the decision if
// that was verified.
func contentOf(b *evidence.Bundle, report *evidence.Report) (*evidenceDocument, error) {
	q, err := attest.ParseRequest(b.Request.Payload)
	if err != nil {
		return nil, unreadable(err)
	}
	o, err := attest.ParseOpening(b.Opening.Payload)
	if err != nil {
		return nil, unreadable(err)
	}
	if b.Decision.Envelope == nil {
		return nil, unreadable(errors.New("the decision is missing"))
	}
	d, err := attest.ParseDecision(b.Decision.Envelope.Payload)
	if err != nil {
		return nil, unreadable(err)
	}
	doc := &evidenceDocument{
		Schema: "reprosign/evidence/v1", Verified: report != nil, Signed: len(b.Signatures) > 0, Caveats: []string{"nothing was verified"},
		Release: b.Opening.Digest(), Attempt: o.Attempt, Suite: plain(q.Suite), Source: plain(q.Source), Version: plain(q.Version),
		Architecture: plain(q.Architecture), Publisher: plain(q.Publisher), Coordinator: plain(o.Coordinator), Opened: o.Opened, Policy: o.PolicySerial,
		Signer: plain(d.Signer), Decided: d.Decided, Ground: string(d.Ground), N: d.Threshold, M: d.Operators,
		Witnesses: []witnessDocument{}, Votes: []rebuildDocument{}, Artifacts: b.Artifacts, Signatures: []signatureOver{},
	}
	if report != nil {
		doc.Caveats = append([]string{}, report.Caveats()...)
		for _, w := range report.Witnesses {
			doc.Witnesses = append(doc.Witnesses, witnessDocument{w.Witness, w.At})
		}
	}
	for _, e := range b.Votes {
		r, err := attest.ParseRebuild(e.Payload)
		if err != nil {
			return nil, unreadable(err)
		}
		doc.Votes = append(doc.Votes, rebuildDocument{plain(r.Rebuilder), string(r.Outcome), string(r.Isolation), r.Finished})
	}
	for _, s := range b.Signatures {
		doc.Signatures = append(doc.Signatures, signatureOver{plain(s.Artifact), plain(s.Certificate)})
	}
	return doc, nil
}

func (a *app) printBundle(d *evidenceDocument, report *evidence.Report) {
	a.print("%s %s %s (%s), asked for by %s", d.Source, d.Version, d.Architecture, d.Suite, d.Publisher)
	a.print("  release   %v, attempt %d", d.Release, d.Attempt)
	a.print("  opened    %v by %s, under policy %d", d.Opened, d.Coordinator, d.Policy)
	a.print("  decided   %v by %s: %s, %d of %d operators", d.Decided, d.Signer, d.Ground, d.N, d.M)
	if len(d.Witnesses) > 0 {
		a.print("  witnessed %v by %s", report.Seen.Decision, cosigners(report.Witnesses))
	}
	for _, r := range d.Votes {
		a.print("  %-12s %s, isolation %s, finished %v", r.Outcome, r.Rebuilder, r.Isolation, r.Finished)
	}
	for _, f := range d.Artifacts {
		a.print("  %v  %s, %s, %d bytes", f.SHA256, f.Name, f.Kind, f.Size)
	}
	for _, s := range d.Signatures {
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
	for _, c := range d.Caveats {
		a.printStep("note", c)
	}
}

// unreadable marks evidence that is well-formed as a bundle and holds nonsense.
func unreadable(err error) error {
	return failure.Newf(failure.Unverified, "evidence bundle: %w", err)
}
