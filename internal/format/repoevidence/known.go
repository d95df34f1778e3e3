package repoevidence

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// ErrNotExempt says that no exemption of a file is known.
var ErrNotExempt = errors.New("the file has no exemption")

// Known is what a client has learnt from all [Notices] so far. It only grows, so a mirror cannot
// undo a withdrawal or prolong an exemption by serving an older file. Clients store it as JSON. The
// zero value knows nothing.
type Known struct {
	Withdrawals map[attest.Digest][]Withdrawn `json:"withdrawals"` // by the SHA-256 of each covered file
	Lifted      map[attest.Digest]bool        `json:"lifted"`      // by the digest of the withdrawal
	// Exemptions, of files and by name, keep their signatures. The signers must be admins at the time of use.
	Exemptions []*attest.Envelope `json:"exemptions"`
}

// Withdrawn says who withdrew a file, and why.
type Withdrawn struct {
	Statement attest.Digest `json:"statement"`
	Role      attest.Role   `json:"role"`
	By        string        `json:"by"`
	Reason    string        `json:"reason"`
}

// Learn adds the notices that are signed by those who may, and passes over the others. What stops a
// file counts with a key of any policy in the chain. What permits one requires the admins of the
// newest, because earlier keys may be in anybody's hands.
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

// openWithdrawal verifies a withdrawal with each key that its author has had.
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

// decidedFiles returns the files that a signer has decided for the request of a release.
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

// Withdrawal returns a withdrawal that covers a file and is not lifted, and prefers an admin's. publisher is who
// requested the release in the file's evidence: other publishers cannot withdraw that. It is empty if the file
// has no evidence.
func (k *Known) Withdrawal(file attest.Digest, publisher string) (first Withdrawn, found bool) {
	for _, w := range k.Withdrawals[file] {
		switch {
		case k.Lifted[w.Statement]:
		case w.Role == attest.RoleAdmin:
			return w, true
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

	By []attest.VerifierKey
	// Ended says that the file is only kept, see [Known.KeptExemption].
	Ended bool
	// ByName says that the admins have signed for the package's name, and not for the file. The
	// Approval then has only reason and times.
	ByName bool
}

// Exemption returns the newest exemption of a file, if it lasts now and enough of the admins signed
// it. Otherwise the error says why not, or is [ErrNotExempt].
func (k *Known) Exemption(file attest.Digest, admins policy.Admins, now attest.Time) (Exemption, error) {
	e, err := k.KeptExemption(file, admins, now)
	if e.Ended {
		return Exemption{}, fmt.Errorf("its exemption ended at %v", e.Until)
	}
	return e, err
}

// KeptExemption is [Known.Exemption] for an index with keep_exempted, where an exemption also counts
// after its end. The admins have signed for exactly these bytes, so no thief can choose them.
func (k *Known) KeptExemption(file attest.Digest, admins policy.Admins, now attest.Time) (Exemption, error) {
	var newest attest.Approval
	var signed *attest.Envelope
	for _, e := range k.Exemptions {
		a, err := attest.ParseApproval(e.Payload)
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
