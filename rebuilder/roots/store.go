package roots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/fetch"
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
