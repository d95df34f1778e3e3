package translog

import (
	"fmt"
	"math/bits"

	"golang.org/x/mod/sumdb/tlog"
)

// Range is a Merkle tree to which leaves can be appended. It stores only the root hashes of
// the largest complete subtrees, from left to right, and so needs little memory for a tree of
// any size. The zero value is the empty tree.
type Range struct {
	size  int64
	edges []tlog.Hash // one for each bit set in size, the highest first
}

// ResumeRange returns the tree of this size from the hashes that [Range.Edges] returned.
func ResumeRange(size int64, edges []tlog.Hash) (Range, error) {
	if size < 0 || size > MaxTreeSize || len(edges) != bits.OnesCount64(uint64(size)) {
		return Range{}, malformed("right edge of %d hashes for a tree of %d entries", len(edges), size)
	}
	return Range{size, append([]tlog.Hash(nil), edges...)}, nil
}

// Size returns the number of leaves.
func (r *Range) Size() int64 { return r.size }

// Edges returns the hashes that the tree stores, for [ResumeRange].
func (r *Range) Edges() []tlog.Hash { return append([]tlog.Hash(nil), r.edges...) }

// Clone returns an independent copy.
func (r *Range) Clone() Range { return Range{r.size, r.Edges()} }

// Append adds a leaf, given by its [LeafHash].
func (r *Range) Append(leaf tlog.Hash) error {
	if r.size >= MaxTreeSize {
		return fmt.Errorf("appending to a log of %d entries: it is full", r.size)
	}
	r.edges = append(r.edges, leaf)
	r.size++
	// Two complete subtrees of the same size join into one, as a carry does in binary addition.
	for range bits.TrailingZeros64(uint64(r.size)) {
		last := len(r.edges) - 1
		r.edges[last-1] = tlog.NodeHash(r.edges[last-1], r.edges[last])
		r.edges = r.edges[:last]
	}
	return nil
}

// Root returns the root of the tree.
func (r *Range) Root() tlog.Hash {
	if r.size == 0 {
		return emptyRoot
	}
	root := r.edges[len(r.edges)-1]
	for i := len(r.edges) - 2; i >= 0; i-- {
		root = tlog.NodeHash(r.edges[i], root)
	}
	return root
}
