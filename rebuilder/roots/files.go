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

// files keeps files by their digest. The modification time of each says until when it is
// wanted: what was wanted longest ago is removed first.
type files struct {
	dir     string
	limit   int64
	metrics *metrics

	mu     sync.Mutex
	known  map[attest.Digest]*cachedFile
	pinned map[attest.Digest]int // how many installations need a file, there or not
	total  int64
}

// cachedFile is a file that is there.
type cachedFile struct {
	size  int64
	until time.Time // zero until an archive has vouched for a list with this file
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
		if err != nil || info.ModTime().Equal(unvouchedModTime) { // what a crash left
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

// open opens a file; [fs.ErrNotExist] if it is not there.
func (f *files) open(want buildenv.File) (*os.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	k := f.known[want.SHA256]
	if k == nil || k.size != want.Size {
		return nil, fs.ErrNotExist
	}
	return os.Open(f.path(want.SHA256))
}

// pin keeps the files of a list until unpin is called, even if they come only later.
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

// store keeps what r holds if it has the wanted size and digest, else nothing.
func (f *files) store(r io.Reader, want buildenv.File) error {
	fill := func(to *os.File) error {
		_, err := io.Copy(to, fetch.Verified(r, want))
		return err
	}
	// Builds' installers read it as other users.
	part, err := durable.File{Path: f.path(want.SHA256), Fill: fill, Mode: 0o644, IgnoreUmask: true}.Prepare()
	if err != nil {
		return err
	}
	defer part.Close()
	f.mu.Lock()
	defer f.mu.Unlock()
	k := cmp.Or(f.known[want.SHA256], &cachedFile{})
	if err := os.Chtimes(part.Name(), time.Time{}, cmp.Or(k.until, unvouchedModTime)); err != nil {
		return err
	}
	if err := part.Commit(); err != nil {
		return err
	}
	f.total += want.Size - k.size // it may replace a damaged file
	k.size, f.known[want.SHA256] = want.Size, k
	return nil
}

// keep notes how long the files of a list are wanted.
func (f *files) keep(l buildenv.List, longer time.Duration) {
	until := time.Now().Add(longer)
	f.mu.Lock()
	defer f.mu.Unlock()
	for d := range filesOf(l) {
		if k := f.known[d]; k != nil && k.until.Before(until) {
			k.until = until
			_ = os.Chtimes(f.path(d), time.Time{}, until) // else it goes earlier after a restart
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

// discard removes each file that the caller pinned, if nobody vouched for it and nobody else uses it.
func (f *files) discard(refused buildenv.List) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for d := range filesOf(refused) {
		if k := f.known[d]; k != nil && k.until.IsZero() && f.pinned[d] == 1 {
			f.remove(d)
		}
	}
}

// trim removes files until those that are left are within the limit. Files in use stay.
func (f *files) trim() {
	defer f.updateMetrics()
	if f.total <= f.limit {
		return
	}
	var idle []attest.Digest
	var unvouched int64 // they must not displace others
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

// remove removes a file. If that fails, the file still counts.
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

// openVouched opens a file of any size, if an archive has vouched for it.
func (f *files) openVouched(d attest.Digest) (*os.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if k := f.known[d]; k == nil || k.until.IsZero() {
		return nil, fs.ErrNotExist
	}
	return os.Open(f.path(d))
}
