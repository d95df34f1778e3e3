package monitor

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/release/blocked"
)

// errStolenBefore means that a key was declared stolen before signatures that depend on it
// were logged.
var errStolenBefore = errors.New("its signatures were logged after a key was declared stolen")

// checkNotStopped returns an error if, according to the entries read so far, the given
// certificate may no longer sign for a decision. A decision can be stopped after it was
// made, for example by a withdrawal, by a revocation, or by a policy that drops the
// certificate from all suites. This repeats some of the signer's checks.
//
// It does not check for reserved file names, or whether another request's withdrawn release
// has the same files as a release. Stolen keys, except those of approvers, are left to
// [auditor.checkStolen], which has the evidence.
func (a *auditor) checkNotStopped(decided subject, certificate string) error {
	log := a.follower
	inForce := log.InForce()
	hasCertificate := func(s policy.Suite) bool {
		return slices.Contains(s.SecureBoot, certificate) ||
			slices.ContainsFunc(s.Certificates, func(c policy.Certificate) bool { return c.Fingerprint == certificate })
	}
	if !slices.ContainsFunc(inForce.Suites, hasCertificate) {
		return fmt.Errorf("policy %d no longer has the certificate", inForce.Serial)
	}
	if log.Revoked(certificate) {
		return errors.New("the log has a revocation of the certificate")
	}
	if approved, known := log.ApprovedDecision(decided.Approved); known {
		return blocked.CheckApproval(log, approved)
	}
	if decided.Release.IsZero() {
		return nil // the log does not record what an index lists
	}
	// The withdrawals are looked up by digest, so the digest also stands in for the file's
	// name.
	var files []attest.Agreed
	for _, sha256 := range log.DecidedIn(decided.Release) {
		files = append(files, attest.Agreed{Name: sha256.String(), SHA256: sha256})
	}
	if err := blocked.CheckNotWithdrawn(log, decided.Release, files); err != nil {
		return err
	}
	return blocked.CheckTag(log, decided.Release, log.Revoked)
}

// learnStolen is called when signatures for a decision are logged. It records the policy in
// force, if that policy declares keys stolen and is newer than the decision's policy.
func (a *auditor) learnStolen(decided subject) {
	inForce := a.follower.InForce()
	if inForce.Stolen == nil {
		return
	}
	if d, err := a.decision(decided); err == nil && d.policy.Serial < inForce.Serial {
		a.signedUnder[decided] = inForce
	}
}

// checkStolen returns errStolenBefore if the evidence f depends on a key that the policy
// recorded by [auditor.learnStolen] declares stolen.
func (a *auditor) checkStolen(f *evidencefile.File, d *decision) error {
	later := a.signedUnder[d.subject]
	if later == nil {
		return nil
	}
	// Verify the evidence as a user would who has pinned the later policy. History links that
	// policy to the decision's own.
	trust := evidence.Trust{Policy: later.Envelope}
	for _, v := range a.follower.Policies() {
		if v.Serial >= d.policy.Serial && v.Serial < later.Serial {
			trust.History = append(trust.History, v.Envelope)
		}
	}
	// Other errors are ignored: checkEvidence has already verified f without the later policy.
	if err := f.Verify(trust); errors.Is(err, evidence.ErrStolen) {
		return fmt.Errorf("%w: %w", errStolenBefore, err)
	}
	return nil
}
