package evidence

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/pure/level"
)

// ApprovedReport is what verified evidence of an approval says. Only [VerifyApproved] makes one.
// Show the sentence of its decision wherever the verdict is.
type ApprovedReport struct {
	Steps    []Step // what was checked, in order
	Approval attest.SigningApproval
	ID       attest.Digest   // of the approval
	Policy   *policy.Version // that the approval was decided under
	Pinned   *policy.Version // as in [Report]
	Decision attest.ApprovedDecision
	Origin   string // of the log
	LogIndex int64  // of the decision
	TreeSize int64  // of the tree in which its inclusion was shown

	Seen      attest.Time            // when the witnesses saw the decision; zero if there are none
	Witnesses []translog.Cosignature // who saw it, as many as must, in the order of their times

	Unwitnessed bool // as in [Report]
	Insecure    bool // as in [Report]

	certificate *openpgp.Certificate
	signature   []byte
}

// Caveats returns, in plain words, what a reader must know before relying on
// the report. They are to be shown wherever the verdict is.
func (r *ApprovedReport) Caveats() []string {
	c := []string{"not rebuilt: only the approvers vouch for these bytes, and nothing shows from which source they were made"}
	c = append(c, standing(r.Unwitnessed, r.Witnesses, r.Policy, r.Pinned)...)
	if r.Insecure {
		c = append(c, insecureCaveat(level.Lacks(&r.Policy.Policy, lacksWitnesses(r.Unwitnessed, r.Policy)), r.Policy, r.Pinned))
	}
	if r.Policy.ApprovedUses(r.Decision.Certificate) > 1 {
		c = append(c, "shared certificate: it signs what is approved for other suites too, and clients cannot tell by the key whose approvers have agreed")
	}
	return c
}

// CheckFile reads a file once, in constant memory, and returns the signature over it. The name is the
// one under which the file is published; empty means that any name will do. If the file is not the
// approved one, the error wraps [ErrNotVerified].
func (r *ApprovedReport) CheckFile(name string, file io.Reader) (FileSignature, error) {
	if err := r.checkSubject(attest.ApprovedFile, name); err != nil {
		return FileSignature{}, err
	}
	a := r.Approval
	found, state, err := attest.HashArtifact(file, "file", "file")
	if err != nil {
		return FileSignature{}, err
	}
	if found.Size != a.Size || found.SHA256 != a.SHA256 || found.SHA512 != a.SHA512 {
		return FileSignature{}, notVerified("file", fmt.Errorf("it has %d bytes with SHA-256 %s; the approval of %q has %d bytes with SHA-256 %s",
			found.Size, found.SHA256, a.Name, a.Size, a.SHA256))
	}
	return r.CheckState(state)
}

// CheckState is [ApprovedReport.CheckFile] for a caller that has hashed the file itself, with
// [attest.HashArtifact]. It compares size and SHA-512, but neither name nor SHA-256.
func (r *ApprovedReport) CheckState(state []byte) (FileSignature, error) {
	if err := r.checkSubject(attest.ApprovedFile, ""); err != nil {
		return FileSignature{}, err
	}
	if err := attest.State(state).Check(attest.Artifact{Name: r.Approval.Name, Size: r.Approval.Size, SHA512: r.Approval.SHA512}); err != nil {
		return FileSignature{}, notVerified("file", err)
	}
	if _, err := openpgp.VerifyState(r.certificate, r.signature, state); err != nil {
		return FileSignature{}, notVerified("signature", err)
	}
	return r.fileSignature(), nil
}

// Tag returns the signed tag object, as Git stores it. It is nil for a file.
func (r *ApprovedReport) Tag() []byte {
	if r.Approval.Kind != attest.ApprovedTag {
		return nil
	}
	return append([]byte(r.Approval.Text), openpgp.Armor(r.signature)...)
}

// CheckTag returns the signature in a tag object that a repository has under a name; empty means
// that any name will do. If the tag is not the approved one with the signature from the evidence,
// the error wraps [ErrNotVerified].
func (r *ApprovedReport) CheckTag(name string, object []byte) (FileSignature, error) {
	if err := r.checkSubject(attest.ApprovedTag, name); err != nil {
		return FileSignature{}, err
	}
	switch {
	case bytes.Equal(object, r.Tag()):
		return r.fileSignature(), nil
	case bytes.HasPrefix(object, []byte(r.Approval.Text)):
		return FileSignature{}, notVerified("tag", errors.New("it begins with the approved text, but the rest is not the signature in the evidence"))
	}
	return FileSignature{}, notVerified("tag", errors.New("its commit, tagger or message is not the approved one"))
}

// CheckDetached reports why a detached signature, binary or armored, is not the one in the evidence.
func (r *ApprovedReport) CheckDetached(signature []byte) error {
	return checkDetached(signature, r.signature, r.Decision.Certificate)
}

// checkSubject reports why the evidence is about another kind of thing, or another name.
func (r *ApprovedReport) checkSubject(kind attest.ApprovedKind, name string) error {
	switch a := r.Approval; {
	case r.certificate == nil:
		return notVerified(string(kind), errors.New("the report is not from VerifyApproved"))
	case a.Kind != kind:
		return notVerified(string(kind), fmt.Errorf("the evidence is of %s %q, not of a %s", a.Kind, a.Name, kind))
	case name != "" && name != a.Name:
		return notVerified(string(kind), fmt.Errorf("the approval is for the name %q, not %q", a.Name, name))
	}
	return nil
}

func (r *ApprovedReport) fileSignature() FileSignature {
	return FileSignature{Certificate: r.certificate.Fingerprint(), UserID: r.certificate.UserIDs()[0], Created: r.Decision.Decided.Time()}
}
