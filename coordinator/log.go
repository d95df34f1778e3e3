package coordinator

import (
	"context"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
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

// LogStore stores the transparency log. Its methods may be called from several replicas at
// once.
//
// An entry passes through three stages. The transaction that creates it adds it to an
// outbox. Integrate appends it to the tree. Publish or PublishSeen then stores a signed
// checkpoint that covers it, which makes it public.
type LogStore interface {
	// Integrate moves up to limit leaves from the outbox into the tree, and returns their
	// number. It calls grow inside one transaction that locks the log's state row. It
	// returns 0 if the outbox is empty, or if another replica is integrating.
	Integrate(ctx context.Context, limit int, grow Grow) (int, error)
	// Committed returns the current tree, which no failover can lose, and whether a
	// checkpoint of its size is stored. Callers must sign only a tree that Committed has
	// returned.
	Committed(ctx context.Context) (tree Tree, published bool, err error)
	// Publish stores note, the signed checkpoint of a committed tree. In the same
	// transaction, it moves the releases in the state [Agreed] whose decisions the
	// checkpoint newly covers to [Logged], and creates their signing jobs.
	//
	// Publishing the same tree again changes nothing, even with different cosignatures. A
	// different tree of the same size returns [ErrForked].
	Publish(ctx context.Context, tree Tree, note []byte) error
	// PublishSeen is like Publish for a checkpoint that the required witnesses have
	// cosigned. It calls seen.Confirm for each release that it would mark as logged. A
	// release that was decided too late by the witnesses' time expires instead, and its
	// request gets another attempt if any is left.
	PublishSeen(ctx context.Context, tree Tree, note []byte, seen Seen) error
	// Await sets reason as the status text of the releases that are decided but not yet
	// logged. It may skip releases that another transaction has locked.
	Await(ctx context.Context, reason string) error
	// Covering returns the smallest stored checkpoint that covers the entry at index,
	// with its original cosignatures. If witnessedOnly is true, it considers only
	// checkpoints that PublishSeen stored. It returns [ErrNotFound] if there is none.
	Covering(ctx context.Context, index int64, witnessedOnly bool) (Tree, []byte, error)
	// Renew stores note, the newest checkpoint with fresh cosignatures from the time at. A
	// checkpoint of this size must already be stored. A renewal that is older than the
	// stored one is ignored.
	Renew(ctx context.Context, size int64, note []byte, at attest.Time) error
	// Checkpoint returns the newest stored checkpoint, with its latest cosignatures. It
	// returns [ErrNotFound] if there is none.
	Checkpoint(ctx context.Context) (Tree, []byte, error)
	// Tiles returns the data of tiles, in the same order. A result may have more hashes
	// than requested. It returns [ErrNotFound] if a tile is missing or has fewer.
	Tiles(ctx context.Context, tiles []tlog.Tile) ([][]byte, error)
}
