package attest

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/canonical"
)

// ApprovalKind identifies the action that an [Approval] permits.
type ApprovalKind string

// The kinds of approvals.
const (
	// ApprovalLift lifts withdrawals. The files that they cover may then be signed again
	// in new releases, but the withdrawn releases stay withdrawn. It can also name an
	// item of [Lost] by its ID. That item then no longer forbids anything.
	ApprovalLift ApprovalKind = "lift-withdrawal"
	// ApprovalListing exempts files from the rules of repository indexes until a given
	// time: an index may list them although the log has no decision to sign them, or
	// although a higher version was listed before. Withdrawn files are still refused. If
	// several approvals name the same file, the newest applies; see [Period.Supersedes].
	ApprovalListing ApprovalKind = "index-exemption"
)

// MaxExemption is the longest time from [Approval].At to [Approval].Until.
const MaxExemption = 90 * 24 * time.Hour

// ErrTooFewSigned is returned, wrapped, if fewer admins signed an approval than required.
var ErrTooFewSigned = errors.New("too few admins signed")

// MaxApproved is the largest number of digests in one approval.
const MaxApproved = 64

// Approval is a statement that permits an action which a single admin may not permit. It
// must be signed by as many admins as the policy in force at its log entry requires. To
// approve the signing of a file or tag, use [SigningApproval].
//
// An approval lists digests, not names of releases or files, so it cannot be replayed for a
// newer withdrawal or file.
type Approval struct {
	Kind ApprovalKind
	// Digests identifies the withdrawals to lift, or holds the SHA-256 of the files to
	// exempt. It is sorted, and has 1 to [MaxApproved] items.
	Digests []Digest
	Reason  string // public explanation for human readers
	At      Time   // creation time, by the author's clock
	Until   Time   // end of an [ApprovalListing], at most [MaxExemption] after At; zero for other kinds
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

// hasValidUntil reports whether a.Until suits a.Kind. An exemption must end after a.At and
// within [MaxExemption], and other kinds must leave Until zero.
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

// walk reads or writes a as an in-toto statement in canonical JSON.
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

// OpenApproval parses the approval in e and verifies that at least threshold of admins
// signed it. One signature is required even if threshold is zero, and an admin who signed
// twice counts once. If too few signed, the error wraps [ErrTooFewSigned].
func OpenApproval(e *Envelope, admins []VerifierKey, threshold int) (Approval, error) {
	return openByAdmins("approval", e, ParseApproval, admins, threshold)
}

// openByAdmins parses the statement in e with parse and verifies that at least threshold of
// admins signed it. The argument what names the statement in errors.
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

// Period is the validity period of an [ApprovalListing], a [NameExemption] or a [Rollback].
type Period struct {
	At    Time `json:"at"`
	Until Time `json:"until"`
}

// Supersedes reports whether p takes precedence over other when both exempt the same file
// or name. The period with the later At wins, and on a tie the shorter period wins. The
// order in the log does not matter, so nobody can prolong an exemption by submitting an
// older approval.
func (p Period) Supersedes(other Period) bool {
	return p.At > other.At || p.At == other.At && p.Until < other.Until
}
