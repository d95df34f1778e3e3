package translog

import (
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/tlog"
)

// Dimensions of tiles, the files in which a log is published (C2SP tlog-tiles).
const (
	// TileHeight is the height of every tile.
	TileHeight = 8
	// TileWidth is the number of hashes or entries in a full tile.
	TileWidth = 1 << TileHeight
	// EntriesLevel is the level of the tiles that hold entries instead of hashes.
	EntriesLevel = -1

	maxTileLevel  = 63
	maxTileNumber = MaxTreeSize >> TileHeight
	// maxTilePath exceeds the length of every valid tile path.
	maxTilePath = 64

	tilePrefix = "tile/"
	// entriesLevel is how a path spells [EntriesLevel].
	entriesLevel  = "entries"
	partialMarker = ".p/"
)

// TilePath returns the path of the n-th tile of a level, relative to the log's URL. n counts
// from 0. A partial tile has a width below [TileWidth].
func TilePath(level int, n int64, width int) string {
	levelName := entriesLevel
	if level != EntriesLevel {
		levelName = strconv.Itoa(level)
	}
	path := fmt.Sprintf("%03d", n%1000)
	for n >= 1000 {
		n /= 1000
		path = fmt.Sprintf("x%03d/%s", n%1000, path)
	}
	path = tilePrefix + levelName + "/" + path
	if width != TileWidth {
		path += partialMarker + strconv.Itoa(width)
	}
	return path
}

// EntriesPath returns the path of the n-th entry bundle, the file with the leaves themselves.
func EntriesPath(n int64, width int) string { return TilePath(EntriesLevel, n, width) }

// ParseTilePath reads a path in exactly the form that [TilePath] writes.
func ParseTilePath(path string) (tlog.Tile, error) {
	bad := malformed("tile path %.80q", path)
	rest, ok := strings.CutPrefix(path, tilePrefix)
	level, rest, found := strings.Cut(rest, "/")
	if !ok || !found || len(path) > maxTilePath {
		return tlog.Tile{}, bad
	}
	t := tlog.Tile{H: TileHeight, L: EntriesLevel, W: TileWidth}
	var err error
	if level != entriesLevel {
		t.L, err = strconv.Atoi(level)
		if err != nil || t.L < 0 || t.L > maxTileLevel {
			return tlog.Tile{}, bad
		}
	}
	number, width, isPartial := strings.Cut(rest, partialMarker)
	if isPartial {
		t.W, err = strconv.Atoi(width)
		if err != nil || t.W < 1 || t.W >= TileWidth {
			return tlog.Tile{}, bad
		}
	}
	digits := strings.NewReplacer("/", "", "x", "").Replace(number)
	t.N, err = strconv.ParseInt(digits, 10, 64)
	if err != nil || t.N < 0 || t.N > maxTileNumber {
		return tlog.Tile{}, bad
	}
	// Accept only the canonical form: formatting the path again exposes leading zeros,
	// signs and wrong grouping.
	if TilePath(t.L, t.N, t.W) != path {
		return tlog.Tile{}, bad
	}
	return t, nil
}
