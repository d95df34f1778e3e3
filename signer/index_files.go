package signer

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexfile"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// Bounds of the listings that are remembered: of each index there are two, the newest
// and the one before it. The newest two stay, however long they are.
const (
	mostListings = 6
	mostPackages = 128 << 10 // in all of them; 60,000 take some 20 MiB
	mostContent  = 64 << 20  // bytes of all index files; pacman's file lists are large
)

// repository is an index with all packages that it lists.
type repository struct {
	index   *indexfile.Index // nil if there is no such index
	listing *coverage.Listing
}

// listings remembers the newest repositories that were read, by their index file:
// each is needed three times, for its decision, its signature and its successor.
type listings struct {
	mu    sync.Mutex
	known []knownListing // the newest last
}

type knownListing struct {
	reading    reading
	repository *repository
}

// reading is all that a listing follows from. An index that may miss lists is
// another one to an index that may not.
type reading struct {
	file      attest.IndexFile
	format    policy.IndexFormat
	unchecked string
}

func (l *listings) get(r reading) *repository {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.known {
		if k.reading == r {
			return k.repository
		}
	}
	return nil
}

func (l *listings) put(of reading, r *repository) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known = append(l.known, knownListing{of, r})
	packages, content := 0, 0
	for i, k := range slices.Backward(l.known) {
		packages, content = packages+k.repository.listing.Len(), content+len(k.repository.index.Content)
		if n := len(l.known) - i; n > mostListings || n > 2 && (packages > mostPackages || content > mostContent) {
			l.known = slices.Delete(l.known, 0, i+1)
			return
		}
	}
}

// read returns a repository by its index file, as the rules have it read. similar only saves
// time and memory.
func (s *Signer) read(ctx context.Context, rules *policy.Index, file attest.IndexFile, similar *coverage.Listing) (*repository, error) {
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return nil, refusal(bus.KindDenied, "%w", err)
	}
	of := reading{file, rules.Format, strings.Join(rules.Unchecked, " ")} // no pattern has a blank
	if known := s.listings.get(of); known != nil {
		return known, nil
	}
	content, err := downloadIndex(ctx, s.files, file)
	if err != nil {
		return nil, err
	}
	openList := func(f repoindex.File) (io.ReadCloser, error) {
		list, err := downloadList(ctx, s.files, f)
		if err != nil {
			return nil, err
		}
		return io.NopCloser(list), nil
	}
	r := &repository{}
	if r.index, err = indexfile.Parse(format, content); err == nil {
		r.listing, err = similar.ReadNext(ctx, rules, content, openList)
	}
	if err != nil {
		return nil, unlessUnavailable(err)
	}
	s.listings.put(of, r)
	return r, nil
}

// unlessUnavailable turns an error into a refusal of the index, unless it is about files
// that could not be downloaded just now.
func unlessUnavailable(err error) error {
	if kind := bus.KindOf(err); kind == bus.KindUnavailable || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return refusal(bus.KindUnavailable, "%w", err)
	}
	return refusal(bus.KindDenied, "%w", err)
}

// earlier holds the indexes that a new one is compared with. They list nothing if there is none.
type earlier struct {
	decided *repository // of the previous decision
	signed  *repository // the last signed one
}

// readIndexes reads the requested index, and those that it is compared with.
func (s *Signer) readIndexes(ctx context.Context, c *indexCase) (now *repository, e earlier, err error) {
	if s.files == nil {
		return nil, e, refusal(bus.KindUnavailable, "this signer reads no repositories")
	}
	if e.signed, err = s.readEarlier(ctx, c.signed, &coverage.Listing{}); err != nil {
		return nil, e, err
	}
	if e.decided, err = s.readEarlier(ctx, c.before, e.signed.listing); err != nil {
		return nil, e, err
	}
	now, err = s.read(ctx, c.rules, c.request.File, e.decided.listing)
	return now, e, err
}

func (s *Signer) readEarlier(ctx context.Context, index *decidedIndex, similar *coverage.Listing) (*repository, error) {
	if index == nil {
		return &repository{listing: &coverage.Listing{}}, nil
	}
	r, err := s.read(ctx, index.rules, index.file, similar)
	if err != nil {
		return nil, refusal(bus.KindUnavailable, "the index before this one must be read again, to see what left it; "+
			"run reprosign index check on a copy of it, which uploads its files again: %w", err)
	}
	return r, nil
}
