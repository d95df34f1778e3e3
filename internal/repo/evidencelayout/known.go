package evidencelayout

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// ErrNotExempt means that no exemption is known for a file.
var ErrNotExempt = errors.New("the file has no exemption")

// Known accumulates the verified content of all [Notices] that a client has seen:
// withdrawals, which stop files, the admins' lifts of withdrawals, and exemptions, which
// permit files that were not rebuilt. It only grows, so a mirror cannot undo a withdrawal
// or prolong an exemption by serving an older file. Clients store it as JSON. The zero
// value is empty and ready to use.
type Known struct {
	Withdrawals map[attest.Digest][]Withdrawn `json:"withdrawals"` // by the SHA-256 of each covered file
	Lifted      map[attest.Digest]bool        `json:"lifted"`      // by the digest of the withdrawal
	// Exemptions holds the exemptions of files and of package names. They keep their
	// signatures, because those who signed must still be admins at the time of use.
	Exemptions []*attest.Envelope `json:"exemptions"`
}

// Withdrawn records who withdrew a file, and why.
type Withdrawn struct {
	Statement attest.Digest `json:"statement"`
	Role      attest.Role   `json:"role"`
	By        string        `json:"by"`
	Reason    string        `json:"reason"`
}

// Learn adds the notices in n that have authorized signatures, and ignores the others, as
// well as withdrawals that cover no file. A withdrawal may be signed with a key of any
// policy in chain. An exemption or a lift must be signed by the admins of the newest
// policy, because earlier keys may be compromised.
func (k *Known) Learn(n Notices, chain *policy.Chain) {
	if k.Withdrawals == nil {
		k.Withdrawals = map[attest.Digest][]Withdrawn{}
	}
	if k.Lifted == nil {
		k.Lifted = map[attest.Digest]bool{}
	}
	for _, w := range n.Withdrawals {
		k.learnWithdrawal(w, chain)
	}
	admins := chain.Newest().Admins
	for _, e := range n.Approvals {
		if _, err := attest.OpenNameExemption(e, admins.Keys, admins.Threshold); err == nil {
			k.learnExemption(e)
			continue
		}
		a, err := attest.OpenApproval(e, admins.Keys, admins.Threshold)
		if err != nil {
			continue
		}
		switch a.Kind {
		case attest.ApprovalLift:
			for _, withdrawal := range a.Digests {
				k.Lifted[withdrawal] = true
			}
		// This kind of approval exempts files.
		case attest.ApprovalListing:
			k.learnExemption(e)
		}
	}
}

func (k *Known) learnExemption(e *attest.Envelope) {
	same := func(old *attest.Envelope) bool { return slices.Equal(old.Payload, e.Payload) }
	k.Exemptions = append(slices.DeleteFunc(k.Exemptions, same), e)
}

func (k *Known) learnWithdrawal(notice Withdrawal, chain *policy.Chain) {
	w, ok := openWithdrawal(notice.Statement, chain)
	if !ok || w.OnlyRelease {
		return
	}
	files := []attest.Digest{w.File}
	if w.File.IsZero() {
		files = notice.decidedFiles(w.Release, chain)
	}
	withdrawn := Withdrawn{notice.Statement.Digest(), w.Role, w.By, w.Reason}
	for _, file := range files {
		if !slices.Contains(k.Withdrawals[file], withdrawn) {
			k.Withdrawals[file] = append(k.Withdrawals[file], withdrawn)
		}
	}
}

// openWithdrawal verifies a withdrawal, and reports whether any key that its author has had
// in chain signed it.
func openWithdrawal(e *attest.Envelope, chain *policy.Chain) (attest.Withdrawal, bool) {
	claimed, err := attest.ParseWithdrawal(e.Payload)
	if err != nil {
		return attest.Withdrawal{}, false
	}
	tried := map[attest.Digest]bool{}
	for _, v := range slices.Backward(chain.Since(0)) {
		key, err := v.AuthorKey(claimed.Role, claimed.By)
		if err != nil || tried[key.Fingerprint()] {
			continue
		}
		tried[key.Fingerprint()] = true
		if w, err := attest.OpenWithdrawal(e, v.AuthorKey); err == nil {
			return w, true
		}
	}
	return attest.Withdrawal{}, false
}

// decidedFiles returns the files in those decisions of w that are validly signed and are
// about the request of release. It returns nil unless w has the opening of release.
func (w Withdrawal) decidedFiles(release attest.Digest, chain *policy.Chain) (files []attest.Digest) {
	if w.Opening == nil || w.Opening.Digest() != release {
		return nil
	}
	opening, err := attest.ParseOpening(w.Opening.Payload)
	if err != nil {
		return nil
	}
	for _, e := range w.Decisions {
		if d, ok := openDecision(e, chain); ok && d.Request == opening.Request {
			for _, file := range d.Files() {
				files = append(files, file.SHA256)
			}
		}
	}
	return files
}

func openDecision(e *attest.Envelope, chain *policy.Chain) (attest.Decision, bool) {
	claimed, err := attest.ParseDecision(e.Payload)
	if err != nil {
		return attest.Decision{}, false
	}
	own, ok := chain.ByDigest(claimed.Policy)
	if !ok {
		return attest.Decision{}, false
	}
	d, err := attest.OpenDecision(e, own.SignerKey)
	return d, err == nil
}

// Withdrawal returns a withdrawal that covers file and is not lifted, preferring an
// admin's. publisher is the publisher that requested the release in the file's evidence;
// withdrawals by other publishers are ignored. If the file has no evidence, pass "", and
// any publisher's withdrawal counts.
func (k *Known) Withdrawal(file attest.Digest, publisher string) (first Withdrawn, found bool) {
	for _, w := range k.Withdrawals[file] {
		switch {
		case k.Lifted[w.Statement]:
		case w.Role == attest.RoleAdmin:
			return w, true
		// Remember the first publisher's withdrawal that counts, but keep looking for an
		// admin's.
		case !found && (publisher == "" || publisher == w.By):
			first = w
			found = true
		}
	}
	return first, found
}

// Exemption is the admins' permission to install a file that was not rebuilt.
type Exemption struct {
	attest.Approval

	// By lists the admins who signed the exemption.
	By []attest.VerifierKey
	// Ended is true if the exemption has expired, and counts only because of keep_exempted;
	// see [Known.KeptExemption].
	Ended bool
	// ByName is true if the admins have exempted the package's name instead of the file.
	// Only the reason and the times of Approval are set then.
	ByName bool
}

// Exemption returns the newest exemption of file, if it has not expired at the time now and
// enough of admins signed it. It returns [ErrNotExempt] if the file has no exemption, and
// another error if the exemption is no longer valid.
func (k *Known) Exemption(file attest.Digest, admins policy.Admins, now attest.Time) (Exemption, error) {
	e, err := k.KeptExemption(file, admins, now)
	if e.Ended {
		return Exemption{}, fmt.Errorf("its exemption ended at %v", e.Until)
	}
	return e, err
}

// KeptExemption is like [Known.Exemption], but also returns an expired exemption, with
// Ended set. It is for an index whose policy setting keep_exempted lets a listed file stay
// after its exemption ends. This is safe because the admins have signed for exactly these
// bytes, so an attacker with a stolen key cannot choose them.
func (k *Known) KeptExemption(file attest.Digest, admins policy.Admins, now attest.Time) (Exemption, error) {
	var newest attest.Approval
	var signed *attest.Envelope
	for _, e := range k.Exemptions {
		a, err := attest.ParseApproval(e.Payload)
		// The latest exemption of the file wins, and on a tie the shorter one.
		if err == nil && slices.Contains(a.Digests, file) && (a.At > newest.At || a.At == newest.At && a.Until < newest.Until) {
			newest = a
			signed = e
		}
	}
	if signed == nil {
		return Exemption{}, ErrNotExempt
	}
	if _, err := attest.OpenApproval(signed, admins.Keys, admins.Threshold); err != nil {
		return Exemption{}, fmt.Errorf("the admins have changed since its exemption: %w", err)
	}
	return Exemption{Approval: newest, By: signed.SignedBy(admins.Keys), Ended: now >= newest.Until}, nil
}
