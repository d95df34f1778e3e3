//go:build e2e

package dashboard_test

import (
	"fmt"
	"testing"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ETheLogIsServedAsTilesInEveryPublishedSize(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	var published []translog.Checkpoint
	for _, size := range []int{2, 3, 255, 256, 257, 301} {
		for n := h.size(); n < size; n++ {
			h.open("hello", fmt.Sprint(n))
		}
		h.publish()
		c, err := translog.OpenCheckpoint([]byte(h.page("/checkpoint")), h.world.Log.Key.VerifierKey)
		testkit.Check(t, err)
		if c.Size != int64(size) {
			t.Fatalf("size %d, want %d", c.Size, size)
		}
		published = append(published, c)
	}
	wantTiles(t, h)
	for _, c := range published {
		var leaves [][]byte
		for n := int64(0); n*translog.TileWidth < c.Size; n++ {
			width := int(min(translog.TileWidth, c.Size-n*translog.TileWidth))
			bundle, err := translog.ParseEntries([]byte(h.page("/" + translog.EntriesPath(n, width))))
			testkit.Check(t, err)
			leaves = append(leaves, bundle...)
		}
		if root := rootOf(t, leaves); root != c.Root {
			t.Errorf("size %d: root of the entries %v, signed %v", c.Size, root, c.Root)
		}
		for _, tile := range tlog.NewTiles(translog.TileHeight, 0, c.Size) {
			path := "/" + translog.TilePath(tile.L, tile.N, tile.W)
			if a := h.get(path); a.status != 200 || len(a.body) != tile.W*tlog.HashSize || a.header.Get("Cache-Control") != "public, max-age=31536000, immutable" {
				t.Errorf("size %d: %s: status %d, %d bytes, header %v", c.Size, path, a.status, len(a.body), a.header)
			}
		}
	}
}
