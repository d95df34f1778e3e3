package coordinator

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
)

// checkpointsTried limits the search for the first checkpoint that a policy accepts. A
// replica that has not loaded the policy yet may publish a few checkpoints under the
// previous policy.
const checkpointsTried = 8

// PolicyEntry is a policy in the published log.
type PolicyEntry struct {
	Policy   *attest.Envelope
	Record   *attest.Envelope // the coordinator's statement that brought it into the log
	LogIndex int64
}

// ProveInTime returns the proof that the entry at index, a decision, was logged before the
// next policy, and so while its own policy was still current.
//
// A verifier may trust any later policy, and accepts only checkpoints (signed tree heads)
// with that policy's log key and witnesses. So ProveInTime looks for an acceptable
// checkpoint for each later policy, newest first, and includes up to
// [evidence.MaxInclusions] of them.
//
// The error wraps [ErrNotFound] if no published policy follows the entry, or none of these
// has an acceptable checkpoint.
func ProveInTime(ctx context.Context, r Reader, index int64) (*evidence.Proof, error) {
	later, err := r.PoliciesAfter(ctx, index)
	if err != nil {
		return nil, err
	}
	proof := &evidence.Proof{}
	var notes [][]byte // the checkpoints of proof.Inclusions
	for _, entry := range slices.Backward(later) {
		p, err := policy.Parse(entry.Policy.Payload)
		if err != nil {
			return nil, fmt.Errorf("policy in log entry %d: %w", entry.LogIndex, err)
		}
		// The loop runs from newest to oldest, so Record ends up as that of the policy that
		// directly follows the entry.
		proof.Policies, proof.Record = slices.Insert(proof.Policies, 0, entry.Policy), entry.Record
		// Look for no further checkpoint if the proof is full, or if it already has one
		// that p accepts.
		if len(notes) == evidence.MaxInclusions || slices.ContainsFunc(notes, func(note []byte) bool { return accepts(&p, note) }) {
			continue
		}
		checkpoints, err := r.CheckpointsOver(ctx, entry.LogIndex, checkpointsTried)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(checkpoints, func(c CheckpointView) bool { return accepts(&p, c.Note) })
		if i < 0 {
			continue // for example, it was replaced before a checkpoint was published under it
		}
		inclusion, err := proveInclusion(tileReader{ctx, r}, checkpoints[i].Note, index, later[0].LogIndex)
		if err != nil {
			return nil, err
		}
		proof.Inclusions, notes = append(proof.Inclusions, inclusion), append(notes, checkpoints[i].Note)
	}
	if len(proof.Inclusions) == 0 {
		return nil, fmt.Errorf("published policy after log entry %d: %w", index, ErrNotFound)
	}
	return proof, nil
}

// accepts reports whether the checkpoint note is signed by the log key of p and by enough
// of its witnesses.
func accepts(p *policy.Policy, note []byte) bool {
	_, err := translog.OpenCheckpoint(note, p.Log.Key)
	if err == nil && !p.Witnesses.IsZero() {
		_, _, err = translog.WitnessesOf(p.Witnesses).Time(note)
	}
	return err == nil
}

// proveInclusion proves two entries under the checkpoint note: the decision at the index
// decision, and the policy that followed it at the index nextPolicy.
func proveInclusion(from tileReader, note []byte, decision, nextPolicy int64) (evidence.Inclusion, error) {
	c, err := translog.ReadForeign(note)
	if err != nil {
		return evidence.Inclusion{}, err
	}
	hashes := tlog.TileHashReader(tlog.Tree{N: c.Size, Hash: c.Root}, from)
	proofs := []translog.Proof{{Index: decision, Checkpoint: note}, {Index: nextPolicy, Checkpoint: note}}
	for i, p := range proofs {
		if proofs[i].Hashes, err = tlog.ProveRecord(c.Size, p.Index, hashes); err != nil {
			return evidence.Inclusion{}, fmt.Errorf("proving entry %d in the log of size %d: %w", p.Index, c.Size, err)
		}
	}
	return evidence.NewInclusion(proofs[0], proofs[1]), nil
}

// tileReader adapts a Reader to tlog.TileReader for the duration of one call. It holds
// the context because the methods of that interface take none.
type tileReader struct {
	ctx    context.Context
	reader Reader
}

// Height implements tlog.TileReader.
func (tileReader) Height() int { return translog.TileHeight }

// ReadTiles implements tlog.TileReader.
func (t tileReader) ReadTiles(wanted []tlog.Tile) (data [][]byte, err error) {
	data = make([][]byte, len(wanted))
	for i, tile := range wanted {
		if data[i], err = t.reader.Tile(t.ctx, tile); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// SaveTiles implements tlog.TileReader.
func (tileReader) SaveTiles([]tlog.Tile, [][]byte) {}

// proofOf handles the query [bus.StatusRequest].Proof, which requests [ProveInTime] for a
// decision whose policy has ended.
func (c *Coordinator) proofOf(ctx context.Context, index int64) bus.StatusReply {
	proof, err := ProveInTime(ctx, c.reader, index)
	if err != nil {
		return bus.StatusReply{Error: toBusError(err)}
	}
	data, err := attest.MarshalCanonical(proof)
	return bus.StatusReply{Evidence: data, Error: toBusError(err)}
}
