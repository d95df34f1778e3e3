package sequencer

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
)

// Proof returns an inclusion proof for the entry at index. The proof's checkpoint
// satisfies verifierPolicy: it is signed with that policy's log key and cosigned by a
// quorum of its witnesses. If verifierPolicy is nil, any checkpoint will do.
//
// Proof prefers the smallest published checkpoint that covers the entry (and has
// cosignatures, if the policy needs them), because it has the earliest time. If the
// policy does not accept that checkpoint, for example because the entry is older than the
// policy's log key or witnesses, Proof uses the newest checkpoint. The error wraps
// [coordinator.ErrNotFound] if neither covers the entry and satisfies the policy.
func (s *Sequencer) Proof(ctx context.Context, index int64, verifierPolicy *policy.Version) (translog.Proof, error) {
	tree, note, err := s.covering(ctx, index, verifierPolicy)
	if err != nil {
		return translog.Proof{}, err
	}
	hashes, err := s.Prove(ctx, index, tree.Size)
	if err != nil {
		return translog.Proof{}, err
	}
	return translog.Proof{Index: index, Hashes: hashes, Checkpoint: note}, nil
}

// covering returns the tree and the signed checkpoint that [Sequencer.Proof] uses.
func (s *Sequencer) covering(ctx context.Context, index int64, verifierPolicy *policy.Version) (coordinator.Tree, []byte, error) {
	needCosigned := verifierPolicy != nil && !verifierPolicy.Witnesses.IsZero()
	tree, note, err := s.store.Covering(ctx, index, needCosigned)
	// Without a policy, the result of the store is final, even if it is an error. With a
	// policy, use the smallest checkpoint if the policy accepts it, and else try the
	// newest.
	if verifierPolicy == nil || err == nil && accepted(note, verifierPolicy) {
		return tree, note, err
	}
	if err != nil && !errors.Is(err, coordinator.ErrNotFound) {
		return coordinator.Tree{}, nil, err
	}
	if tree, note, err = s.store.Checkpoint(ctx); err != nil {
		return coordinator.Tree{}, nil, err
	}
	if index >= tree.Size || !accepted(note, verifierPolicy) {
		return coordinator.Tree{}, nil, fmt.Errorf("no checkpoint over entry %d that policy %d accepts: %w", index, verifierPolicy.Serial, coordinator.ErrNotFound)
	}
	return tree, note, nil
}

// accepted reports whether the checkpoint note has the log signature and the cosignatures
// that the policy p requires.
func accepted(note []byte, p *policy.Version) bool {
	if _, err := translog.OpenCheckpoint(note, p.Log.Key); err != nil {
		return false
	}
	if p.Witnesses.IsZero() {
		return true
	}
	_, _, err := translog.WitnessesOf(p.Witnesses).Time(note)
	return err == nil
}

// Prove returns the inclusion proof of the entry at index in the tree of the given size:
// the sibling hashes from the leaf to the root. That tree must have been published.
func (s *Sequencer) Prove(ctx context.Context, index, size int64) ([]tlog.Hash, error) {
	if index < 0 || index >= size {
		return nil, fmt.Errorf("entry %d in the log of size %d: %w", index, size, coordinator.ErrNotFound)
	}
	hashes, err := tlog.ProveRecord(size, index, newTileHashes(s.proofTiles.reader(size, s.tiles(ctx))))
	if err != nil {
		return nil, fmt.Errorf("proving entry %d in the log of size %d: %w", index, size, err)
	}
	return hashes, nil
}

// consistency returns the proof that the tree of the given size extends the tree of size
// old.
func (s *Sequencer) consistency(ctx context.Context, size, old int64) ([]tlog.Hash, error) {
	if old == 0 || old == size {
		return nil, nil
	}
	proof, err := tlog.ProveTree(size, old, s.hashes(ctx))
	if err != nil {
		return nil, fmt.Errorf("proving that size %d extends size %d: %w", size, old, err)
	}
	return proof, nil
}

func (s *Sequencer) hashes(ctx context.Context) *tileHashes { return newTileHashes(s.tiles(ctx)) }

// tiles returns a function that reads tiles from the store, without the cache.
func (s *Sequencer) tiles(ctx context.Context) func([]tlog.Tile) ([][]byte, error) {
	return func(tiles []tlog.Tile) ([][]byte, error) { return s.store.Tiles(ctx, tiles) }
}

// cachedTiles is the capacity of a tileCache. A full tile has 8 KiB, so the cache holds at
// most 2 MiB.
const cachedTiles = 256

// tileCache caches tiles for inclusion proofs, most of which need the same few tiles. It
// keeps only the part of a tile that a published tree covers, because that part must be the
// same in every copy of the database. The recipient of a proof verifies it, and the
// sequencer does not use the cache for a tree that it signs. The zero value is an empty
// cache.
type tileCache struct {
	mu    sync.Mutex
	tiles map[tileKey][]byte
}

// reader returns a function that reads tiles of the published tree of the given size. The
// function serves tiles from the cache, and calls read for tiles that are missing or
// narrower than requested.
func (c *tileCache) reader(size int64, read func([]tlog.Tile) ([][]byte, error)) func([]tlog.Tile) ([][]byte, error) {
	return func(want []tlog.Tile) ([][]byte, error) {
		out := make([][]byte, len(want))
		var missing []tlog.Tile
		var missingAt []int // index in want of each missing tile
		c.mu.Lock()
		for i, t := range want {
			if data := c.tiles[tileKey{t.L, t.N}]; len(data) >= t.W*tlog.HashSize {
				out[i] = data
				continue
			}
			missing, missingAt = append(missing, t), append(missingAt, i)
		}
		c.mu.Unlock()
		if len(missing) == 0 {
			return out, nil
		}
		data, err := read(missing)
		if err != nil {
			return nil, err
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for i, t := range missing {
			// covered is the number of hashes, from the start of this tile, whose subtrees
			// are complete in the published tree.
			covered := size>>(translog.TileHeight*t.L) - t.N<<translog.TileHeight
			published := data[i][:min(int64(len(data[i])), covered*tlog.HashSize)]
			out[missingAt[i]] = published
			c.put(tileKey{t.L, t.N}, published)
		}
		return out, nil
	}
}

// put caches data for the tile k, unless the cached tile is at least as wide. The caller
// holds c.mu.
func (c *tileCache) put(k tileKey, data []byte) {
	if c.tiles == nil {
		c.tiles = make(map[tileKey][]byte, cachedTiles)
	}
	if len(data) <= len(c.tiles[k]) {
		return // the cached tile is at least as wide
	}
	if _, known := c.tiles[k]; !known && len(c.tiles) >= cachedTiles {
		for victim := range c.tiles { // Evict an arbitrary tile. A frequently used tile is soon cached again.
			delete(c.tiles, victim)
			break
		}
	}
	c.tiles[k] = data
}
