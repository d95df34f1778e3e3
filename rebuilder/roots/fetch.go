package roots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// ErrFetch is wrapped by errors about a file that could not be downloaded.
var ErrFetch = errors.New("download failed")

const maxParallelDownloads = 6

// open opens f, a package or a signed index of the package list l, so that
// [buildenv.List.Vouch] can verify it. If the file is not cached, open first downloads it:
// a package from a peer (another rebuilder of this operator) or a distribution's archive,
// and an index from the coordinators.
func (s *Store) open(ctx context.Context, f buildenv.File, l buildenv.List, archives []policy.Archive) (io.ReadCloser, error) {
	if file, err := s.files.open(f); !errors.Is(err, fs.ErrNotExist) {
		return file, err
	}
	for _, p := range l.Packages {
		if p.File == f {
			if err := s.download(ctx, p, s.origins(l, archives)[p.Index]); err != nil {
				return nil, err
			}
			return s.files.open(f)
		}
	}
	if s.cfg.Open == nil {
		return nil, fmt.Errorf("the signed index %v cannot be downloaded: this rebuilder has no access to the coordinators' files", f.SHA256)
	}
	r, err := s.cfg.Open(ctx, f)
	if err != nil {
		return nil, fmt.Errorf("%w: signed index %v: %w", ErrFetch, f.SHA256, err)
	}
	if err := errors.Join(s.files.store(r, f), r.Close()); err != nil {
		return nil, fmt.Errorf("%w: signed index %v: %w", ErrFetch, f.SHA256, err)
	}
	return s.files.open(f)
}

// downloadAll downloads the packages of l that are not cached yet.
func (s *Store) downloadAll(ctx context.Context, l buildenv.List, archives []policy.Archive) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxParallelDownloads)
	origins := sync.OnceValue(func() []origin { return s.origins(l, archives) })
	for _, p := range l.Packages {
		if file, err := s.files.open(p.File); err == nil {
			if err := file.Close(); err != nil {
				return err
			}
			continue
		}
		group.Go(func() error { return s.download(ctx, p, origins()[p.Index]) })
	}
	return group.Wait()
}

// origin is where the packages of one index come from.
type origin struct {
	archive      policy.Archive // zero if the policy does not allow the index's archive
	architecture string
	seen         time.Time // when the mirrors had the packages; zero if unknown
}

// origins returns the origin of each index of a list.
func (s *Store) origins(l buildenv.List, archives []policy.Archive) []origin {
	origins := make([]origin, len(l.Indexes))
	for n, x := range l.Indexes {
		if at := slices.IndexFunc(archives, func(a policy.Archive) bool { return a.Name == x.Archive }); at >= 0 {
			// The error can be ignored: the mirrors work without a date, and a damaged
			// index is refused elsewhere.
			seen, _ := s.dateOf(x, l.Keyring, archives[at])
			origins[n] = origin{archive: archives[at], architecture: l.Architecture, seen: seen}
		}
	}
	return origins
}

// dateOf returns the time of an index's snapshot, or else the date in its InRelease file.
func (s *Store) dateOf(x buildenv.Index, keyring []byte, a policy.Archive) (time.Time, error) {
	if x.Snapshot != "" {
		return time.Parse(buildenv.SnapshotForm, x.Snapshot)
	}
	message, err := os.ReadFile(s.files.path(x.Release.SHA256))
	if err != nil {
		return time.Time{}, err
	}
	keys, err := openpgp.ReadKeyring(keyring, a.Keys)
	if err != nil {
		return time.Time{}, err
	}
	text, err := keys.VerifyMessage(message)
	if err != nil {
		return time.Time{}, err
	}
	release, err := repoindex.ParseRelease(text)
	if err != nil {
		return time.Time{}, err
	}
	return release.Date, nil
}

// download stores p in the cache, from the first location that has it: a peer, a mirror or
// a snapshot.
func (s *Store) download(ctx context.Context, p buildenv.Package, from origin) error {
	var urls []string
	for _, peer := range s.cfg.Peers {
		urls = append(urls, strings.TrimSuffix(peer, "/")+peerPath+p.SHA256.String())
	}
	urls = append(urls, archive.Places(from.archive, from.architecture, p.Path, from.seen)...)
	err := fetch.Named(path.Base(p.Path), fetch.Client{HTTP: s.cfg.Client}.Get(ctx, urls, p.Size, func(_ string, body io.Reader) error {
		return s.files.store(body, p.File)
	}))
	const again = "submit the source again, which chooses a new build environment"
	switch {
	case err == nil:
		s.metrics.fetched.Add(float64(p.Size))
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case !fetch.All(err, fetch.ErrNotFound):
		return fmt.Errorf("%w: package %s: %w", ErrFetch, p, err)
	// A release keeps the policy that it was opened under, so a new policy helps only a
	// retry.
	case from.archive.Snapshots == "":
		return fmt.Errorf("%w: package %s: no mirror has it; %s, or add snapshots to the policy's archive and then retry the release: %w", ErrFetch, p, again, err)
	}
	return fmt.Errorf("%w: package %s: no mirror has it, and no snapshot has it either; %s: %w", ErrFetch, p, again, err)
}

// peerPath is where stores serve their files, by digest.
const peerPath = "/packages/"

// ServeHTTP serves cached files to the operator's other rebuilders, at GET
// /packages/SHA256. It serves only files of lists that have passed verification against the
// archives' signatures. Packages are public, so there is no authentication.
func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, ok := strings.CutPrefix(r.URL.Path, peerPath)
	digest, err := attest.ParseDigest(name)
	if !ok || err != nil || r.Method != http.MethodGet && r.Method != http.MethodHead {
		http.NotFound(w, r)
		return
	}
	file, err := s.files.openVouched(digest)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	defer file.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, file)
}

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
