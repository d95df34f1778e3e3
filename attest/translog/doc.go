// Package translog reads, writes and verifies the data of the transparency log, a Merkle
// tree of signed statements. Each entry, called a leaf, commits to one statement. A
// checkpoint is the signed size and root hash of the tree.
//
// # Verify that a statement is in the log
//
// Build the leaf from the statement with [Leaf], then call [Proof.Verify]:
//
//	leaf, err := translog.Leaf(envelope, statementKey)
//	…
//	checkpoint, err := proof.Verify(leaf, logKey)
//
// The package example does this, after adding the statement to a log. This package builds
// the same leaves as cosign (docs/spec/log.md). A leaf contains the statement's signature,
// and signing again with ECDSA can give a different signature. So sign a logged statement
// only once.
//
// # Verify checkpoints
//
// [OpenCheckpoint] verifies that the log signed a checkpoint. A dishonest log could still
// show different trees to different readers. Witnesses prevent this: a witness cosigns only
// checkpoints that extend the tree that it cosigned last ([CheckConsistency]). A
// cosignature includes a timestamp, and [Witnesses.Time] returns the time by which enough
// witnesses had cosigned.
//
//	_, err := translog.OpenCheckpoint(signed, logKey)
//	…
//	at, by, err := witnesses.Time(signed)
//
// # Read the whole log
//
// A [Follower] reads a log from its first entry on. It tracks which releases were opened,
// decided and withdrawn, which file names are taken, and which policies are in force. It
// starts with a policy that the caller trusts, and verifies each entry against the policies
// of the same chain. Entries that break the rules are reported and not applied; see
// [Fact].Problem.
//
//	f := translog.NewFollower(pinned)
//	facts, err := f.Append(entries)
//	…
//	err = f.Advance(checkpoint)
//	release, known := f.Release(id)
//
// # Formats
//
// The formats follow the C2SP specifications signed-note, tlog-checkpoint, tlog-tiles and
// tlog-proof, and for witnesses tlog-cosignature, tlog-witness and tlog-policy. Third-party
// programs can therefore read, mirror and cosign the log. golang.org/x/mod/sumdb computes
// the hashes. The package uses no network and no files, and does not read the clock.
package translog
