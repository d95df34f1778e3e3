package attest

import (
	"cmp"
	"fmt"

	"github.com/reprosign/reprosign/attest/canonical"
)

// Role is the role of a person who signs withdrawals or approvals.
type Role string

// The roles that may withdraw a release: any admin, and the publisher that requested it.
const (
	RoleAdmin     Role = "admin"
	RolePublisher Role = "publisher"
)

// RoleApprover is the role of those who sign a [SigningApproval]. It does not allow withdrawals.
const RoleApprover Role = "approver"

// Withdrawal stops a release and all later attempts at the same request. One admin alone
// can sign it, or the publisher of the request.
//
// It also covers the files of the release: no other release that contains one of them is
// signed. If a publisher signed it, that applies only to requests of the same publisher,
// so that no publisher can block the files of another one.
//
// An admin can name a File instead of a Release. No release that contains this file is
// signed then, and no repository index that lists it.
type Withdrawal struct {
	Role    Role
	By      string // name of the admin or publisher
	Release Digest // zero if File is set
	Reason  string // for people, public
	At      Time   // by its author's clock
	// OnlyRelease says that the withdrawal does not cover the files.
	OnlyRelease bool
	File        Digest // SHA-256; zero if Release is set
}

// Check returns nil if the withdrawal is well-formed, else an error that wraps [ErrMalformed].
func (w Withdrawal) Check() error {
	if err := CheckName(w.By); err != nil {
		return fmt.Errorf("withdrawal: author: %w", err)
	}
	if w.Role != RoleAdmin && w.Role != RolePublisher {
		return fmt.Errorf("withdrawal: %w", malformed("role %q", clip(string(w.Role))))
	}
	subjectMissing := w.Release.IsZero() && w.File.IsZero()
	if subjectMissing || w.At.IsZero() || w.Reason == "" {
		return fmt.Errorf("withdrawal: %w", malformed("release, time or reason missing"))
	}
	aboutRelease := !w.Release.IsZero() || w.OnlyRelease
	if !w.File.IsZero() && (w.Role != RoleAdmin || aboutRelease) {
		return fmt.Errorf("withdrawal: %w", malformed("only an admin can withdraw a file, and says nothing about a release then"))
	}
	if err := checkReason(w.Reason); err != nil {
		return fmt.Errorf("withdrawal: %w", err)
	}
	return nil
}

// Encode returns the withdrawal in canonical JSON: the payload of its envelope. It fails if [Withdrawal.Check] does.
func (w Withdrawal) Encode() ([]byte, error) {
	if err := w.Check(); err != nil {
		return nil, err
	}
	return writeStatement(w.walk)
}

func (w *Withdrawal) walk(k *canonical.Walk) {
	walkTime(k, beginStatement+`{"at":`, &w.At)
	canonical.Word(k, `,"by":`, &w.By)
	k.Mark(`,"onlyRelease":true`, &w.OnlyRelease)
	canonical.Word(k, `,"reason":`, &w.Reason)
	canonical.Word(k, `,"role":`, &w.Role)
	// The subject's name follows its digest, so a parser learns only afterwards which field to set.
	subject := cmp.Or(w.File, w.Release)
	isFile := !w.File.IsZero()
	k.Hex(`},"predicateType":"`+WithdrawalType+oneSubject, subject[:])
	k.Mark(`},"name":"file"}]}`, &isFile)
	if isFile {
		w.File = subject
		return
	}
	w.Release = subject
	k.Text(`},"name":"release"}]}`)
}

// Seal signs the withdrawal with its author's key.
func (w Withdrawal) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("withdrawal", w.By, key, w.Encode)
}

// ParseWithdrawal reads a payload and verifies no signature; [OpenWithdrawal] does both.
func ParseWithdrawal(payload []byte) (Withdrawal, error) {
	return parseStatement[Withdrawal]("withdrawal", payload)
}

// OpenWithdrawal verifies the signature and returns the withdrawal. It gets the author's
// key from the function author, such as policy.Policy.AuthorKey.
func OpenWithdrawal(e *Envelope, author func(role Role, name string) (VerifierKey, error)) (Withdrawal, error) {
	// The key depends on the author's role as well as on the name. openStatement calls nameOf first.
	var role Role
	nameOf := func(w Withdrawal) string {
		role = w.Role
		return w.By
	}
	keyOf := func(name string) (VerifierKey, error) { return author(role, name) }
	return openStatement("withdrawal", e, ParseWithdrawal, nameOf, keyOf)
}
