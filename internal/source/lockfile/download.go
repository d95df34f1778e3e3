package lockfile

import (
	"cmp"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/source/download"
)

// These are subdirectories of the download directory.
const (
	npmDir    = "npm"
	cargoDir  = "cargo"
	pythonDir = "python"
)

// platform is an architecture as wheels and Node.js name it.
type platform struct{ python, node string }

// platforms maps Debian's architecture names to platforms. Other architectures get the zero
// platform, which matches no architecture-specific wheel or optional npm package.
var platforms = map[string]platform{
	"amd64":   {"x86_64", "x64"},
	"arm64":   {"aarch64", "arm64"},
	"armhf":   {"armv7l", "arm"},
	"i386":    {"i686", "ia32"},
	"loong64": {"loongarch64", "loong64"},
	"ppc64el": {"ppc64le", "ppc64"},
	"riscv64": {"riscv64", "riscv64"},
	"s390x":   {"s390x", "s390x"},
}

// defaultHTTP keeps enough idle connections for all concurrent downloads.
var defaultHTTP = httpclient.New(httpclient.Options{
	Proxy: true, Redirects: true, DialTimeout: 30 * time.Second, IdleTimeout: time.Minute, MaxIdleConns: download.Parallel,
})

// Downloader downloads the packages that lock files pin, and verifies their digests. It is
// safe for concurrent use.
type Downloader struct {
	Mirrors Mirrors
	// HTTP makes the requests. Nil is a client that uses the proxies of the environment.
	HTTP *http.Client
	// Cache is the directory of a [download.Store]. Empty disables caching.
	Cache string
	// Downloading is called before a file is downloaded, from several goroutines. It may be nil.
	Downloading func(name string)
}

// Stored is a file that was downloaded and verified.
type Stored struct {
	buildenv.File

	Path string // below the directory of the downloads
}

// file is a locked entry to download. path is relative to the download directory, and
// locate is called only if the file is not cached.
type file struct {
	entry

	path   string
	locate func(context.Context) (url string, err error)
}

// downloadRun holds the state of one call of [Downloader.Download].
type downloadRun struct {
	Downloader

	store    download.Store
	platform platform
	dir      string
}

// Download writes the files of s that a build for architecture can use into dir. It fails
// if any of them cannot be downloaded. The error is a *[Refusal] if the lock file is at
// fault, or a *[DownloadError] if a server may be. Otherwise it wraps [ErrMirror], or is a
// local failure or a cancellation.
func (d Downloader) Download(ctx context.Context, s *Set, architecture, dir string) ([]Stored, error) {
	return d.download(ctx, s, architecture, dir, MaxBytes)
}

func (d Downloader) download(ctx context.Context, s *Set, architecture, dir string, limit int64) (_ []Stored, err error) {
	// s.names lists the lock files. Without any, there is nothing to do.
	if err := d.Mirrors.usedBy(s).Check(); err != nil || s.names == nil {
		return nil, err
	}
	// The client must not open file URLs, since URLs come from the source tree and from
	// mirrors.
	store := download.Store{Dir: d.Cache, Client: fetch.Client{HTTP: cmp.Or(d.HTTP, defaultHTTP)}}
	defer func() {
		if closeErr := store.Close(); err == nil {
			err = closeErr
		}
	}()
	r := &downloadRun{d, store, platforms[packaging.Architecture(architecture)], dir}
	for _, name := range []string{npmDir, cargoDir, pythonDir} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o700); err != nil {
			return nil, err
		}
	}
	python, err := r.pythonFiles(ctx, s.python)
	if err != nil {
		return nil, err
	}
	npm := s.npmFor(r.platform)
	files, err := distinct(slices.Concat(python, r.npmFiles(npm), r.crateFiles(ctx, s.crates)))
	if err != nil {
		return nil, err
	}
	stored, err := r.saveAll(ctx, files, limit)
	if err != nil {
		return nil, err
	}
	// Add the registry responses that npm needs in its cache to work offline.
	if err := r.writePackuments(ctx, npm); err != nil {
		return stored, err
	}
	return stored, r.writeURLs(npm)
}

// distinct returns the first file for each path. It fails if files with the same path have
// different digests, or if there are more than MaxFiles.
func distinct(all []file) ([]file, error) {
	var files []file
	byPath := map[string]entry{}
	for _, f := range all {
		switch other, known := byPath[f.path]; {
		case known && other.digest != f.digest:
			return nil, f.place.refuse("%v has a different digest than in %v; %s", f.entry, other.place, adviceLockAgain)
		case known:
		case len(files) == MaxFiles:
			return nil, f.place.tooMany()
		default:
			byPath[f.path] = f.entry
			files = append(files, f)
		}
	}
	return files, nil
}

func (r *downloadRun) saveAll(ctx context.Context, files []file, limit int64) ([]Stored, error) {
	stored := make([]Stored, len(files))
	var total atomic.Int64
	return stored, inParallel(ctx, len(files), func(ctx context.Context, i int) error {
		f := files[i]
		saved, err := r.save(ctx, f)
		if err != nil {
			return f.explainError(err)
		}
		if total.Add(saved.Size) > limit {
			return f.place.refuse("with %v, the locked files are larger than %d GiB together; %s", f.entry, limit>>30, adviceLockLess)
		}
		stored[i] = Stored{saved, f.path}
		return nil
	})
}

func (r *downloadRun) save(ctx context.Context, f file) (buildenv.File, error) {
	locate := func(ctx context.Context) ([]string, error) {
		if r.Downloading != nil {
			r.Downloading(f.String())
		}
		url, err := f.locate(ctx)
		return []string{url}, err
	}
	// The key includes the locked URL, so that a wrong URL fails even if the cache has a
	// file with this digest.
	key := f.path + " " + f.url + " " + f.digest.String()
	return r.store.Save(ctx, download.File{Name: f.String(), Key: key, Locate: locate, Limit: MaxFileBytes, Verify: f.digest.verify}, filepath.Join(r.dir, f.path))
}

// inParallel calls do concurrently for each index below n. After a failure it skips the
// remaining indexes, but does not cancel the pending calls. It returns the error with the
// lowest index, so that retries report the same error: a rebuilder signs a new failure
// statement for each new reason. If ctx is done, it returns the cause instead.
func inParallel(ctx context.Context, n int, do func(context.Context, int) error) error {
	errs := make([]error, n)
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(download.Parallel)
	for i := 0; i < n && groupCtx.Err() == nil; i++ {
		g.Go(func() error {
			errs[i] = do(ctx, i)
			return errs[i]
		})
	}
	_ = g.Wait() // errs has the errors
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}
