package main

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/verify"
)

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
		return a.printJSON(approvedEvidenceDocument{"reprosign/approved-evidence/v1", contents})
	}
	d := contents.Approval
	a.print("%s, %s", d.Title(), d.Summary)
	a.print("  approval  %v", d.ID)
	if d.Kind == attest.ApprovedTag {
		a.print("  commit    %s", d.Commit)
	}
	a.print("  SHA-256   %v, %d bytes", d.SHA256, d.Size)
	a.print("  reason    %q", d.Reason)
	a.print("  approved  %v by %s, until %v", d.At, strings.Join(d.Approvers, ", "), d.Until)
	a.print("  decided   %v by %s, under policy %d, which requires %d", d.Decided, d.Signer, d.PolicySerial, d.Threshold)
	a.print("  signed by %s", d.Certificate)
	if report != nil {
		a.printWitnesses(report.Seen, contents.Witnesses)
		a.print("%s; reprosign verify --accept-approved checks the %s against it", approvedVerdict(d, report.Unwitnessed), d.Kind)
		a.printNotes(contents.Caveats)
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
	a.warn("this is the evidence of an approval: nobody rebuilt what is signed in it, whatever other tools print")
	return a.writeExport(to, files)
}
