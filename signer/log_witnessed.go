package signer

import (
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
)

// witnessedTimes returns when the release's opening (the statement that starts it) and its
// decision were seen by the witnesses, the independent parties that cosign the log's
// checkpoints. It uses the witnesses of the release's own policy. coordinatorName and
// signerName name the keys that signed the two entries.
//
// The coordinator chooses the checkpoints under which it proves both entries. An honest
// coordinator chooses the earliest ones, whose times are closest to the events.
func (v *logView) witnessedTimes(req bus.SignRequest, coordinatorName, signerName string) (policy.Seen, error) {
	var seen policy.Seen
	opener, err := v.Policy.CoordinatorKey(coordinatorName)
	if err != nil {
		return seen, err
	}
	seen.Opening, err = v.witnessedTime("opening", translog.OwnLeaf(req.Opening, opener), v.Index, req.OpeningProof)
	if err != nil {
		return seen, err
	}
	decider, err := v.Policy.SignerKey(signerName)
	if err != nil {
		return seen, err
	}
	seen.Decision, err = v.witnessedTime("decision", translog.OwnLeaf(req.Decision, decider), v.Decision.Index, req.Proof)
	return seen, err
}

// witnessedTime verifies that logProof proves leaf to be in the log at index, and returns
// the witnesses' time of the checkpoint in the proof. what names the entry in errors.
func (v *logView) witnessedTime(what string, leaf []byte, index int64, logProof bus.LogProof) (attest.Time, error) {
	if logProof.Index != index {
		return 0, refusal(bus.KindDenied, "%s is at entry %d of the log, the proof is of entry %d", what, index, logProof.Index)
	}
	proof := translog.Proof{Index: logProof.Index, Checkpoint: logProof.Checkpoint}
	for _, h := range logProof.Hashes {
		proof.Hashes = append(proof.Hashes, tlog.Hash(h))
	}
	if _, err := proof.Verify(leaf, v.Policy.Log.Key); err != nil {
		return 0, refusal(bus.KindDenied, "%s in the log: %w", what, err)
	}
	at, _, err := translog.WitnessesOf(v.Policy.Witnesses).Time(logProof.Checkpoint)
	if err != nil {
		return 0, refusal(bus.KindDenied, "%s in the log: %w", what, err)
	}
	return at, nil
}
