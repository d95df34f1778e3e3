package monitor

import (
	"context"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"
)

// Consistency proves that the tree continues the one that it was when it had
// size entries, whose root [Tree.Root] returns (RFC 6962; no hashes for the empty
// tree and for the tree itself). Errors wrap [ErrDamaged], [ErrMissing] or [ErrUnreachable].
func (t Tree) Consistency(ctx context.Context, size int64) ([]tlog.Hash, error) {
	switch {
	case size < 0 || size > t.at.Size:
		return nil, fmt.Errorf("invalid consistency proof request: tree of %d entries, old size %d", t.at.Size, size)
	case size == 0 || size == t.at.Size:
		return nil, nil
	}
	proof, err := tlog.ProveTree(t.at.Size, size, t.hashes(ctx))
	if err != nil {
		return nil, t.damaged(fmt.Errorf("consistency proof from size %d: %w", size, err))
	}
	return proof, nil
}
