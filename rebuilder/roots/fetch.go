package roots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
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
