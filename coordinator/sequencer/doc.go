// Package sequencer appends log entries to the evidence log's Merkle tree and publishes
// signed checkpoints of it (C2SP tlog-tiles), cosigned by the witnesses that the policy
// names (C2SP tlog-witness).
//
// Call [Open] first, then [Sequencer.Run]. [Sequencer.Proof] proves that an entry is in the
// log.
//
// An entry is written to an outbox table, in the same transaction as its statement. Later a
// replica (one of the coordinators that share the database) moves a batch of entries into
// the tree: it locks the log's state row, assigns indexes, computes the changed hashes and
// tiles, and updates the state row, all in one transaction.
//
// A checkpoint is signed only after that transaction has committed, from a fresh read of
// the state row. So no signature covers a tree that was rolled back. After a crash between
// commit and publication, another replica signs that tree or an extension of it. Before it
// signs a new tree, the sequencer checks that the tree extends the last one that it knows
// to be signed. If not, it stops signing with [coordinator.ErrForked], and an operator must
// investigate (docs/design/invariants.md, 9).
//
// # Witnesses
//
// A signed checkpoint is sent to the witnesses concurrently. It is stored, and so becomes
// public, only when a quorum of them has cosigned it. In the same transaction the decisions
// that it covers become logged, or expire if the witnesses saw them too late. Each witness
// has its own timeout and backoff, so that an unavailable witness does not hold up a quorum
// of the others.
//
// Witnesses also detect a database that was restored from an old backup. Before a process
// signs a tree for the first time, and after a database error during publication, it asks
// them for the largest log size that they know. It continues only when enough witnesses
// report no size above the database's. Enough means that any quorum must include one of
// them.
//
// A witness that contradicts the database is left out as long as the others suffice. The
// log counts as forked if that witness presents a checkpoint with our signature that the
// database does not continue, or if so many witnesses contradict it that the rest are no
// quorum.
package sequencer
