package attest

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest/canonical"
)

// GroundApproval is the [Ground], or justification, of a decision about a file or Git tag
// that enough people approved but nobody rebuilt.
const GroundApproval Ground = "approval"

// ApprovedDecision is the signer's decision to sign the file or tag that a
// [SigningApproval] names. The decision determines every byte of the OpenPGP signature.
//
// Its in-toto subject is the approval, never the file, so a tool that only compares
// subjects cannot mistake it for a [Decision] about a reproduced file.
type ApprovedDecision struct {
	Signer    string    // name of the signer's key that signs this decision
	Approval  *Envelope // the SigningApproval with the approvers' signatures
	Approvers []string  // sorted names of the approvers whose signatures count
	// Threshold is the number of signatures that were required, and Eligible is the number
	// of people who were allowed to approve.
	Threshold int
	Eligible  int
	// Certificate is the fingerprint of the key that is to sign, 40 upper-case hexadecimal digits.
	Certificate string
	// Decided is when the signer evaluated the approval. It is also the creation time of the
	// OpenPGP signature.
	Decided      Time
	Policy       Digest // digest of the policy in force at the decision
	PolicySerial uint64
}

// Approved returns the approval in the decision. It is the zero value only if
// [ApprovedDecision.Check] fails.
func (d ApprovedDecision) Approved() SigningApproval {
	a, _ := d.parseApproval()
	return a
}

func (d ApprovedDecision) parseApproval() (SigningApproval, error) {
	if d.Approval == nil || d.Approval.PayloadType != StatementType {
		return SigningApproval{}, malformed("approval missing")
	}
	if err := d.Approval.Check(); err != nil {
		return SigningApproval{}, fmt.Errorf("approval: %w", err)
	}
	return ParseSigningApproval(d.Approval.Payload)
}

// Sentence returns the phrase that states the decision's ground in signatures, evidence and
// web pages, such as "approved by 2 of 3, not rebuilt". The phrase is signed, so its
// wording must never change.
func (d ApprovedDecision) Sentence() string {
	return fmt.Sprintf("approved by %d of %d, not rebuilt", len(d.Approvers), d.Eligible)
}

// Check returns nil if the decision is well-formed, else an error that wraps [ErrMalformed].
func (d ApprovedDecision) Check() error {
	if err := d.check(); err != nil {
		return fmt.Errorf("approved decision: %w", err)
	}
	return nil
}

func (d ApprovedDecision) check() error {
	if err := CheckName(d.Signer); err != nil {
		return fmt.Errorf("signer: %w", err)
	}
	if err := CheckFingerprint(d.Certificate); err != nil {
		return err
	}
	a, err := d.parseApproval()
	if err != nil {
		return err
	}
	for _, name := range d.Approvers {
		if err := CheckName(name); err != nil {
			return fmt.Errorf("approver: %w", err)
		}
	}
	n := len(d.Approvers)
	reachesThreshold := d.Threshold >= 1 && n >= d.Threshold
	tooManyApprovers := n > d.Eligible || n > len(d.Approval.Signatures)
	switch {
	case d.Policy.IsZero() || !isPolicySerial(d.PolicySerial) || d.Decided.IsZero():
		return malformed("policy or time missing")
	case d.Decided >= a.Until:
		return malformed("decided at %v, but the approval ended at %v", d.Decided, a.Until)
	case !reachesThreshold || tooManyApprovers:
		return malformed("%d of %d approvers with %d signatures, %d required", n, d.Eligible, len(d.Approval.Signatures), d.Threshold)
	case !isAscending(d.Approvers, strings.Compare):
		return malformed("approvers are not sorted or listed twice")
	}
	return nil
}

// Encode returns the decision in canonical JSON: the payload of its envelope. It fails if [ApprovedDecision.Check] does.
func (d ApprovedDecision) Encode() ([]byte, error) {
	if err := d.Check(); err != nil {
		return nil, err
	}
	return writeStatement(d.walk)
}

// walk reads or writes d as an in-toto statement in canonical JSON.
func (d *ApprovedDecision) walk(w *canonical.Walk) {
	w.Text(beginStatement + `{"approval":`)
	approval := canonical.Present(w, &d.Approval)
	approval.Walk(w)
	canonical.List(w, `,"approvers":`, &d.Approvers, func(name *string) { canonical.Word(w, "", name) })
	canonical.Word(w, `,"certificate":`, &d.Certificate)
	walkTime(w, `,"decided":`, &d.Decided)
	canonical.Number(w, `,"eligible":`, &d.Eligible)
	w.Text(`,"ground":"` + string(GroundApproval) + `"`)
	w.Hex(`,"policy":`, d.Policy[:])
	canonical.Number(w, `,"policySerial":`, &d.PolicySerial)
	canonical.Word(w, `,"signer":`, &d.Signer)
	canonical.Number(w, `,"threshold":`, &d.Threshold)
	// The subject follows from the embedded approval, so parsing only compares it.
	subject := approval.Digest()
	w.HexAgain(`},"predicateType":"`+ApprovedDecisionType+oneSubject+`"`, subject[:])
	w.Text(`},"name":"approval"}]}`)
}

// Seal signs the decision with the signer's statement key.
func (d ApprovedDecision) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("approved decision", d.Signer, key, d.Encode)
}

// ParseApprovedDecision reads a payload and verifies no signature.
func ParseApprovedDecision(payload []byte) (ApprovedDecision, error) {
	return parseStatement[ApprovedDecision]("approved decision", payload)
}

// OpenApprovedDecision verifies the signature with the statement key of the signer that the
// decision names, and returns the decision. It does not verify the approvers' signatures;
// policy.Policy.Approve does.
func OpenApprovedDecision(e *Envelope, signers Keys) (ApprovedDecision, error) {
	return openStatement("approved decision", e, ParseApprovedDecision, func(d ApprovedDecision) string { return d.Signer }, signers)
}
