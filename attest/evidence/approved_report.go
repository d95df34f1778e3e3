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
)

// ApprovedReport is the result of verifying the evidence of a file or Git tag that people
// approved and nobody rebuilt. Only a report returned by [VerifyApproved] is usable.
// Display [attest.ApprovedDecision.Sentence] together with the result, so that users see
// that nothing was rebuilt.
type ApprovedReport struct {
	Steps    []Step // the checks that passed, in order
	Approval attest.SigningApproval
	ID       attest.Digest   // digest of the approval
	Policy   *policy.Version // policy under which the approval was decided
	Pinned   *policy.Version // policy that the verifier trusts
	Decision attest.ApprovedDecision
	Origin   string // origin of the log
	LogIndex int64  // number of the decision's log entry
	TreeSize int64  // size of the tree that the inclusion proof is for

	Seen      attest.Time            // when the log's witnesses saw the decision; zero if there are none
	Witnesses []translog.Cosignature // a quorum of cosignatures, ordered by time

	Unwitnessed bool // too few independent witnesses vouch for the log
	Insecure    bool // the evidence depends on a policy that is marked insecure

	certificate *openpgp.Certificate
	signature   []byte
}

// Caveats returns warnings in plain words that a user must read before relying on the
// report. Display them together with the verdict.
func (r *ApprovedReport) Caveats() []string {
	c := []string{"not rebuilt: only the approvers vouch for these bytes, and nothing shows from which source they were made"}
	c = append(c, witnessCaveats(r.Unwitnessed, r.Witnesses, r.Policy, r.Pinned)...)
	if r.Insecure {
		c = append(c, insecureCaveat(policy.LevelLacks(&r.Policy.Policy, lacksWitnesses(r.Unwitnessed, r.Policy)), r.Policy, r.Pinned))
	}
	if r.Policy.ApprovedUses(r.Decision.Certificate) > 1 {
		c = append(c, "shared certificate: it signs what is approved for other suites too, and clients cannot tell by the key whose approvers have agreed")
	}
	return c
}

// CheckFile checks that file is the approved file, and verifies and returns the signature
// over it. It reads file once, in constant memory. name is the name under which the file is
// published, or "" to accept any name. If the file is not the approved one, the error wraps
// [ErrNotVerified].
func (r *ApprovedReport) CheckFile(name string, file io.Reader) (FileSignature, error) {
	if err := r.checkSubject(attest.ApprovedFile, name); err != nil {
		return FileSignature{}, err
	}
	a := r.Approval
	// The name and kind are placeholders, since only the size and digests are compared.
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

// CheckState is like [ApprovedReport.CheckFile], but takes the unfinished SHA-512 hash
// ([attest.State]) that [attest.HashArtifact] returned for the file. It compares size and
// SHA-512, but neither name nor SHA-256.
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

// CheckTag checks that object is the approved Git tag with the signature from the evidence,
// and returns that signature. name is the tag's name in the repository, or "" to accept any
// name. Errors wrap [ErrNotVerified].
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

// CheckDetached returns an error unless signature, binary or armored, is the signature in
// the evidence.
func (r *ApprovedReport) CheckDetached(signature []byte) error {
	return checkDetached(signature, r.signature, r.Decision.Certificate)
}

// checkSubject returns an error unless r is a verified report about an object of the given
// kind and name. An empty name matches any name.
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
