package verify

import (
	"cmp"
	"io"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Approvals configures the handling of files and tags that were approved instead of
// rebuilt. The zero value rejects them.
type Approvals struct {
	Accept bool
	// Watch, if set, wraps the reader of an approved file. Hashing a disk image takes
	// minutes, so the wrapper may show progress, or abort by failing a read.
	Watch func(path string, size int64, file io.Reader) io.Reader
}

// checkAccepted returns an error that describes the approval in report, unless a.Accept is
// set.
func (a Approvals) checkAccepted(report *evidence.ApprovedReport) error {
	if a.Accept {
		return nil
	}
	return failure.Advise(refusedf("%s was %s", report.Approval.Subject(), report.Decision.Sentence()),
		"its evidence is valid, but only the approvers vouch for it; if that is enough for you, pass --accept-approved")
}

// Approval is the decision about a file or a tag that people approved and nobody rebuilt.
type Approval struct {
	ID      attest.Digest       `json:"id"`
	Summary string              `json:"summary"` // "approved by 2 of 3, not rebuilt"
	Kind    attest.ApprovedKind `json:"kind"`
	Suite   string              `json:"suite"`
	Name    string              `json:"name"`
	Source  string              `json:"source,omitzero"` // of a tag
	Commit  string              `json:"commit,omitzero"` // of a tag
	Size    int64               `json:"size"`
	SHA256  attest.Digest       `json:"sha256"`
	Reason  string              `json:"reason"`
	// when the approval was created
	At attest.Time `json:"at"`
	// when the approval expires
	Until     attest.Time `json:"until"`
	Approvers []string    `json:"approvers"`
	// how many approvers had to sign
	Threshold int `json:"threshold"`
	// how many people were allowed to approve
	Eligible     int         `json:"eligible"`
	Signer       string      `json:"signer"`
	Decided      attest.Time `json:"decided"`
	PolicySerial uint64      `json:"policy_serial"`
	// fingerprint of the signing key
	Certificate string `json:"fpr"`

	// describes the file or tag, for Title
	subject string
}

func approvalOf(d attest.ApprovedDecision) *Approval {
	a := d.Approved()
	approval := &Approval{
		ID: d.Approval.Digest(), Summary: d.Sentence(), Kind: a.Kind, Suite: a.Suite, Name: a.Name, Source: a.Source, Size: a.Size, SHA256: a.SHA256,
		Reason: words.Plain(a.Reason), At: a.At, Until: a.Until, Approvers: d.Approvers, Threshold: d.Threshold, Eligible: d.Eligible,
		Signer: d.Signer, Decided: d.Decided, PolicySerial: d.PolicySerial, Certificate: d.Certificate, subject: a.Subject(),
	}
	if tag, err := attest.ParseTag(a.Text); err == nil { // a file has no text
		approval.Commit = tag.Commit
	}
	return approval
}

// Title names the file or the tag for people.
func (a *Approval) Title() string { return a.subject + " (" + a.Suite + ")" }

// verifyApproved parses and verifies the evidence of an approval. It does not check whether
// the user accepts approvals; see checkAccepted.
func verifyApproved(path string, data []byte, trust evidence.Trust) (*evidence.ApprovedBundle, *evidence.ApprovedReport, error) {
	bundle, err := evidence.ParseApproved(data)
	if err != nil {
		return nil, nil, invalid(path, err)
	}
	report, err := evidence.VerifyApproved(bundle, trust)
	return bundle, report, err
}

// approvedResult converts report to a Result. It leaves the release-specific fields empty,
// so that a program cannot mistake an approval for a rebuilt release.
func approvedResult(report *evidence.ApprovedReport) Result {
	return Result{
		Steps: StepsOf(report.Steps), Caveats: report.Caveats(), Suite: report.Approval.Suite, Ground: string(attest.GroundApproval),
		Log: &Entry{report.LogIndex, report.TreeSize}, Witnesses: WitnessesOf(report.Witnesses), unwitnessed: report.Unwitnessed,
		TrustedSerial: report.Pinned.Serial, Approval: approvalOf(report.Decision),
	}
}

// openApproved verifies the evidence of an approval, and returns an [Evidence] that checks
// files against it. data is the content of the file at path.
func openApproved(path string, data []byte, trust evidence.Trust) (*Evidence, error) {
	bundle, report, err := verifyApproved(path, data, trust)
	if err != nil {
		return nil, err
	}
	return &Evidence{
		Policies: bundle.Policies, Certificates: [][]byte{bundle.Certificate}, result: approvedResult(report),
		check: func(r *Result, file string, o Options) error {
			if err := o.Expected.checkApproval(report); err != nil {
				return err
			}
			if err := r.checkApproved(report, file, o.Name, o.Approvals); err != nil {
				return err
			}
			return r.checkDetached(o.Signature, report.CheckDetached)
		},
	}, nil
}

// checkApproved checks the file at path against the approval in report, and records the
// steps in r. An empty name defaults to the base name of path, unless path is a pipe. The
// name is compared as well as the content, because otherwise an old image would pass under
// the name of a new image.
func (r *Result) checkApproved(report *evidence.ApprovedReport, path, name string, approvals Approvals) error {
	a := report.Approval
	if a.Kind == attest.ApprovedTag {
		return failure.Advise(refusedf("the evidence is for %s, not for a file", a.Subject()), "run reprosign verify --tag %s in the repository", a.Name)
	}
	if err := approvals.checkAccepted(report); err != nil {
		return err
	}
	if !userfile.IsPiped(path) { // a pipe has no name
		name = cmp.Or(name, filepath.Base(path))
	}
	f, err := userfile.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	var content io.Reader = f
	if approvals.Watch != nil {
		info, err := f.Stat()
		if err != nil {
			return err
		}
		content = approvals.Watch(path, info.Size(), f)
	}
	s, err := report.CheckFile(name, content)
	if err != nil && name != "" && name != a.Name {
		return failure.Advise(err, "the content was not checked; if you renamed the file, use reprosign verify --name %s", a.Name)
	}
	if err != nil {
		return err
	}
	r.stepf("file", "%s has the %d bytes that were approved, SHA-256 %v", a.Name, a.Size, a.SHA256)
	r.addSignature("file", s.Certificate, s.UserID, s.Created)
	return nil
}

// ApprovedContents summarizes the statements in the evidence of an approval.
type ApprovedContents struct {
	Verified  bool      `json:"verified"` // the evidence was verified; no file or tag was checked
	Caveats   []string  `json:"caveats"`
	Ground    string    `json:"ground"`
	Approval  *Approval `json:"approval"`
	Witnesses []Witness `json:"witnesses"` // only if verified
}

// ApprovedContentsOf summarizes the statements in b, the evidence of an approval. report is
// the result of verifying b, or nil if b was not verified.
func ApprovedContentsOf(b *evidence.ApprovedBundle, report *evidence.ApprovedReport) (ApprovedContents, error) {
	d, err := attest.ParseApprovedDecision(b.Decision.Envelope.Payload)
	if err != nil {
		return ApprovedContents{}, invalid("evidence bundle", err)
	}
	c := ApprovedContents{Caveats: []string{nothingVerified}, Ground: string(attest.GroundApproval), Approval: approvalOf(d)}
	if report != nil {
		c.Verified = true
		c.Caveats = report.Caveats()
		c.Witnesses = WitnessesOf(report.Witnesses)
	}
	return c, nil
}
