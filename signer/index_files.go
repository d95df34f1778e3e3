package signer

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Limits of the [listingCache]. A listing is the parsed set of packages that an index
// lists. The two newest listings stay whatever their size, because the signer compares each
// index with the index before it.
const (
	maxListings = 6
	maxPackages = 128 << 10 // in all listings together; 60,000 packages take about 20 MiB
	maxContent  = 64 << 20  // bytes of all index files together; pacman's file lists are large
)

// repository is an index with all packages that it lists.
type repository struct {
	index   *indexfile.Index // nil if there is no such index
	listing *coverage.Listing
}

// earlierIndexes are the indexes that a new index is compared with. They differ if the
// previous index was decided but not signed. An index that does not exist lists no
// packages.
type earlierIndexes struct {
	decided *repository // the index of the previous decision
	signed  *repository // the last index that was signed
}

// readIndexes downloads and parses the requested index, and the indexes that it is compared
// with. If the format requires it, it also compares new entries with their packages, see
// [Signer.confirmEntries].
func (s *Signer) readIndexes(ctx context.Context, c *indexCase) (requested *repository, earlier earlierIndexes, err error) {
	if s.files == nil {
		return nil, earlier, refusal(bus.KindUnavailable, "this signer reads no repositories")
	}
	earlier.signed, err = s.readEarlierIndex(ctx, c.signed, &coverage.Listing{})
	if err != nil {
		return nil, earlier, err
	}
	earlier.decided, err = s.readEarlierIndex(ctx, c.before, earlier.signed.listing)
	if err != nil {
		return nil, earlier, err
	}
	requested, err = s.readIndex(ctx, c.rules, c.request.File, earlier.decided.listing)
	if err != nil {
		return nil, earlier, err
	}
	return requested, earlier, s.confirmEntries(ctx, c, requested, earlier)
}

// readEarlierIndex is like readIndex for an index that was decided earlier. If index is
// nil, it returns an empty repository. Its errors are retryable refusals.
func (s *Signer) readEarlierIndex(ctx context.Context, index *decidedIndex, similar *coverage.Listing) (*repository, error) {
	if index == nil {
		return &repository{listing: &coverage.Listing{}}, nil
	}
	r, err := s.readIndex(ctx, index.rules, index.file, similar)
	if err != nil {
		return nil, refusal(bus.KindUnavailable, "the index before this one must be read again, to see what left it; "+
			"run reprosign index check on a copy of it, which uploads its files again: %w", err)
	}
	return r, nil
}

// readIndex downloads and parses an index file and its lists, or returns them from the
// cache. similar is the listing of an earlier index. Entries that have the same bytes
// there are not parsed again. That saves time and memory, and does not change the result.
func (s *Signer) readIndex(ctx context.Context, rules *policy.Index, file attest.IndexFile, similar *coverage.Listing) (*repository, error) {
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return nil, refusal(bus.KindDenied, "%w", err)
	}
	key := listingKey{file: file, format: rules.Format, unchecked: strings.Join(rules.Unchecked, " ")}
	if known := s.listings.get(key); known != nil {
		return known, nil
	}
	content, err := downloadIndex(ctx, s.files, file)
	if err != nil {
		return nil, err
	}
	index, err := indexfile.Parse(format, content)
	if err != nil {
		return nil, refuseIndex(err)
	}
	openList := func(f repoindex.File) (io.ReadCloser, error) {
		list, err := downloadList(ctx, s.files, f)
		if err != nil {
			return nil, err
		}
		return io.NopCloser(list), nil
	}
	listing, err := similar.ReadNext(ctx, rules, content, openList)
	if err != nil {
		return nil, refuseIndex(err)
	}
	r := &repository{index: index, listing: listing}
	s.listings.put(key, r)
	return r, nil
}

// refuseIndex turns an error of reading an index into a refusal. The refusal is final,
// unless the coordinators were unavailable or the context ended.
func refuseIndex(err error) error {
	if bus.KindOf(err) == bus.KindUnavailable || isContextError(err) {
		return refusal(bus.KindUnavailable, "%w", err)
	}
	return refusal(bus.KindDenied, "%w", err)
}

// listingCache holds the most recently parsed repositories. The signer needs an index to
// decide it, to sign it, and to check its successor. The cache holds no verdicts.
type listingCache struct {
	mu    sync.Mutex
	known []cachedListing // the newest is last
}

type cachedListing struct {
	key        listingKey
	repository *repository
}

// listingKey is everything that determines a listing.
type listingKey struct {
	file   attest.IndexFile
	format policy.IndexFormat
	// unchecked has the patterns of the lists that may be missing, joined by blanks, which no pattern
	// contains. A listing that was read under lenient patterns must not pass under stricter ones.
	unchecked string
}

func (l *listingCache) get(key listingKey) *repository {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, cached := range l.known {
		if cached.key == key {
			return cached.repository
		}
	}
	return nil
}

// put adds a repository, and drops the oldest repositories that exceed a limit.
func (l *listingCache) put(key listingKey, r *repository) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known = append(l.known, cachedListing{key, r})
	var count, packages, content int
	for i, cached := range slices.Backward(l.known) {
		count++
		packages += cached.repository.listing.Len()
		content += len(cached.repository.index.Content)
		tooLarge := packages > maxPackages || content > maxContent
		if count > maxListings || (count > 2 && tooLarge) {
			l.known = slices.Delete(l.known, 0, i+1)
			return
		}
	}
}
