package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/cmd/internal/verifycmd"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

func (a *app) evidenceCommand() *cobra.Command {
	return group("evidence", "Show, unpack, update and check evidence bundles",
		a.evidenceShowCommand(), a.evidenceUpdateCommand(), a.evidenceExtractCommand(),
		a.evidenceAnchorCommand(), a.evidenceComplaintCommand(), a.evidenceVotesCommand())
}

// evidenceDocument is the JSON output of reprosign evidence show for a release.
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
		RunE: a.runE(func(_ context.Context, args []string) error {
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
				return a.PrintJSON(evidenceDocument{"reprosign/evidence/v1", contents})
			}
			a.printBundle(&contents, report)
			return nil
		}),
	}
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	return cmd
}

// verifyIfTrusted verifies bundle, which was read from path, by calling check with the
// configured trust file. If no trust file is configured, it prints a warning and returns a
// nil report.
func verifyIfTrusted[B, R any](a *app, check func(B, evidence.Trust) (*R, error), bundle B, path string) (report *R, err error) {
	if a.settings.Trust == "" {
		a.Warnf("nothing was verified; use --trust FILE to verify it")
		return report, nil
	}
	trust, err := a.trust()
	if err != nil {
		return nil, err
	}
	report, err = check(bundle, trust)
	return report, a.explainEvidence(err, path)
}

// printWitnesses prints the witnesses that cosigned a decision, if there are any.
func (a *app) printWitnesses(seen attest.Time, by []verify.Witness) {
	var names []string
	for _, w := range by {
		names = append(names, w.Name)
	}
	if len(names) > 0 {
		a.Printf("  witnessed %v by %s", seen, strings.Join(names, ", "))
	}
}

// printBundle prints the contents of a release's evidence. report is nil if the evidence
// was not verified.
func (a *app) printBundle(d *verify.Contents, report *evidence.Report) {
	a.Printf("%s %s %s (%s), requested by %s", d.Source, d.Version, d.Architecture, d.Suite, d.Publisher)
	a.Printf("  release   %v, attempt %d", d.Release, d.Attempt)
	a.printGit(d.Git)
	a.Printf("  opened    %v by %s, under policy %d", d.Opened, d.Coordinator, d.Policy)
	a.Printf("  decided   %v by %s: %s, %d of %s", d.Decided, d.Signer, d.Ground, d.N, words.Count(d.M, "operator"))
	if report != nil {
		a.printWitnesses(report.Seen.Decision, d.Witnesses)
	}
	for _, r := range d.Votes {
		if r.Differs {
			r.Outcome = "differs"
		}
		a.Printf("  %-12s %s, isolation %s, finished %v", r.Outcome, r.Rebuilder, r.Isolation, r.Finished)
	}
	for _, f := range d.Artifacts {
		a.Printf("  %v  %s, %s, %d bytes", f.SHA256, artifactname.Short(f.Name), f.Kind, f.Size)
	}
	for _, s := range d.Signatures {
		if s.Attachable != "" {
			a.Printf("  signature to attach to %s by %s", artifactname.Short(s.Artifact), s.Fingerprint)
			continue
		}
		a.Printf("  signature over %s by %s", artifactname.Short(s.Artifact), s.Fingerprint)
	}
	if report == nil {
		return
	}
	if report.Unsigned() {
		a.Printf("the decision follows from its votes; nothing is signed, and no file verifies against it")
	} else {
		a.Printf("%s; reprosign verify checks a file against it", verifycmd.Verdict(report.Unwitnessed))
	}
	a.PrintNotes(d.Caveats)
}

// approvedEvidenceDocument is the JSON output of reprosign evidence show for a file or tag
// that people approved and nobody rebuilt.
type approvedEvidenceDocument struct {
	Schema string `json:"schema"`
	verify.ApprovedContents
}

func (a *app) showApproved(b *evidence.ApprovedBundle, path, output string) error {
	report, err := verifyIfTrusted(a, evidence.VerifyApproved, b, path)
	if err != nil {
		return err
	}
	contents, err := verify.ApprovedContentsOf(b, report)
	if err != nil {
		return err
	}
	if output == "json" {
		return a.PrintJSON(approvedEvidenceDocument{"reprosign/approved-evidence/v1", contents})
	}
	approval := contents.Approval
	a.Printf("%s, %s", approval.Title(), approval.Summary)
	a.Printf("  approval  %v", approval.ID)
	if approval.Kind == attest.ApprovedTag {
		a.Printf("  commit    %s", approval.Commit)
	}
	a.Printf("  SHA-256   %v, %d bytes", approval.SHA256, approval.Size)
	a.Printf("  reason    %q", approval.Reason)
	a.Printf("  approved  %v by %s, until %v", approval.At, strings.Join(approval.Approvers, ", "), approval.Until)
	a.Printf("  decided   %v by %s, under policy %d, which requires %d", approval.Decided, approval.Signer, approval.PolicySerial, approval.Threshold)
	a.Printf("  signed by %s", approval.Certificate)
	if report != nil {
		a.printWitnesses(report.Seen, contents.Witnesses)
		a.Printf("%s; reprosign verify --accept-approved checks the %s against it", verifycmd.ApprovedVerdict(approval, report.Unwitnessed), approval.Kind)
		a.PrintNotes(contents.Caveats)
	}
	return nil
}

func (a *app) extractApproved(b *evidence.ApprovedBundle, path string, to exportFlags) error {
	if _, err := verifyIfTrusted(a, evidence.VerifyApproved, b, path); err != nil {
		return err
	}
	files, err := export.Approved(b)
	if err != nil {
		return err
	}
	a.Warnf("this is the evidence of an approval: nobody rebuilt what is signed in it, whatever other tools print")
	return a.writeExport(to, files)
}

func (a *app) evidenceExtractCommand() *cobra.Command {
	var to exportFlags
	cmd := &cobra.Command{
		Use:   "extract BUNDLE --dir DIR",
		Short: "Write the parts of a bundle to files that other tools read",
		Long: `Write the parts of an evidence bundle to files that other tools read, and print their names:

  NAME.sig, NAME.asc          an OpenPGP signature over artifact NAME, binary and armored
  certificate.pgp             the OpenPGP certificates to verify them with
  NAME.FINGERPRINT.p7s        the signature for Secure Boot of EFI program NAME, for sbattach --attach
  decision.sigstore.json      the decision as a Sigstore bundle
  trusted_root.json           the log's key for cosign; only with --trust
  decision.tlog-proof         proof that the decision is in the log, with its cosignatures (C2SP tlog-proof)
  opening.tlog-proof          the same for the opening
  decision.leaf, opening.leaf the log entries that these proofs are for; opening.leaf only with --trust
  request.json, opening.json  the signed statements; votes/REBUILDER-DIGEST.json, policies/SERIAL.json
  artifacts.json              the artifact set

The parts of an approval's evidence have other names, so that no check of a rebuilt file passes with them:

  approved/NAME.sig, .asc     the OpenPGP signature over the approved file
  approved/tag                or the signed tag object, for git mktag
  approved/certificate.pgp, approved/decision.sigstore.json, .tlog-proof, .leaf, policies/SERIAL.json
                              as above
  approved/approval.json      the approval with the approvers' signatures

reprosign trust export writes a README, which says what each check with other tools proves and what it does
not. Existing files are replaced only with --force.`,
		Example: `  reprosign evidence extract hello.evidence.json --dir hello.evidence --trust trust.json
  cosign verify-blob-attestation --bundle hello.evidence/decision.sigstore.json \
    --trusted-root trust/trusted_root.json --key trust/statement-SIGNER.pub \
    --type https://slsa.dev/verification_summary/v1 hello_2.10-3_amd64.deb`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(_ context.Context, args []string) error {
			b, approved, err := verify.ReadEither(args[0])
			if err != nil {
				return err
			}
			if approved != nil {
				return a.extractApproved(approved, args[0], to)
			}
			report, err := verifyIfTrusted(a, evidence.Verify, b, args[0])
			if err != nil {
				return err
			}
			if len(b.Signatures) == 0 {
				a.Warnf("nothing is signed in this evidence: it proves nothing about any file, whatever other tools print")
			}
			files, err := export.Evidence(b, report)
			if err != nil {
				return err
			}
			return a.writeExport(to, files)
		}),
	}
	to.define(cmd)
	a.addSettingFlags(cmd, "trust")
	return cmd
}
