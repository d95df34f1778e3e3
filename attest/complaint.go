package attest

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

// Complaint is a rebuilder's report that the signer's decision about a release omits one of
// the rebuilder's statements, such as a vote. The coordinator had confirmed in a signed
// [Receipt] that it stored the statement before voting ended. The complaint, the receipt
// and the statement together prove the omission; policy.Dispute.Judge checks them.
type Complaint struct {
	Rebuilder string
	Release   Digest
	Decision  Digest // the decision that omits the statement
	Statement Digest
	Receipt   Digest // the receipt that confirms the statement as counted
	Issued    Time   // by the rebuilder's clock
}

// Check returns nil if the complaint is well-formed, else an error that wraps [ErrMalformed].
func (c Complaint) Check() error {
	if err := CheckName(c.Rebuilder); err != nil {
		return fmt.Errorf("complaint: rebuilder: %w", err)
	}
	for _, d := range []struct {
		what   string
		digest Digest
	}{{"release", c.Release}, {"decision", c.Decision}, {"statement", c.Statement}, {"receipt", c.Receipt}} {
		if d.digest.IsZero() {
			return fmt.Errorf("complaint: %w", malformed("%s missing", d.what))
		}
	}
	if c.Issued.IsZero() {
		return fmt.Errorf("complaint: %w", malformed("time missing"))
	}
	return nil
}

// Encode returns the complaint in canonical JSON: the payload of its envelope. It fails if [Complaint.Check] does.
func (c Complaint) Encode() ([]byte, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	return writeStatement(c.walk)
}

// walk reads or writes c as an in-toto statement in canonical JSON.
func (c *Complaint) walk(w *canonical.Walk) {
	walkTime(w, beginStatement+`{"issued":`, &c.Issued)
	canonical.Word(w, `,"rebuilder":`, &c.Rebuilder)
	w.Hex(`,"receipt":`, c.Receipt[:])
	w.Hex(`,"release":`, c.Release[:])
	w.Hex(`,"statement":`, c.Statement[:])
	w.Hex(`},"predicateType":"`+ComplaintType+oneSubject, c.Decision[:])
	w.Text(`},"name":"decision"}]}`)
}

// Seal signs the complaint with the rebuilder's key.
func (c Complaint) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("complaint", c.Rebuilder, key, c.Encode)
}

// ParseComplaint reads a payload and verifies no signature; [OpenComplaint] does both.
func ParseComplaint(payload []byte) (Complaint, error) {
	return parseStatement[Complaint]("complaint", payload)
}

// OpenComplaint verifies the signature with the key of the rebuilder that the
// complaint names, and returns the complaint.
func OpenComplaint(e *Envelope, rebuilders Keys) (Complaint, error) {
	return openStatement("complaint", e, ParseComplaint, func(c Complaint) string { return c.Rebuilder }, rebuilders)
}
