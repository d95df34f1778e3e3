package coordinator

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
)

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
