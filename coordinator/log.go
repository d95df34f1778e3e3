package coordinator

import (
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
