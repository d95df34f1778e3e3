package attest

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/canonical"
)

// MaxReceipt is the largest number of statements in one receipt.
const MaxReceipt = 1000

// Receipt confirms that the coordinator has stored statements of a rebuilder. If the
// decision omits a statement that is listed in Counted, the rebuilder can prove that with
// a [Complaint].
type Receipt struct {
	Coordinator string // name of the opening key
	Rebuilder   string
	Issued      Time
	// Counted are statements that were stored before voting on their release ended.
	Counted []Digest
	// Late are statements that were stored afterwards. They do not count.
	Late []Digest
}

// Check returns nil if the receipt is well-formed, else an error that wraps [ErrMalformed].
func (r Receipt) Check() error {
	for what, name := range map[string]string{"coordinator": r.Coordinator, "rebuilder": r.Rebuilder} {
		if err := CheckName(name); err != nil {
			return fmt.Errorf("receipt: %s: %w", what, err)
		}
	}
	if n := len(r.Counted) + len(r.Late); n == 0 || n > MaxReceipt {
		return fmt.Errorf("receipt: %w", malformed("%d statements, 1 to %d allowed", n, MaxReceipt))
	}
	if r.Issued.IsZero() {
		return fmt.Errorf("receipt: %w", malformed("time missing"))
	}
	if err := checkDistinct(slices.Concat(r.Counted, r.Late)); err != nil {
		return fmt.Errorf("receipt: %w", err)
	}
	return nil
}

// Encode returns the receipt in canonical JSON: the payload of its envelope. It fails if [Receipt.Check] does.
func (r Receipt) Encode() ([]byte, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return writeStatement(r.walk)
}

func (r *Receipt) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"coordinator":`, &r.Coordinator)
	walkDigests(w, `,"counted":`, &r.Counted)
	walkTime(w, `,"issued":`, &r.Issued)
	walkDigests(w, `,"late":`, &r.Late)
	canonical.Word(w, `,"rebuilder":`, &r.Rebuilder)
	subject := digestOfList(slices.Concat(r.Counted, r.Late))
	w.HexAgain(`},"predicateType":"`+ReceiptType+oneSubject+`"`, subject[:])
	w.Text(`},"name":"statements"}]}`)
}

// Seal signs the receipt with an opening key.
func (r Receipt) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("receipt", r.Coordinator, key, r.Encode)
}

// ParseReceipt reads a payload and verifies no signature; [OpenReceipt] does both.
func ParseReceipt(payload []byte) (Receipt, error) {
	return parseStatement[Receipt]("receipt", payload)
}

// OpenReceipt verifies the signature with the opening key of the coordinator that the
// receipt names, and returns the receipt.
func OpenReceipt(e *Envelope, coordinators Keys) (Receipt, error) {
	return openStatement("receipt", e, ParseReceipt, func(r Receipt) string { return r.Coordinator }, coordinators)
}

// RejectionCode is the reason of a rejection, for programs.
type RejectionCode string

// The rejection codes.
const (
	RejectedMalformed    RejectionCode = "malformed"     // the message is not well-formed
	RejectedSignature    RejectionCode = "bad-signature" // another key made the signature
	RejectedUnknown      RejectionCode = "unknown"       // rebuilder or release unknown
	RejectedNotAllowed   RejectionCode = "not-allowed"   // the policy does not allow this rebuilder, suite, architecture or isolation
	RejectedLate         RejectionCode = "late"          // after the deadline
	RejectedInconsistent RejectionCode = "inconsistent"  // artifact list, SHA-512 states or source do not match the statement
)

// Rejection says that the coordinator refuses a message of a rebuilder, and why. The
// agent then stops sending that message.
type Rejection struct {
	Coordinator string
	Rebuilder   string
	Issued      Time
	// Statement is the digest of the rejected statement. If the message contained no
	// readable statement, it is the SHA-256 of the message.
	Statement Digest
	Code      RejectionCode
	Reason    string // what is wrong and what to do, for people
}

// Check returns nil if the rejection is well-formed, else an error that wraps [ErrMalformed].
func (r Rejection) Check() error {
	for what, name := range map[string]string{"coordinator": r.Coordinator, "rebuilder": r.Rebuilder} {
		if err := CheckName(name); err != nil {
			return fmt.Errorf("rejection: %s: %w", what, err)
		}
	}
	switch r.Code {
	case RejectedMalformed, RejectedSignature, RejectedUnknown, RejectedNotAllowed, RejectedLate, RejectedInconsistent:
	default:
		return fmt.Errorf("rejection: %w", malformed("code %q", clip(string(r.Code))))
	}
	if r.Statement.IsZero() || r.Issued.IsZero() || r.Reason == "" {
		return fmt.Errorf("rejection: %w", malformed("statement, time or reason missing"))
	}
	if err := checkReason(r.Reason); err != nil {
		return fmt.Errorf("rejection: %w", err)
	}
	return nil
}

// Encode returns the rejection in canonical JSON: the payload of its envelope. It fails if [Rejection.Check] does.
func (r Rejection) Encode() ([]byte, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return writeStatement(r.walk)
}

func (r *Rejection) walk(w *canonical.Walk) {
	canonical.Word(w, beginStatement+`{"code":`, &r.Code)
	canonical.Word(w, `,"coordinator":`, &r.Coordinator)
	walkTime(w, `,"issued":`, &r.Issued)
	canonical.Word(w, `,"reason":`, &r.Reason)
	canonical.Word(w, `,"rebuilder":`, &r.Rebuilder)
	w.Hex(`},"predicateType":"`+RejectionType+oneSubject, r.Statement[:])
	w.Text(`},"name":"statement"}]}`)
}

// Seal signs the rejection with an opening key.
func (r Rejection) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("rejection", r.Coordinator, key, r.Encode)
}

// ParseRejection reads a payload and verifies no signature; [OpenRejection] does both.
func ParseRejection(payload []byte) (Rejection, error) {
	return parseStatement[Rejection]("rejection", payload)
}

// OpenRejection verifies the signature with the opening key of the coordinator that the
// rejection names, and returns the rejection.
func OpenRejection(e *Envelope, coordinators Keys) (Rejection, error) {
	return openStatement("rejection", e, ParseRejection, func(r Rejection) string { return r.Coordinator }, coordinators)
}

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
