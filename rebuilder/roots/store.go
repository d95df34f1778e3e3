package roots

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/disk"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/service/metric"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// Defaults for the zero fields of a [Config].
const (
	DefaultLimit     = 40 << 30 // bytes of packages
	DefaultRoots     = 16       // root directories, of about 500 MB each unless they share a base
	DefaultRootBytes = 32 << 30 // bytes of one root directory
)

// Config configures a store's directory, limits and package sources.
type Config struct {
	// Dir is the store's directory. It must exist, and must not be used for anything else.
	Dir string
	// Limit is the size, in bytes, to which the cached packages are trimmed. Roots is the
	// number of root directories that are kept, not counting bases (see [Store]). Entries
	// in use can exceed both limits.
	Limit int64
	Roots int
	// RootBytes bounds the size of one root directory.
	RootBytes int64
	// Sandbox runs the installation commands.
	Sandbox *sandbox.Sandbox
	// Client sends the HTTP requests. If it is nil, a client with Go's defaults is used.
	Client *http.Client
	// Open downloads a signed index of a distribution's archive from the coordinators, to
	// which the publisher uploaded it.
	Open func(context.Context, buildenv.File) (io.ReadCloser, error)
	// Peers are the URLs of the operator's other stores, see [Store.ServeHTTP]. They are
	// tried before the archives, and may have versions that the archives have dropped.
	Peers []string
	// RegistryCredentials returns the content of a file as skopeo login and docker login write it.
	// It is called before each download of an image. If it is nil, downloads are anonymous.
	RegistryCredentials func() ([]byte, error)
	Log                 *slog.Logger // nil discards
}

// Store caches the root directories that builds run in, and the packages from which they
// are installed. Several builds may use it at the same time.
//
// A root directory is made from a container image, or from a list of packages
// ([buildenv.List]). A base is an intermediate root directory that several lists share. It
// is kept as long as a root directory is derived from it.
type Store struct {
	cfg     Config
	files   *files
	metrics *metrics
	lock    *durable.Locked
	boot    string // the boot ID, which changes when the machine starts

	mu    sync.Mutex
	roots map[attest.Digest]*root
}

// root is the store's entry for the root directory of one list, base or image.
type root struct {
	key attest.Digest
	// making is the entry's lock. It is held while the directory is checked or created.
	making *semaphore.Weighted
	users  int // builds and installations that use it or wait for it
	used   time.Time
	// ready, isBase and base are changed only while both making and Store.mu are held.
	ready  bool
	isBase bool
	base   attest.Digest // key of the base it was derived from, or zero
	// verifiedRules is the digest of the rules against which the list was verified; see
	// [Wanted.rules]. Under other rules the list is verified again, because a policy may
	// drop an archive.
	verifiedRules attest.Digest
}

func newRootEntry(key attest.Digest) *root { return &root{key: key, making: semaphore.NewWeighted(1)} }

// Wanted is a build environment that a release needs.
type Wanted struct {
	// List is the canonical JSON of a [buildenv.List].
	List []byte
	// Archives are the archives that the release's policy permits.
	Archives []policy.Archive
	// Packages are the source's requirements, as Debian relations without versions. The
	// list must have exactly the packages that apt.CheckEnvironment selects for them, which
	// include their dependencies and the base system. If Packages is nil, this check is
	// skipped.
	Packages []string
	// Keep is how long the packages should be retained after this use. The cache evicts the
	// packages whose retention ends first.
	Keep time.Duration
}

// rules returns a digest of the archives and requirements that the list is checked against.
func (w Wanted) rules() (attest.Digest, error) {
	encoded, err := attest.MarshalCanonical(w.Archives)
	if w.Packages != nil {
		encoded = fmt.Appendf(encoded, "%q", w.Packages)
	}
	return attest.SHA256(encoded), err
}

// Root is a root directory that stays until Release is called.
type Root struct {
	Dir      string
	Digest   attest.Digest // of the list, or of the image's manifest for this platform
	Packages []buildenv.Package
	Image    *sandbox.Image // nil for a list

	release func()
}

// Release ends the use of the directory.
func (r *Root) Release() { r.release() }

// Open opens a store and locks its directory. Root directories of an earlier process are
// used again, unless the machine was restarted or the installation procedure has changed.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	cfg.Limit = cmp.Or(cfg.Limit, DefaultLimit)
	cfg.Roots = cmp.Or(cfg.Roots, DefaultRoots)
	cfg.RootBytes = cmp.Or(cfg.RootBytes, DefaultRootBytes)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	boot, err := os.ReadFile(bootIDFile)
	if err != nil {
		return nil, err
	}
	s := &Store{cfg: cfg, boot: string(boot), metrics: newMetrics(), roots: map[attest.Digest]*root{}}
	lock, err := lockDirectory(cfg.Dir)
	if err != nil {
		return nil, err
	}
	s.lock = lock
	s.files, err = openFiles(filepath.Join(cfg.Dir, "packages"), cfg.Limit, s.metrics)
	if err == nil {
		err = s.findRoots(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close lets another process open the directory. No root may be in use.
func (s *Store) Close() error {
	fetch.Client{HTTP: s.cfg.Client}.Close()
	return s.lock.Close()
}

// Root returns the root directory for the package list in w, and installs it if it is not
// cached. It writes the installation's output to log. The caller must call [Root.Release].
//
// An error that wraps [attest.ErrMalformed], [buildenv.ErrUnvouched] or [ErrInstall] counts
// as the list's fault. An error that wraps [ErrFetch] names a file that could not be
// downloaded. Other errors count as faults of this machine, unless ctx is done.
func (s *Store) Root(ctx context.Context, w Wanted, log io.Writer) (*Root, error) {
	list, err := buildenv.Parse(w.List)
	if err != nil {
		return nil, err
	}
	digest := attest.SHA256(w.List)
	r, release := s.use(digest)
	out := &Root{Dir: s.rootDir(digest), Digest: digest, Packages: list.Packages, release: release}
	if err := s.ensure(ctx, r, list, w, log); err != nil {
		out.Release()
		return nil, fmt.Errorf("build environment %s: %w", digest.Short(), err)
	}
	return out, nil
}

// use returns the entry for digest, which it creates if necessary, and protects it from
// eviction until release is called. The directory need not exist yet.
func (s *Store) use(digest attest.Digest) (r *root, release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r = s.roots[digest]
	if r == nil {
		r = newRootEntry(digest)
		s.roots[digest] = r
	}
	r.users++
	r.used = time.Now()
	return r, sync.OnceFunc(func() { s.endUse(r) })
}

func (s *Store) endUse(r *root) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.users--
	r.used = time.Now()
	if r.users == 0 && !r.ready {
		delete(s.roots, r.key)
	}
}

// ensure verifies list against the rules of w, and downloads and installs it unless r is
// ready. A ready directory is verified again only if the rules have changed.
func (s *Store) ensure(ctx context.Context, r *root, list buildenv.List, w Wanted, log io.Writer) error {
	format, err := installerOf(list.Format)
	if err != nil {
		return err
	}
	if err := r.making.Acquire(ctx, 1); err != nil {
		return context.Cause(ctx)
	}
	defer r.making.Release(1)
	rules, err := w.rules()
	if err != nil {
		return err
	}
	// Check the sandbox before any download, and for a cached directory too: an upgrade of
	// the machine may have made it unusable.
	if err := s.cfg.Sandbox.CheckRoots(ctx); err != nil {
		return failure.InlineAdvice(err)
	}
	// Protect the list's files from eviction until this function returns.
	defer s.files.pin(list)()
	// If the archive signs each package, verification reads them all, so download them in
	// parallel first.
	if !r.ready && format.signedPackages {
		if err := s.downloadAll(ctx, list, w.Archives); err != nil {
			s.files.discard(list)
			return err
		}
	}
	// Verify a new list, and a cached one whose rules have changed.
	if !r.ready || r.verifiedRules != rules {
		if err := s.check(ctx, list, w); err != nil {
			s.files.discard(list)
			return err
		}
		r.verifiedRules = rules
	}
	defer s.files.keep(list, w.Keep) // also after a partial download, for the next attempt
	if r.ready {
		return nil
	}
	began := time.Now()
	if err := s.downloadAll(ctx, list, w.Archives); err != nil {
		return err
	}
	fetched := time.Now()
	if err := s.install(ctx, r, rules, format, list, log); err != nil {
		return errors.Join(err, s.dropRoots(ctx)) // drops the bases that only this list needed
	}
	s.metrics.made.Observe(time.Since(began).Seconds())
	s.cfg.Log.InfoContext(ctx, "build environment installed", slog.Any("environment", r.key), slog.Int("packages", len(list.Packages)),
		slog.Duration("download", fetched.Sub(began).Round(time.Millisecond)), slog.Duration("installation", time.Since(fetched).Round(time.Millisecond)))
	return s.dropRoots(ctx)
}

// check returns an error if the signatures of the permitted archives do not vouch for the
// packages of list, or if list does not match the source's requirements.
func (s *Store) check(ctx context.Context, list buildenv.List, w Wanted) error {
	var openErr error
	open := func(f buildenv.File) (r io.ReadCloser, _ error) {
		r, openErr = s.open(ctx, f, list, w.Archives)
		return r, openErr
	}
	// A source that states no requirements needs only the signatures.
	if err := list.Vouch(w.Archives, open); err != nil || w.Packages == nil {
		return err
	}
	err := apt.CheckEnvironment(list, w.Packages, open)
	// A failure to download or read a file is not the list's fault. Any other error is.
	if _, disk := errors.AsType[*os.PathError](err); err == nil || openErr != nil || disk {
		return err
	}
	return &classified{err, ErrInstall}
}

const (
	rootsDir       = "roots"
	tempRootPrefix = ".new-"
	// markerSuffix is the suffix of the file next to a complete root directory that holds
	// its [rootMarker].
	markerSuffix = ".vouched"
	bootIDFile   = "/proc/sys/kernel/random/boot_id"
	// installMethod is the version of the installation procedure. Change it when the same
	// package list would give a different root directory, so that updated rebuilders do not
	// reuse the directories of older versions.
	installMethod = 3
)

// rootMarker marks a root directory, a file system with a list of packages installed, as
// complete, and describes it. A root directory is either one that builds run in, or a base:
// an intermediate result of an installation, from which other root directories are derived.
type rootMarker struct {
	// Boot is the machine's boot ID. The directory's files are not synced to disk, so they
	// may be incomplete after a reboot.
	Boot string `json:"boot"`
	// Method is the installMethod that created the directory.
	Method int           `json:"method"`
	Rules  attest.Digest `json:"rules,omitzero"`  // what the package list was verified against, see [Wanted.rules]
	Base   attest.Digest `json:"base,omitzero"`   // key of the base it was derived from
	Shared bool          `json:"shared,omitzero"` // whether the directory is a base itself
}

func lockDirectory(dir string) (*durable.Locked, error) {
	lock, err := durable.TryLock(dir, durable.Directory)
	if errors.Is(err, durable.ErrInUse) {
		return nil, fmt.Errorf("directory %s is %w", dir, err)
	}
	return lock, err
}

func (s *Store) rootDir(d attest.Digest) string {
	return filepath.Join(s.cfg.Dir, rootsDir, d.String())
}

// findRoots loads the complete root directories from disk. It removes directories that are
// incomplete, or that come from an earlier boot or another installMethod.
func (s *Store) findRoots(ctx context.Context) error {
	dir := filepath.Join(s.cfg.Dir, rootsDir)
	// Root directories hold programs that are setuid root, also old ones. Other users of this
	// machine must not reach them.
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.Chmod(dir, 0o700)); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		// An entry is a root directory or its marker. Both are removed unless the marker is
		// valid and current.
		digest, nameErr := attest.ParseDigest(strings.TrimSuffix(e.Name(), markerSuffix))
		data, err := os.ReadFile(s.rootDir(digest) + markerSuffix)
		var m rootMarker
		switch {
		case errors.Join(nameErr, err, json.Unmarshal(data, &m)) != nil || m.Boot != s.boot || m.Method != installMethod:
			if err := sandbox.RemoveRoot(ctx, path); err != nil {
				return err
			}
		case e.IsDir():
			info, err := e.Info()
			if err != nil {
				return err
			}
			r := newRootEntry(digest)
			r.ready = true
			r.used = info.ModTime()
			r.verifiedRules = m.Rules
			r.base = m.Base
			r.isBase = m.Shared
			s.roots[digest] = r
		}
	}
	return s.dropRoots(ctx)
}

// makeRoot creates r's directory: it calls fill on an empty temporary directory, renames
// that into place, writes the marker m, and marks r as ready. On an error it removes the
// directory. The caller holds r.making.
func (s *Store) makeRoot(ctx context.Context, r *root, m rootMarker, fill func(dir string) error) error {
	m.Boot, m.Method = s.boot, installMethod
	markerData, err := json.Marshal(m)
	if err != nil {
		return err
	}
	dir, err := disk.MakeWorkDir(filepath.Join(s.cfg.Dir, rootsDir), tempRootPrefix)
	if err != nil {
		return err
	}
	// A rebuilder that is not root does not own the directory after the installation, and
	// must still read it. The parent directory keeps other users out.
	if err := os.Chmod(dir, 0o755); err != nil {
		return errors.Join(err, os.Remove(dir))
	}
	err = fill(dir)
	if err == nil {
		err = os.Rename(dir, s.rootDir(r.key))
	}
	if err == nil {
		dir = s.rootDir(r.key)                                               // remove it if the marker fails, or it blocks the next attempt
		err = os.WriteFile(s.rootDir(r.key)+markerSuffix, markerData, 0o644) // a partly written marker does not parse
	}
	if err != nil {
		return errors.Join(err, sandbox.RemoveRoot(context.WithoutCancel(ctx), dir))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.ready = true
	r.base = m.Base
	r.isBase = m.Shared
	return nil
}

// dropRoots evicts the least recently used root directories until at most Config.Roots
// remain, not counting bases. It also evicts the bases from which no remaining directory is
// derived. Directories in use are kept.
func (s *Store) dropRoots(ctx context.Context) error {
	for {
		dropped, err := s.dropRoot(ctx, s.cfg.Roots)
		if !dropped {
			return err
		}
	}
}

// dropRoot removes the directory that [Store.nextEvictable] selects for limit, and reports
// whether it removed one.
func (s *Store) dropRoot(ctx context.Context, limit int) (dropped bool, _ error) {
	dir, err := s.detachEvictable(limit)
	if err == nil && dir != "" {
		err = sandbox.RemoveRoot(context.WithoutCancel(ctx), dir)
	}
	if err != nil {
		return false, fmt.Errorf("removing an old build environment: %w", err)
	}
	return dir != "", nil
}

// detachEvictable removes the next evictable root directory from the store, and returns the
// path that the caller must delete, or "" if there is none. It renames the directory under
// the lock, because a build may request the same package list at any moment.
func (s *Store) detachEvictable(limit int) (dir string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.nextEvictable(limit)
	if r == nil {
		return "", nil
	}
	delete(s.roots, r.key)
	if !r.isBase {
		s.metrics.kept.Dec()
	}
	if err := os.Remove(s.rootDir(r.key) + markerSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	dir = filepath.Join(s.cfg.Dir, rootsDir, tempRootPrefix+rand.Text())
	return dir, os.Rename(s.rootDir(r.key), dir)
}

// nextEvictable returns the next root directory to remove: the least recently used idle
// directory if there are more than limit, or else an unused base. It returns nil if there
// is none. The caller holds s.mu.
func (s *Store) nextEvictable(limit int) *root {
	var oldest *root
	kept, usedBases := 0, map[attest.Digest]bool{}
	for _, r := range s.roots {
		usedBases[r.base] = true
		if !r.ready || r.isBase {
			continue
		}
		kept++
		if r.users == 0 && (oldest == nil || r.used.Before(oldest.used)) {
			oldest = r
		}
	}
	s.metrics.kept.Set(float64(kept))
	if kept > limit && oldest != nil {
		return oldest
	}
	for _, r := range s.roots {
		if r.isBase && r.users == 0 && !usedBases[r.key] {
			return r
		}
	}
	return nil
}

// Shrink frees disk space for as long as isShort reports that the store's directory is
// short of space. It first removes root directories, the least recently used first. Only
// then does it remove packages, because an archive may no longer have those. It keeps the
// directories in use and the packages of running installations, and returns the number of
// directories and files removed.
func (s *Store) Shrink(ctx context.Context, isShort func(dir string) bool) (removed int, err error) {
	for isShort(s.cfg.Dir) {
		// With a limit of zero, every idle directory may be removed.
		dropped, err := s.dropRoot(ctx, 0)
		if err != nil {
			return removed, err
		}
		if !dropped {
			break
		}
		removed++
	}
	return removed + s.files.shrink(isShort), nil
}

// shrink removes files for as long as isShort reports true, in the order in which their
// retention ends. It keeps the files that an installation has pinned, and returns the
// number of files removed.
func (f *files) shrink(isShort func(dir string) bool) (removed int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.updateMetrics()
	all := slices.SortedFunc(maps.Keys(f.known), func(a, b attest.Digest) int { return f.known[a].until.Compare(f.known[b].until) })
	for _, d := range all {
		if !isShort(f.dir) {
			break
		}
		if f.pinned[d] == 0 {
			f.remove(d)
		}
	}
	return len(all) - len(f.known)
}

// metrics reports the store's disk usage, downloads and installation times. newMetrics
// describes each metric.
type metrics struct {
	*metric.Set

	bytes, limit, kept prometheus.Gauge
	fetched, early     prometheus.Counter
	made               prometheus.Observer
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "rebuilder"}
	return &metrics{
		Set:     set,
		bytes:   set.Gauge("packages_bytes", "Size of the stored packages of build environments."),
		limit:   set.Gauge("packages_limit_bytes", "Size limit of the stored packages."),
		kept:    set.Gauge("environments", "Build environments that are installed."),
		fetched: set.Counter("packages_fetched_bytes_total", "Packages downloaded for build environments."),
		early:   set.Counter("packages_dropped_early_total", "Packages removed to free space before their suite's retention time ended. Raise the limit if this grows."),
		made: set.Histogram("environment_seconds", "Time to download and install a build environment.",
			prometheus.ExponentialBuckets(1, 2, 10)),
	}
}

// Collectors returns the store's metrics.
func (s *Store) Collectors() []prometheus.Collector { return s.metrics.Collectors() }
