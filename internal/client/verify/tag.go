package verify

import (
	"errors"
	"io/fs"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Tag verifies the evidence at bundlePath, and then checks the Git tag called name against
// it. Nobody rebuilds a tag, so its evidence is an approval that several people signed, and
// the tag passes only if approvals.Accept is set. readObject must return the raw tag
// object.
func Tag(name string, readObject func() ([]byte, error), bundlePath string, trust evidence.Trust, want Expected, approvals Approvals) Result {
	object, err := readObject()
	if err != nil {
		return unverified(err)
	}
	report, err := openTagEvidence(bundlePath, trust)
	if err != nil {
		return unverified(err)
	}
	r := approvedResult(report)
	r.finalize(r.checkTag(report, name, object, want, approvals))
	return r
}

func openTagEvidence(path string, trust evidence.Trust) (*evidence.ApprovedReport, error) {
	data, err := ReadEvidence(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, failure.Advise(err, "Git does not store the evidence of a tag; get it from the approval's page on the dashboard, and name it with --evidence")
	}
	if err != nil {
		return nil, err
	}
	if !evidence.IsApproved(data) {
		return nil, failure.Advise(refusedf("%s is not the evidence of an approved tag", path), "the evidence of a release is for its files: reprosign verify FILE BUNDLE")
	}
	_, report, err := verifyApproved(path, data, trust)
	return report, adviseOnEvidence(err, "tag")
}

func (r *Result) checkTag(report *evidence.ApprovedReport, name string, object []byte, want Expected, approvals Approvals) error {
	s, err := report.CheckTag(name, object)
	if err != nil {
		return failure.Advise(err, "do not use the tag unless other evidence verifies it; reprosign evidence show prints what this evidence approves")
	}
	if err := want.checkApproval(report); err != nil {
		return err
	}
	if err := approvals.checkAccepted(report); err != nil {
		return err
	}
	r.stepf("tag", "%s has the text that was approved, and points to commit %s", name, r.Approval.Commit)
	r.addSignature("tag", s.Certificate, s.UserID, s.Created)
	return nil
}
