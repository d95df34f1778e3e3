package evidence

import (
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// logEntry is the verified position in the log of a decision about an index or an approval.
type logEntry struct {
	signer, origin  string
	index, treeSize int64
	seen            attest.Time // when the witnesses saw it; zero if there are none
	cosignatures    []translog.Cosignature
}

// checkLogged verifies that decision is in the log of p.own, the policy under which it was
// made, and that the required witnesses cosigned the log's checkpoint. The caller must have
// verified that signer signed the decision.
func (p *policyPath) checkLogged(decision *Sigstore, signer string) (logEntry, error) {
	proof, err := decision.verifyInclusion(signer, p.own.SignerKey, p.own.Log.Key)
	if err != nil {
		return logEntry{}, err
	}
	e := logEntry{signer: signer, origin: p.own.Log.Origin, index: proof.Index, treeSize: decision.Material.Entries[0].InclusionProof.TreeSize}
	e.seen, e.cosignatures, err = p.checkWitnessed(proof.Checkpoint)
	return e, err
}

func (e logEntry) describe(decided attest.Time) string {
	return fmt.Sprintf("signer %s decided at %v: entry %d of %s, in a tree of %d%s", e.signer, decided, e.index, e.origin, e.treeSize, describeCosigners(e.cosignatures))
}

// checkInForce checks that p.own was in force at two times. decidedAt is the time of the
// decision by the signer's clock, and seenAt is when the witnesses saw the decision.
// Without witnesses it checks only the first. The second check is needed because a thief
// of a signer's old key can backdate a decision, but cannot backdate the cosignatures.
func (p *policyPath) checkInForce(decidedAt, seenAt attest.Time) (string, error) {
	if err := p.own.InForce(decidedAt); err != nil {
		return "", err
	}
	if p.witnesses.IsZero() {
		return fmt.Sprintf("policy %d was in force at the time of the decision, according to the signer's clock; no witness confirms that time", p.own.Serial), nil
	}
	if err := p.own.InForce(seenAt); err != nil {
		return "", fmt.Errorf("when the witnesses saw the decision: %w", err)
	}
	return fmt.Sprintf("policy %d was in force at the time of the decision, and when the witnesses saw the decision", p.own.Serial), nil
}

// describeCosigners returns a clause such as ", cosigned by a at T1 and b at T2", to be
// appended to a sentence about a log entry. It returns "" if by is empty.
func describeCosigners(by []translog.Cosignature) string {
	if len(by) == 0 {
		return ""
	}
	names := make([]string, len(by))
	for i, c := range by {
		names[i] = fmt.Sprintf("%s at %v", c.Witness, c.At)
	}
	return ", cosigned by " + strings.Join(names, " and ")
}

// checkWitnessTime checks the decision again with the times at which the witnesses cosigned
// the log, because the coordinator and the signer could lie about their clocks. It returns
// a description of the result. If v.allowTooLate is set and the bundle has no signatures, a
// decision that the witnesses saw too late is recorded in the report and is not an error.
func (v *verifier) checkWitnessTime() (string, error) {
	if v.witnesses.IsZero() {
		return "there are no witnesses: only coordinator and signer vouch for the time", nil
	}
	err := policy.Confirm(v.policyCase, v.decided.Decision, v.report.Seen)
	if v.allowTooLate && len(v.bundle.Signatures) == 0 && errors.Is(err, policy.ErrTooLate) {
		v.report.TooLate = err
		return fmt.Sprintf("the decision permits no signature, and the bundle has none: %v", err), nil
	}
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("the opening was seen at %v and the decision at %v, by %d of %d witnesses; by their clocks too, the release had not expired, and the keys were valid throughout",
		v.report.Seen.Opening, v.report.Seen.Decision, v.witnesses.Quorum, len(v.witnesses.Keys)), nil
}
