package signer

import (
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
)

// witnessed returns when the witnesses of the release's own policy saw its
// opening and its decision. The request proves both under checkpoints of the
// coordinator's choice: the earliest ones, whose times are the best.
func (v *logView) witnessed(req bus.SignRequest, coordinator, signer string) (policy.Seen, error) {
	var seen policy.Seen
	opener, err := v.Policy.CoordinatorKey(coordinator)
	if err != nil {
		return seen, err
	}
	if seen.Opening, err = v.seenAt("opening", translog.OwnLeaf(req.Opening, opener), v.Index, req.OpeningProof); err != nil {
		return seen, err
	}
	decider, err := v.Policy.SignerKey(signer)
	if err != nil {
		return seen, err
	}
	seen.Decision, err = v.seenAt("decision", translog.OwnLeaf(req.Decision, decider), v.Decision.Index, req.Proof)
	return seen, err
}

func (v *logView) seenAt(what string, leaf []byte, index int64, shown bus.LogProof) (attest.Time, error) {
	if shown.Index != index {
		return 0, refusal(bus.KindDenied, "%s is at entry %d of the log, the proof is of entry %d", what, index, shown.Index)
	}
	proof := translog.Proof{Index: shown.Index, Checkpoint: shown.Checkpoint}
	for _, h := range shown.Hashes {
		proof.Hashes = append(proof.Hashes, tlog.Hash(h))
	}
	if _, err := proof.Verify(leaf, v.Policy.Log.Key); err != nil {
		return 0, refusal(bus.KindDenied, "%s in the log: %w", what, err)
	}
	at, _, err := translog.WitnessesOf(v.Policy.Witnesses).Time(shown.Checkpoint)
	if err != nil {
		return 0, refusal(bus.KindDenied, "%s in the log: %w", what, err)
	}
	return at, nil
}
