// Package sequencer appends log entries to the evidence log's Merkle tree and
// publishes signed checkpoints of it (C2SP tlog-tiles), cosigned by the witnesses
// that the policy names (C2SP tlog-witness).
//
// Call [Open] first, then [Sequencer.Run]. [Sequencer.Proof] proves that an entry is in the log.
//
// An entry is written to an outbox table, in the same transaction as the statement
// that it is about. Later a replica moves a batch of entries into the tree: it locks
// the log's state row, assigns indexes, computes the changed hashes and tiles, and
// updates the state row, all in one transaction.
//
// A checkpoint is signed only after that transaction has committed, from the state
// row as it is read then. So no signature covers a tree that was rolled back. After a
// crash between commit and publication another replica signs the same tree, with the
// same bytes. A tree is signed only with a proof that it extends the last signed
// one. Without that proof the sequencer stops with [coordinator.ErrForked], and an
// operator has to look (docs/design/invariants.md, 9).
//
// # Witnesses
//
// A signed checkpoint goes to all witnesses at once. It is stored, and so visible to
// others, only when a quorum of them has cosigned it. In the same transaction the
// decisions below it become logged, or expire if the witnesses saw them too late.
// Each witness has its own time-out and back-off, so that one that is away does not
// delay the others. Only signed answers of witnesses count.
//
// Witnesses also detect a database that was restored from an old backup. Before a
// process signs for the first time, and after every fault of the database, it asks
// them for the largest size that they know. Enough of them must know of no larger log
// than the database's that every earlier quorum included one of them. A witness
// that contradicts is left out while the others are enough. The log counts as forked
// if the witness shows a checkpoint with our signature that the database does not
// continue, or if too few others are left for a quorum.
package sequencer
