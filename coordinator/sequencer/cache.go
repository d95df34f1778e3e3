package sequencer

import (
	"sync"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest/translog"
)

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
