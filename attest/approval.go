package attest

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/canonical"
)

// ApprovalKind says what the admins approve.
type ApprovalKind string

// The kinds of approvals.
const (
	// ApprovalLift lifts withdrawals: the files that they cover may be signed again,
	// in new releases. The withdrawn releases stay withdrawn.
	ApprovalLift ApprovalKind = "lift-withdrawal"
	// ApprovalListing exempts files from the rules of repository indexes until a given
	// time: an index may list them although no decision covers them, or although a newer
	// version was listed before. Withdrawn files stay refused. Of several approvals about
	// one file the newest counts, see [Period.Supersedes].
	ApprovalListing ApprovalKind = "index-exemption"
)

// MaxExemption is the longest time from [Approval].At to [Approval].Until.
const MaxExemption = 90 * 24 * time.Hour

// ErrTooFewSigned says that not enough admins signed an approval.
var ErrTooFewSigned = errors.New("too few admins signed")

// MaxApproved is the largest number of digests in one approval.
const MaxApproved = 64

// Approval permits something that one admin alone may not permit. As many admins must
// sign it as the newest policy requires. To have something signed, see [SigningApproval].
//
// It lists digests, not names of releases or files. So nobody can use an old approval
// again for something newer. Some fields belong to one kind only, such as Until.
type Approval struct {
	Kind    ApprovalKind
	Digests []Digest // of the withdrawals, or of the files (SHA-256), sorted, 1 to [MaxApproved]
	Reason  string   // for people, public
	At      Time     // by the clock of whoever wrote it
	Until   Time     // end of an [ApprovalListing], at most [MaxExemption] after At; zero for other kinds
}

// Check returns nil if the approval is well-formed, else an error that wraps [ErrMalformed].
func (a Approval) Check() error {
	if a.Kind != ApprovalLift && a.Kind != ApprovalListing {
		return fmt.Errorf("approval: %w", malformed("kind %q", clip(string(a.Kind))))
	}
	if !a.hasValidUntil() {
		return fmt.Errorf("approval: %w", malformed("from %v until %v: an exemption must end, at most 90 days later; other approvals have no end", a.At, a.Until))
	}
	countInRange := len(a.Digests) >= 1 && len(a.Digests) <= MaxApproved
	if !countInRange || !slices.IsSortedFunc(a.Digests, compareDigests) {
		return fmt.Errorf("approval: %w", malformed("%d digests, or unsorted, 1 to %d allowed", len(a.Digests), MaxApproved))
	}
	if err := checkDistinct(a.Digests); err != nil {
		return fmt.Errorf("approval: %w", err)
	}
	if a.At.IsZero() || a.Reason == "" {
		return fmt.Errorf("approval: %w", malformed("time or reason missing"))
	}
	if err := checkReason(a.Reason); err != nil {
		return fmt.Errorf("approval: %w", err)
	}
	return nil
}

// hasValidUntil reports whether an exemption ends in time, or an approval of another kind has no end.
func (a Approval) hasValidUntil() bool {
	if a.Kind != ApprovalListing {
		return a.Until.IsZero()
	}
	return !a.Until.IsZero() && endsWithin(a.At, a.Until, MaxExemption)
}

// Encode returns the approval in canonical JSON: the payload of its envelope. It fails if [Approval.Check] does.
func (a Approval) Encode() ([]byte, error) {
	if err := a.Check(); err != nil {
		return nil, err
	}
	return writeStatement(a.walk)
}

func (a *Approval) walk(w *canonical.Walk) {
	walkTime(w, beginStatement+`{"at":`, &a.At)
	canonical.Word(w, `,"kind":`, &a.Kind)
	canonical.Word(w, `,"reason":`, &a.Reason)
	subject := "withdrawal"
	if a.Kind == ApprovalListing {
		walkTime(w, `,"until":`, &a.Until)
		subject = "file"
	}
	canonical.List(w, `},"predicateType":"`+ApprovalType+`","subject":`, &a.Digests, func(d *Digest) {
		w.Hex(`{"digest":{"sha256":`, d[:])
		w.Text(`},"name":"` + subject + `"}`)
	})
	w.Text(`}`)
}

// Seal signs the approval as the first admin. Others add their signatures with
// [Envelope.AddSignature].
func (a Approval) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("approval", key.Name(), key, a.Encode)
}

// ParseApproval reads a payload and verifies no signature; [OpenApproval] does both.
func ParseApproval(payload []byte) (Approval, error) {
	return parseStatement[Approval]("approval", payload)
}

// OpenApproval returns an approval if at least threshold of the admins signed it, and
// at least one. An admin who signed twice counts once. If too few signed, the error
// wraps [ErrTooFewSigned].
func OpenApproval(e *Envelope, admins []VerifierKey, threshold int) (Approval, error) {
	return openByAdmins("approval", e, ParseApproval, admins, threshold)
}

// openByAdmins is [openStatement] for a statement that several admins must sign.
func openByAdmins[S any](what string, e *Envelope, parse func([]byte) (S, error), admins []VerifierKey, threshold int) (S, error) {
	var none S
	if e == nil || e.PayloadType != StatementType {
		return none, fmt.Errorf("opening %s: %w", what, malformed("the envelope does not contain a statement"))
	}
	if err := e.Check(); err != nil {
		return none, fmt.Errorf("opening %s: %w", what, err)
	}
	s, err := parse(e.Payload)
	if err != nil {
		return none, err
	}
	// At least one admin must have signed, even if the caller passes a threshold of zero.
	if n := len(e.SignedBy(admins)); n < max(threshold, 1) {
		return none, fmt.Errorf("opening %s: %w: %d admins signed it, %d required", what, ErrTooFewSigned, n, threshold)
	}
	return s, nil
}

// Period holds the times of an [ApprovalListing], a [NameExemption] or a [Rollback].
type Period struct {
	At    Time `json:"at"`
	Until Time `json:"until"`
}

// Supersedes reports whether p sets the end of a file's exemption instead of other: it was
// signed later, or in the same second and is shorter. The order in the log does not matter,
// so nobody can prolong an exemption by delivering an older approval.
func (p Period) Supersedes(other Period) bool {
	return p.At > other.At || p.At == other.At && p.Until < other.Until
}
