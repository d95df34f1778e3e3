package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
)

// Tree is the size and root hash of the log's Merkle tree.
type Tree struct {
	Size int64
	Root tlog.Hash
}

// Tile is a stored tile of the Merkle tree. Data is the concatenation of up to 256 hashes
// of one level.
type Tile struct {
	Level int
	N     int64
	Data  []byte
}

// Grow appends leaves to the tree old, and returns the new tree and every tile that
// changed. It calls read to load stored tiles, which read returns in the requested order.
type Grow func(old Tree, leaves []tlog.Hash, read func([]tlog.Tile) ([][]byte, error)) (Tree, []Tile, error)

// Seen holds the time at which witnesses cosigned a checkpoint, and a function that checks
// decisions against that time. Witnesses are independent parties that confirm that the log
// has only grown, and their signatures also serve as timestamps.
type Seen struct {
	// At is when a quorum of the witnesses had cosigned the checkpoint.
	At attest.Time
	// Confirm checks a decision that the checkpoint covers against the witnesses' time (see
	// policy.Confirm). It must have no side effects. An error that wraps policy.ErrTooLate
	// expires the release. Any other error rolls back the publication.
	Confirm func(Case, attest.Decision, policy.Seen) error
}

// ReadLog returns a batch of log entries from q.From on, with the newest checkpoint (signed
// tree head). If there are none, it waits up to q.WaitSeconds for the log to grow. Entries
// and their envelopes are public once a checkpoint covers them.
//
// If q.Newest or q.VotesOf is set, it returns the newest entry or the votes of decisions
// instead.
func (c api) ReadLog(ctx context.Context, q bus.LogRequest) bus.LogReply {
	if q.Newest {
		reply, err := c.newestEntry(ctx)
		reply.Error = toBusError(err)
		return reply
	}
	if len(q.VotesOf) > 0 {
		votes, err := c.votesOf(ctx, q.VotesOf)
		return bus.LogReply{Votes: votes, Error: toBusError(err)}
	}
	timer := time.NewTimer(time.Duration(q.WaitSeconds) * time.Second)
	defer timer.Stop()
	for timedOut := q.WaitSeconds == 0; ; {
		grown := c.logGrown.wait() // subscribe before reading, so that no entry is missed
		note, entries, err := c.logEntries(ctx, q.From, bus.MaxLogEntries)
		if err != nil {
			return bus.LogReply{Error: toBusError(err)}
		}
		if len(entries) > 0 || timedOut {
			c.metrics.entriesRead.Add(float64(len(entries)))
			return bus.LogReply{Checkpoint: note, Entries: entries}
		}
		select {
		case <-grown:
		case <-timer.C:
			timedOut = true
		case <-ctx.Done():
			return bus.LogReply{Error: bus.Errorf(bus.KindUnavailable, "coordinator is stopping; try again")}
		}
	}
}

// readsAtOnce limits concurrent downloads of log entries and uploaded files by clients, so
// that these cannot use up the database connections that storing votes needs.
const readsAtOnce = 4

// logEntries calls [Store.LogEntries] within the limits for clients on the bus.
func (c *Coordinator) logEntries(ctx context.Context, from int64, limit int) (note []byte, entries []translog.Entry, err error) {
	if err := c.readSlots.Acquire(ctx, 1); err != nil {
		return nil, nil, err
	}
	defer c.readSlots.Release(1)
	return c.store.LogEntries(ctx, from, limit, bus.MaxLogBytes)
}

// votesOf returns the decisions at the log indexes in entries with their votes, as many as
// fit into one message.
func (c *Coordinator) votesOf(ctx context.Context, entries []int64) ([]bus.DecidedVotes, error) {
	if err := c.readSlots.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer c.readSlots.Release(1)
	found, err := c.store.VotesOf(ctx, entries)
	if err != nil {
		return nil, err
	}
	size := func(d bus.DecidedVotes) int {
		bytes := len(d.Decision)
		for _, vote := range d.Votes {
			bytes += len(vote)
		}
		return bytes
	}
	return found[:countFitting(found, size, bus.MaxLogBytes)], nil
}

// newestEntry returns the newest published entry, its checkpoint, and the right edge of the
// tree before that entry: the subtree hashes from which a reader can continue the tree
// without reading earlier entries. The edge is the entry's inclusion proof in reverse
// order, because all siblings on the path from the last leaf to the root are on the left.
func (c *Coordinator) newestEntry(ctx context.Context) (bus.LogReply, error) {
	// Reading beyond the end of the log returns only the newest checkpoint.
	note, _, err := c.logEntries(ctx, translog.MaxTreeSize, 1)
	if err != nil || note == nil {
		return bus.LogReply{}, err
	}
	newest, err := translog.ReadForeign(note)
	if err != nil {
		return bus.LogReply{}, err
	}
	proof, err := c.prover.Proof(ctx, newest.Size-1, c.trust.Newest())
	proven, readErr := translog.ReadForeign(proof.Checkpoint) // compare parsed checkpoints, because the cosignatures may differ
	// The proof gives the edge only if it is for the tree that ends with this entry.
	if errors.Is(err, ErrNotFound) || err == nil && (readErr != nil || proven != newest) {
		return bus.LogReply{}, bus.Errorf(bus.KindNotReady, "the log is growing, or not yet witnessed as the newest policy requires; try again")
	}
	if err != nil {
		return bus.LogReply{}, err
	}
	_, entries, err := c.logEntries(ctx, newest.Size-1, 1)
	if err != nil {
		return bus.LogReply{}, err
	}
	reply := bus.LogReply{Checkpoint: note, Entries: entries}
	for _, h := range slices.Backward(proof.Hashes) {
		reply.Edge = append(reply.Edge, attest.Digest(h))
	}
	return reply, nil
}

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
