package roots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/fetch"
)

// ErrFetch is wrapped by errors about a file that could not be downloaded.
var ErrFetch = errors.New("download failed")

const downloads = 6 // at the same time

// open opens a file that [buildenv.List.Vouch] asks for: an index from the coordinators, or a
// package from an archive.
func (s *Store) open(ctx context.Context, f buildenv.File, l buildenv.List, archives []policy.Archive) (io.ReadCloser, error) {
	if file, err := s.files.open(f); !errors.Is(err, fs.ErrNotExist) {
		return file, err
	}
	for _, p := range l.Packages {
		if p.File == f {
			if err := s.download(ctx, p, l, archives); err != nil {
				return nil, err
			}
			return s.files.open(f)
		}
	}
	if s.cfg.Open == nil {
		return nil, fmt.Errorf("the signed index %v cannot be downloaded: this agent has no access to the coordinators' files", f.SHA256)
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

// downloadAll downloads the packages of a list that are not there yet.
func (s *Store) downloadAll(ctx context.Context, l buildenv.List, archives []policy.Archive) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(downloads)
	for _, p := range l.Packages {
		if file, err := s.files.open(p.File); err == nil {
			if err := file.Close(); err != nil {
				return err
			}
			continue
		}
		group.Go(func() error { return s.download(ctx, p, l, archives) })
	}
	return group.Wait()
}

// download gets a package from the first place that has it.
func (s *Store) download(ctx context.Context, p buildenv.Package, l buildenv.List, archives []policy.Archive) error {
	err := fetch.Client{HTTP: s.cfg.Client}.Get(ctx, s.places(p, l, archives), p.Size, func(_ string, body io.Reader) error {
		return s.files.store(body, p.File)
	})
	switch {
	case err == nil:
		s.metrics.fetched.Add(float64(p.Size))
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case fetch.All(err, fetch.ErrNotFound):
		return fmt.Errorf("%w: package %s: no mirror has it; add a snapshot service to the policy, or request the release again with a new build environment: %w", ErrFetch, p, err)
	}
	return fmt.Errorf("%w: package %s: %w", ErrFetch, p, err)
}

// places lists the URLs at which a package may be.
func (s *Store) places(p buildenv.Package, l buildenv.List, archives []policy.Archive) []string {
	var urls []string
	for _, peer := range s.cfg.Peers {
		urls = append(urls, strings.TrimSuffix(peer, "/")+peerPath+p.SHA256.String())
	}
	x := l.Indexes[p.Index]
	for _, a := range archives {
		switch {
		case a.Name != x.Archive:
		case x.Snapshot != "" && a.Snapshots != "":
			urls = append(urls, fetch.URLs([]string{a.Snapshots + "/" + x.Snapshot}, p.Path)...)
		default:
			urls = append(urls, fetch.URLs(a.URLs, p.Path)...)
		}
	}
	return urls
}

// peerPath is where stores serve their files, by digest.
const peerPath = "/packages/"

// ServeHTTP serves the kept files to other agents of the operator: GET /packages/SHA256.
// Packages are public, so that nobody has to authenticate.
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
