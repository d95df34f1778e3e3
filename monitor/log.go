package monitor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
)

// ErrDamaged means that files of a log do not match its signed checkpoint. The log's
// entries cannot be checked until they do.
var ErrDamaged = errors.New("files do not match the signed checkpoint")

const (
	// parallel is the maximum number of concurrent requests to a log.
	parallel = 8
	// tileCache is the maximum number of cached hash tiles. It is several times what is
	// needed for the right edge of the tree and the path above the entries being read.
	tileCache = 256

	tileBytes = translog.TileWidth * tlog.HashSize
	// maxEntryBundle allows for the length prefix of 2 bytes that each leaf has.
	maxEntryBundle = translog.TileWidth * (2 + translog.MaxLeaf)
)

// Log reads the files of a log in the layout of C2SP tlog-tiles: a signed checkpoint, tiles
// of Merkle tree hashes, and bundles of entries. Use [Log.Tree] to read hashes and leaves
// that are verified against a checkpoint. Log is safe for concurrent use.
type Log struct {
	source Source

	mu    sync.Mutex
	tiles map[tlog.Tile][]byte // cache of tiles that were verified against a checkpoint
}

// NewLog returns a reader of the log at a source.
func NewLog(s Source) *Log { return &Log{source: s, tiles: map[tlog.Tile][]byte{}} }

// Checkpoint returns the log's newest checkpoint as it is served, unverified.
func (l *Log) Checkpoint(ctx context.Context) (signed []byte, err error) {
	return l.source.Get(ctx, "checkpoint", translog.MaxCheckpoint)
}

// Body returns the signed statement that the log serves under digest. The caller must check
// that the statement has that digest.
func (l *Log) Body(ctx context.Context, digest attest.Digest) (*attest.Envelope, error) {
	data, err := l.source.Get(ctx, "body/"+digest.String(), attest.MaxEnvelope)
	if err != nil {
		return nil, err
	}
	return attest.ParseEnvelope(data)
}

// Evidence returns the evidence bundle of a release, unverified.
func (l *Log) Evidence(ctx context.Context, release attest.Digest) (*evidence.Bundle, error) {
	f, err := l.wholeEvidence(ctx, evidencePath("releases", release))
	if err != nil {
		return nil, err
	}
	if f.Release == nil {
		return nil, fmt.Errorf("%w: the evidence is not about a release", attest.ErrMalformed)
	}
	return f.Release, nil
}

// wholeEvidence returns the evidence at path with all its signatures, unverified. An
// installation that is not upgraded yet serves reduced evidence by default, whose missing
// signatures would raise a false alarm. wholeEvidence adds a query for them only if some
// are missing, because a [Source] need not support queries.
func (l *Log) wholeEvidence(ctx context.Context, path string) (*evidencefile.File, error) {
	f, err := l.evidenceAt(ctx, path)
	if err != nil || f.Release == nil || !evidencefile.IsReduced(f.Release) {
		return f, err
	}
	return l.evidenceAt(ctx, path+"?signatures=all")
}

func (l *Log) evidenceAt(ctx context.Context, path string) (*evidencefile.File, error) {
	data, err := l.source.Get(ctx, path, evidence.MaxBundle)
	if err != nil {
		return nil, err
	}
	return evidencefile.Parse(data)
}

// evidencePath returns where the evidence of a release, an index or an approval is served.
func evidencePath(collection string, id attest.Digest) string {
	return "api/v1/" + collection + "/" + id.String() + "/evidence"
}

// Chain returns a chain of policies that consists of pinned, the policy that the caller
// trusts, and as many of its predecessors as the log serves. Their keys are needed to
// verify the entries from before pinned.
func (l *Log) Chain(ctx context.Context, pinned *attest.Envelope) (*policy.Chain, error) {
	chain, err := policy.Pin(pinned)
	if err != nil {
		return nil, err
	}
	if err := l.trace(ctx, chain); err != nil {
		return nil, err
	}
	return chain, nil
}

// trace adds to a chain the predecessors of its policies that the log serves.
func (l *Log) trace(ctx context.Context, chain *policy.Chain) error {
	return chain.Trace(func(digest attest.Digest) (*attest.Envelope, error) {
		e, err := l.Body(ctx, digest)
		if errors.Is(err, ErrMissing) {
			return nil, nil
		}
		return e, err
	})
}

// Tree is a view of a log at one checkpoint.
type Tree struct {
	log *Log
	at  translog.Checkpoint
}

// Tree returns the view of the log at c. The caller must have verified c's signature.
func (l *Log) Tree(c translog.Checkpoint) Tree { return Tree{l, c} }

// Root returns the root that the tree had when it had size entries. The tree is consistent
// with an older checkpoint of that size if the roots are equal. Errors from reading the log
// wrap [ErrDamaged], [ErrMissing] or [ErrUnreachable].
func (t Tree) Root(ctx context.Context, size int64) (tlog.Hash, error) {
	switch {
	case size < 0 || size > t.at.Size:
		return tlog.Hash{}, fmt.Errorf("invalid tree size %d: the log has %d entries", size, t.at.Size)
	case size == t.at.Size:
		return t.at.Root, nil
	case size == 0:
		return (&translog.Range{}).Root(), nil
	}
	root, err := tlog.TreeHash(size, t.hashes(ctx))
	if err != nil {
		return tlog.Hash{}, t.damaged(fmt.Errorf("tree of %d entries: %w", size, err))
	}
	return root, nil
}

// Width returns how many entries the n-th bundle holds in this tree.
func (t Tree) Width(n int64) int {
	return int(max(0, min(translog.TileWidth, t.at.Size-n*translog.TileWidth)))
}

// Leaves returns the leaves of the n-th entry bundle, after verifying each against the
// tree. Errors wrap [ErrDamaged], or an error of [Source.Get].
func (t Tree) Leaves(ctx context.Context, n int64) ([][]byte, error) {
	width := t.Width(n)
	leaves, err := t.log.bundle(ctx, n, width)
	if err != nil {
		return nil, err
	}
	indexes := make([]int64, width)
	for i := range indexes {
		indexes[i] = tlog.StoredHashIndex(0, n*translog.TileWidth+int64(i))
	}
	hashes, err := t.hashes(ctx).ReadHashes(indexes)
	if err != nil {
		return nil, t.damaged(fmt.Errorf("hashes of entry bundle %d: %w", n, err))
	}
	for i, leaf := range leaves {
		if translog.LeafHash(leaf) != hashes[i] {
			return nil, fmt.Errorf("%w: log entry %d does not match its hash in the tree", ErrDamaged, n*translog.TileWidth+int64(i))
		}
	}
	return leaves, nil
}

// bundle returns the first width leaves of the n-th entry bundle, unverified. It falls back
// to the full bundle, because a log may delete a partial bundle once the full one exists.
func (l *Log) bundle(ctx context.Context, n int64, width int) ([][]byte, error) {
	path := translog.EntriesPath(n, width)
	data, err := l.source.Get(ctx, path, maxEntryBundle)
	if errors.Is(err, ErrMissing) && width < translog.TileWidth {
		data, err = l.source.Get(ctx, translog.EntriesPath(n, translog.TileWidth), maxEntryBundle)
	}
	if err != nil {
		return nil, err
	}
	leaves, err := translog.ParseEntries(data)
	if err != nil || len(leaves) < width {
		return nil, fmt.Errorf("%w: %s has %d complete entries, expected %d: %w", ErrDamaged, path, len(leaves), width, err)
	}
	return leaves[:width], nil
}

// damaged wraps an error of the tile reader in [ErrDamaged], unless it is [ErrMissing] or
// [ErrUnreachable].
func (t Tree) damaged(err error) error {
	if errors.Is(err, ErrMissing) || errors.Is(err, ErrUnreachable) {
		return err
	}
	return fmt.Errorf("%w of %d entries: %w", ErrDamaged, t.at.Size, err)
}

// hashes returns a reader that verifies each hash against the tree's root.
func (t Tree) hashes(ctx context.Context) tlog.HashReader {
	return tlog.TileHashReader(tlog.Tree{N: t.at.Size, Hash: t.at.Root}, tileReader{ctx, t.log})
}

// tileReader adapts a Log to tlog.TileReader for one call. It holds the context, because
// the interface's methods take none.
type tileReader struct {
	ctx context.Context
	log *Log
}

var _ tlog.TileReader = tileReader{}

// Height implements tlog.TileReader.
func (tileReader) Height() int { return translog.TileHeight }

// ReadTiles implements tlog.TileReader.
func (r tileReader) ReadTiles(tiles []tlog.Tile) ([][]byte, error) {
	data := make([][]byte, len(tiles))
	for i, t := range tiles {
		var err error
		if data[i], err = r.log.tile(r.ctx, t); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// SaveTiles implements tlog.TileReader. It caches tiles that have been verified.
func (r tileReader) SaveTiles(tiles []tlog.Tile, data [][]byte) {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	if len(r.log.tiles)+len(tiles) > tileCache {
		clear(r.log.tiles)
	}
	for i, t := range tiles {
		r.log.tiles[t] = data[i]
	}
}

// tile returns a tile of hashes, cut to its width, from the cache or the source. The caller
// must verify it.
func (l *Log) tile(ctx context.Context, t tlog.Tile) ([]byte, error) {
	l.mu.Lock()
	data, known := l.tiles[t]
	l.mu.Unlock()
	if known {
		return slices.Clone(data), nil
	}
	path, want := translog.TilePath(t.L, t.N, t.W), t.W*tlog.HashSize
	data, err := l.source.Get(ctx, path, tileBytes)
	if errors.Is(err, ErrMissing) && t.W < translog.TileWidth {
		data, err = l.source.Get(ctx, translog.TilePath(t.L, t.N, translog.TileWidth), tileBytes)
		if err == nil && len(data) > want {
			data = data[:want]
		}
	}
	if err != nil {
		return nil, err
	}
	if len(data) != want {
		return nil, fmt.Errorf("%w: %s has %d bytes, expected %d", ErrDamaged, path, len(data), want)
	}
	return data, nil
}

// Consistency returns the RFC 6962 proof that the tree extends its earlier version with
// size entries, whose root [Tree.Root] returns. The proof is empty if size is 0 or the
// tree's own size. Errors from reading the log wrap [ErrDamaged], [ErrMissing] or
// [ErrUnreachable].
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
