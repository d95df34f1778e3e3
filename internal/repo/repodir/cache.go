package repodir

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// writtenIndex holds the packages of the index that [Repository.Write] has written last, so that
// its lists need not be parsed again. The key is the content of the index file, which has the
// digests of all lists. A pacman database has no separate lists, and is never cached.
type writtenIndex struct {
	content  []byte
	packages []indexEntry // sorted, and never modified
}

func (w writtenIndex) lookUp(content []byte) (packages []indexEntry, ok bool) {
	return w.packages, w.content != nil && bytes.Equal(w.content, content)
}

// CachedEntries returns the entries that [indexfile.Index.Read] finds in x, if x is a cached rpm index. The cache
// cannot restore the entries of apt, because it does not record which lists contain a package.
func (r *Repository) CachedEntries(x *indexfile.Index) (entries []repoindex.Entry, ok bool) {
	packages, ok := r.cache.lookUp(x.Content)
	if !ok || x.Format.Name != policy.IndexRPM {
		return nil, false
	}
	return inListOrder(packages), true
}

// inListOrder returns the entries of rpm packages in the order in which an index lists them.
func inListOrder(packages []indexEntry) []repoindex.Entry {
	entries := make([]repoindex.Entry, len(packages))
	for i, p := range packages {
		entries[i] = *p.parsed
	}
	slices.SortFunc(entries, rpmindex.Compare)
	return entries
}

// cacheWritten caches the index that [Repository.Write] has written to path, unless it is a
// pacman database.
func (r *Repository) cacheWritten(path string) error {
	if r.format.SelfContained {
		return nil
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	r.cache = writtenIndex{content, slices.Clone(r.packages)}
	return nil
}

// readThroughCache is like [writer.read], but takes the packages from the cache if the index in dir is cached
// and its lists still have their digests. In all other cases the writer reads the index, and reports any damage.
func (r *Repository) readThroughCache(dir string) (packages []indexEntry, date, until time.Time, err error) {
	x, packages := r.findCached(dir)
	if x == nil || !hasLists(dir, x.Lists) {
		return r.writer.read(dir)
	}
	return slices.Clone(packages), x.Dates.Date, x.Dates.ValidUntil, nil
}

// findCached returns the index in dir with its packages, or nil if it is not cached or cannot be read.
func (r *Repository) findCached(dir string) (*indexfile.Index, []indexEntry) {
	if r.format.SelfContained {
		return nil, nil
	}
	content, err := userfile.ReadFile(filepath.Join(dir, r.writer.indexName()), r.format.MaxSize)
	if err != nil {
		return nil, nil
	}
	packages, ok := r.cache.lookUp(content)
	if !ok {
		return nil, nil
	}
	x, err := indexfile.Parse(r.format, content)
	if err != nil {
		return nil, nil
	}
	return x, packages
}

// hasLists reports whether the files in dir have the digests that lists states. Like
// [readLists], it reads only the first of several lists with the same digest.
func hasLists(dir string, lists []repoindex.File) bool {
	isChecked := map[attest.Digest]bool{}
	for _, f := range lists {
		if !isChecked[f.SHA256] && !hasDigest(filepath.Join(dir, filepath.FromSlash(f.Name)), f.SHA256) {
			return false
		}
		isChecked[f.SHA256] = true
	}
	return true
}
