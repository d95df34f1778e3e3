package roots

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

// files is a disk cache of packages and indexes, named by digest. A file's modification
// time records until when it should be retained. Files are pinned while a build environment
// that needs them is being installed. Among the other files, the one with the earliest time
// is evicted first.
//
// A file is vouched for once a package list that contains it has been verified against the
// signatures of a distribution's archive. Until then it has no retention time, and is not
// served to other rebuilders.
type files struct {
	dir     string
	limit   int64
	metrics *metrics

	mu     sync.Mutex
	known  map[attest.Digest]*cachedFile
	pinned map[attest.Digest]int // how many installations need a file, cached or not
	total  int64
}

// cachedFile describes a file in the cache.
type cachedFile struct {
	size  int64
	until time.Time // end of retention; zero until an archive has vouched for a list with this file
}

// unvouchedModTime is the modification time of a file until an archive has vouched for it.
var unvouchedModTime = time.Unix(0, 0)

func openFiles(dir string, limit int64, m *metrics) (*files, error) {
	f := &files{dir: dir, limit: limit, metrics: m, known: map[attest.Digest]*cachedFile{}, pinned: map[attest.Digest]int{}}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		digest, err := attest.ParseDigest(e.Name())
		// Remove temporary and unverified files that an earlier process left behind.
		if err != nil || info.ModTime().Equal(unvouchedModTime) {
			if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
				return nil, err
			}
			continue
		}
		f.known[digest] = &cachedFile{size: info.Size(), until: info.ModTime()}
		f.total += info.Size()
	}
	f.updateMetrics()
	return f, nil
}

func (f *files) path(d attest.Digest) string { return filepath.Join(f.dir, d.String()) }

// open opens the cached file want. It returns [fs.ErrNotExist] if the file is not cached or
// has another size.
func (f *files) open(want buildenv.File) (*os.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	cached := f.known[want.SHA256]
	if cached == nil || cached.size != want.Size {
		return nil, fs.ErrNotExist
	}
	return os.Open(f.path(want.SHA256))
}

// pin protects the files of l from eviction until unpin is called, including files that are
// downloaded later. unpin also calls trim.
func (f *files) pin(l buildenv.List) (unpin func()) {
	wanted := filesOf(l)
	f.mu.Lock()
	defer f.mu.Unlock()
	for d := range wanted {
		f.pinned[d]++
	}
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		for d := range wanted {
			f.pinned[d]--
			if f.pinned[d] == 0 {
				delete(f.pinned, d)
			}
		}
		f.trim()
	}
}

// store adds the content of r to the cache. If the content does not have the size and
// digest of want, store returns an error and adds nothing.
func (f *files) store(r io.Reader, want buildenv.File) error {
	fill := func(to *os.File) error {
		_, err := io.Copy(to, fetch.Verified(r, want))
		return err
	}
	// The file must be world-readable, because build environments are installed under other
	// uids.
	part, err := durable.File{Path: f.path(want.SHA256), Fill: fill, Mode: 0o644, IgnoreUmask: true}.Prepare()
	if err != nil {
		return err
	}
	defer part.Close()
	f.mu.Lock()
	defer f.mu.Unlock()
	cached := cmp.Or(f.known[want.SHA256], &cachedFile{})
	if err := os.Chtimes(part.Name(), time.Time{}, cmp.Or(cached.until, unvouchedModTime)); err != nil {
		return err
	}
	if err := part.Commit(); err != nil {
		return err
	}
	f.total += want.Size - cached.size // it may replace a damaged file
	cached.size, f.known[want.SHA256] = want.Size, cached
	return nil
}

// keep retains the cached files of l for at least retention from now. That also marks them
// as vouched for, so call it only for a list that has been verified.
func (f *files) keep(l buildenv.List, retention time.Duration) {
	until := time.Now().Add(retention)
	f.mu.Lock()
	defer f.mu.Unlock()
	for d := range filesOf(l) {
		if k := f.known[d]; k != nil && k.until.Before(until) {
			k.until = until
			_ = os.Chtimes(f.path(d), time.Time{}, until) // on failure, the file is evicted earlier after a restart
		}
	}
}

// filesOf returns the set of a build environment's files, its indexes included.
func filesOf(l buildenv.List) map[attest.Digest]bool {
	all := map[attest.Digest]bool{}
	for _, x := range l.Indexes {
		if x.Release.Size > 0 {
			all[x.Release.SHA256] = true
		}
		for _, list := range x.Lists {
			all[list.SHA256] = true
		}
	}
	for _, p := range l.Packages {
		all[p.SHA256] = true
	}
	return all
}

// discard removes the files of refused, a list that could not be verified, unless they are
// vouched for or another installation has pinned them. The caller must have pinned the
// list, so one pin is its own.
func (f *files) discard(refused buildenv.List) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for d := range filesOf(refused) {
		if k := f.known[d]; k != nil && k.until.IsZero() && f.pinned[d] == 1 {
			f.remove(d)
		}
	}
}

// trim evicts unpinned files until the cache is within its limit or none is left. The
// caller holds f.mu.
func (f *files) trim() {
	defer f.updateMetrics()
	if f.total <= f.limit {
		return
	}
	var idle []attest.Digest
	var unvouched int64 // pinned, unverified bytes; not counted, so that they cannot evict other files
	for d, k := range f.known {
		if f.pinned[d] == 0 {
			idle = append(idle, d)
		} else if k.until.IsZero() {
			unvouched += k.size
		}
	}
	slices.SortFunc(idle, func(a, b attest.Digest) int { return f.known[a].until.Compare(f.known[b].until) })
	for _, d := range idle {
		if f.total-unvouched <= f.limit {
			return
		}
		f.remove(d)
	}
}

// remove deletes the cached file d. If that fails, the file still counts toward the limit.
// The caller holds f.mu.
func (f *files) remove(d attest.Digest) {
	if err := os.Remove(f.path(d)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return
	}
	if f.known[d].until.After(time.Now()) {
		f.metrics.early.Inc()
	}
	f.total -= f.known[d].size
	delete(f.known, d)
}

func (f *files) updateMetrics() {
	f.metrics.bytes.Set(float64(f.total))
	f.metrics.limit.Set(float64(f.limit))
}

// openVouched opens the cached file d. It returns [fs.ErrNotExist] if the file is not
// cached or no archive has vouched for it.
func (f *files) openVouched(d attest.Digest) (*os.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if k := f.known[d]; k == nil || k.until.IsZero() {
		return nil, fs.ErrNotExist
	}
	return os.Open(f.path(d))
}
