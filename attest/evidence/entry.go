package evidence

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// logEntry is where the log holds a signer's decision about an index or an approval.
type logEntry struct {
	signer, origin  string
	index, treeSize int64
	seen            attest.Time // cosignatures the witnesses that count; zero if there are none
	cosignatures    []translog.Cosignature
}

// checkLogged verifies that the log of the decision's own policy holds it, and that the witnesses saw that.
// The caller has verified its signature.
func (p *policyPath) checkLogged(decision *Sigstore, signer string) (logEntry, error) {
	proof, err := decision.open(signer, p.own.SignerKey, p.own.Log.Key)
	if err != nil {
		return logEntry{}, err
	}
	e := logEntry{signer: signer, origin: p.own.Log.Origin, index: proof.Index, treeSize: decision.Material.Entries[0].InclusionProof.TreeSize}
	e.seen, e.cosignatures, err = p.checkWitnessed(proof.Checkpoint)
	return e, err
}

func (e logEntry) describe(decided attest.Time) string {
	return fmt.Sprintf("signer %s decided at %v: entry %d of %s, in a tree of %d%s", e.signer, decided, e.index, e.origin, e.treeSize, cosigners(e.cosignatures))
}

// checkInForce asks by the signer's clock, and by the witnesses' if there are any: whoever
// gets hold of an old statement key can date a decision back, but not have it cosigned then.
func (p *policyPath) checkInForce(decided, seen attest.Time) (string, error) {
	if err := p.own.InForce(decided); err != nil {
		return "", err
	}
	if p.witnesses.IsZero() {
		return fmt.Sprintf("policy %d was in force at the time of the decision, according to the signer's clock; no witness confirms that time", p.own.Serial), nil
	}
	if err := p.own.InForce(seen); err != nil {
		return "", fmt.Errorf("when the witnesses saw the decision: %w", err)
	}
	return fmt.Sprintf("policy %d was in force at the time of the decision, and when the witnesses saw the decision", p.own.Serial), nil
}
