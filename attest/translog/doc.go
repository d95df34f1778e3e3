// Package translog reads, writes and verifies the data of the public log, a Merkle tree
// of signed statements. Each entry, called a leaf, stands for one statement. A checkpoint
// is the signed size and root hash of the tree.
//
// # Verify that a statement is in the log
//
// Make the leaf from the statement with [Leaf], then call [Proof.Verify]:
//
//	leaf, err := translog.Leaf(envelope, statementKey)
//	…
//	checkpoint, err := proof.Verify(leaf, logKey)
//
// The package example does this, and first adds the statement to a log. This package makes the same
// leaves as cosign (docs/spec/log.md). A leaf contains the signature, and signing again with ECDSA
// can give a different signature. So sign a logged statement only once.
//
// # Verify checkpoints
//
// [OpenCheckpoint] verifies that the log signed a checkpoint. A dishonest log could still
// show different trees to different readers. Witnesses prevent this: each one signs only
// checkpoints that continue the tree that it signed last ([CheckConsistency]). Such a
// cosignature also contains the time, and [Witnesses.Time] returns when enough witnesses had
// signed.
//
//	_, err := translog.OpenCheckpoint(signed, logKey)
//	…
//	at, by, err := witnesses.Time(signed)
//
// # Read the whole log
//
// A [Follower] reads a log from its first entry on. It then knows which releases were
// opened, decided and withdrawn, which file names are taken, and which policies are in
// force. It starts with a policy that the caller trusts, and verifies each entry by it and
// the policies that follow. Entries that break the rules are reported and have no effect.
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
// tlog-proof, and for witnesses tlog-cosignature, tlog-witness and tlog-policy. Other people's
// programs can therefore read, copy and cosign the log. golang.org/x/mod/sumdb computes the hashes.
// The package uses no network and no files, and does not read the clock.
package translog
