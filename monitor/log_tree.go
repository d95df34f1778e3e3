package monitor

import (
	"bytes"
	"context"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest/translog"
)

// treeBuilder recomputes the tiles of a Merkle tree from its leaves, and compares each with
// the tile that the log serves. A tile (C2SP tlog-tiles) is a file with up to
// [translog.TileWidth] hashes: of leaves at level 0, and of the full tiles below it at
// higher levels. The builder keeps only one tile per level in memory.
type treeBuilder struct {
	log *Log
	// edge gives the size and root of the tree so far.
	edge      translog.Range
	levels    [][]byte // for each level, the hashes of the tile that is being filled
	fullTiles []int64  // for each level, the number of completed tiles
	tiles     int      // number of tiles that matched
}

// add appends leaves, the entries of the next bundle. Only the log's last bundle may be
// partial.
func (b *treeBuilder) add(ctx context.Context, leaves [][]byte) error {
	for _, leaf := range leaves {
		h := translog.LeafHash(leaf)
		if err := b.edge.Append(h); err != nil {
			return err
		}
		if err := b.push(ctx, 0, h); err != nil {
			return err
		}
	}
	return nil
}

// push appends h to the current tile of level. If that completes the tile, push compares it
// with the served tile, and pushes its root to the next level.
func (b *treeBuilder) push(ctx context.Context, level int, h tlog.Hash) error {
	if level == len(b.levels) {
		b.levels, b.fullTiles = append(b.levels, nil), append(b.fullTiles, 0)
	}
	b.levels[level] = append(b.levels[level], h[:]...)
	if len(b.levels[level]) < tileBytes {
		return nil
	}
	if err := b.compare(ctx, level, translog.TileWidth); err != nil {
		return err
	}
	var subtree translog.Range
	for i := 0; i < tileBytes; i += tlog.HashSize {
		if err := subtree.Append(tlog.Hash(b.levels[level][i:])); err != nil {
			return err
		}
	}
	b.levels[level], b.fullTiles[level] = nil, b.fullTiles[level]+1
	return b.push(ctx, level+1, subtree.Root())
}

// finish compares the partial tiles along the right edge.
func (b *treeBuilder) finish(ctx context.Context) error {
	for level, hashes := range b.levels {
		if len(hashes) == 0 {
			continue
		}
		if err := b.compare(ctx, level, len(hashes)/tlog.HashSize); err != nil {
			return err
		}
	}
	return nil
}

// compare returns an error unless the current tile of level, with width hashes, equals the
// tile that the log serves.
func (b *treeBuilder) compare(ctx context.Context, level, width int) error {
	n := b.fullTiles[level]
	served, err := b.log.tile(ctx, tlog.Tile{H: translog.TileHeight, L: level, N: n, W: width})
	if err != nil {
		return err
	}
	want := b.levels[level]
	if bytes.Equal(served, want) {
		b.tiles++
		return nil
	}
	// Find the first hash that differs. Both tiles have the same length.
	i := 0
	for served[i] == want[i] {
		i++
	}
	i /= tlog.HashSize
	if level == 0 {
		return fmt.Errorf("%w: log entry %d does not match its hash in %s", ErrDamaged, n*translog.TileWidth+int64(i), translog.TilePath(level, n, width))
	}
	return fmt.Errorf("%w: hash %d of %s does not match the tile below it", ErrDamaged, i, translog.TilePath(level, n, width))
}
