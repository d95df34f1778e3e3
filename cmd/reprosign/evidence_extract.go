package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/verify"
)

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
		RunE: a.do(func(_ context.Context, args []string) error {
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
				a.warn("nothing is signed in this evidence: it proves nothing about any file, whatever other tools print")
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
