package evidence

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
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
