package verify

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// GateApproval is the part of a [Gate], the verdict on a directory, that describes one
// approved file with valid evidence. An approved file was not rebuilt; instead, several
// people signed a statement that permits signing it.
type GateApproval struct {
	*Approval

	Steps   []Step   `json:"steps"`
	Caveats []string `json:"caveats"`

	report    *evidence.ApprovedReport
	signature []byte
	file      *GateFile // the approved file
}

// Unwitnessed reports whether too few independent witnesses vouch for the log that contains
// the approval.
func (a *GateApproval) Unwitnessed() bool { return a.report.Unwitnessed }

// readApproved verifies the approval evidence in f, whose content is data, and adds the
// approval to the gate. It fails if the approval is for a tag, or if the approved file is
// not beside f.
func (d *directory) readApproved(f *GateFile, data []byte, trust evidence.Trust) error {
	bundle, report, err := verifyApproved(d.pathOf(f), data, trust)
	if err != nil {
		return Explain(err)
	}
	a := report.Approval
	f.Approval = report.ID
	if a.Kind == attest.ApprovedTag {
		return failure.Advise(refusedf("it is the evidence of %s, not of a file", a.Subject()), "move it out of the directory; reprosign verify --tag %s checks it", a.Name)
	}
	file := d.entries[strings.TrimSuffix(f.name, indexformat.EvidenceEnding)]
	if file == nil || file.Kind == KindOther {
		return failure.Advise(refusedf("it is the evidence of approved %s, but no such file is beside it", a.Subject()),
			"remove it, or put it beside the file as %s", ApprovedEvidenceOf(a.Name))
	}
	d.gate.Approvals = append(d.gate.Approvals, &GateApproval{
		Approval: approvalOf(report.Decision), Steps: StepsOf(report.Steps), Caveats: report.Caveats(), report: report, signature: bundle.Signature, file: file,
	})
	return nil
}

// checkApproved verifies an approved file. It also checks the detached signatures beside
// the file, and stores their errors in their own entries.
func (d *directory) checkApproved(a *GateApproval, want Expected, approvals Approvals) error {
	const writes = "reprosign sign APPROVAL FILE writes"
	f := a.file
	f.Approval = a.ID
	beside := func(ending string) *GateFile {
		return d.checkBeside(f, ending, func(signature *GateFile, data []byte) error {
			if !isSignature(data, ending, a.signature) {
				return failure.Advise(errOtherSignature(f), "remove it; %s the right signature", writes)
			}
			signature.Approval = a.ID
			return nil
		})
	}
	armored := beside(ArmoredEnding)
	beside(BinaryEnding)
	if err := want.checkApproval(a.report); err != nil {
		return err
	}
	var result Result
	// The empty name makes checkApproved compare the file's own name with the approved
	// name.
	if err := result.checkApproved(a.report, d.pathOf(f), "", approvals); err != nil {
		return err
	}
	f.Signatures = result.Signatures
	return checkHasArmored(f, armored, writes+" it")
}
