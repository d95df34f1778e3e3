package roots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
)

// ErrFetch is wrapped by errors about a file that could not be downloaded.
var ErrFetch = errors.New("download failed")

const (
	downloads    = 6                // at the same time
	fetchTimeout = 30 * time.Minute // of one file from one place
)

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
		return nil, fmt.Errorf("the signed index %v cannot be fetched: this agent has no way to the coordinators' files", f.SHA256)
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

// fetch brings in the packages of a list that are not there yet.
func (s *Store) fetch(ctx context.Context, l buildenv.List, archives []policy.Archive) error {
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
	var errs []error
	gone := true
	for _, from := range s.places(p, l, archives) {
		err := s.get(ctx, from, p.File)
		if err == nil {
			s.metrics.fetched.Add(float64(p.Size))
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		gone = gone && errors.Is(err, fs.ErrNotExist)
		errs = append(errs, fmt.Errorf("%s: %w", from, err))
	}
	remedy := "" // of a fault that passes
	if gone {
		remedy = "nobody has it any more: name a snapshot service in the policy, or request the release again with a new build environment: "
	}
	return fmt.Errorf("%w: package %s: %s%w", ErrFetch, p, remedy, errors.Join(errs...))
}

// places lists the URLs at which a package may be.
func (s *Store) places(p buildenv.Package, l buildenv.List, archives []policy.Archive) []string {
	var urls []string
	for _, peer := range s.cfg.Peers {
		urls = append(urls, strings.TrimSuffix(peer, "/")+peerPath+p.SHA256.String())
	}
	x := l.Indexes[p.Index]
	// Names of files hold characters that a URL spells otherwise, such as plus.
	path := (&url.URL{Path: p.Path}).EscapedPath()
	for _, a := range archives {
		switch {
		case a.Name != x.Archive:
		case x.Snapshot != "" && a.Snapshots != "":
			urls = append(urls, a.Snapshots+"/"+x.Snapshot+"/"+path)
		default:
			for _, u := range a.URLs {
				urls = append(urls, u+"/"+path)
			}
		}
	}
	return urls
}

// get downloads one file; [fs.ErrNotExist] if there is none.
func (s *Store) get(ctx context.Context, from string, f buildenv.File) error {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, from, http.NoBody)
	if err != nil {
		return err
	}
	response, err := s.cfg.Client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return s.files.store(response.Body, f)
	case http.StatusNotFound, http.StatusGone:
		return fmt.Errorf("answered %s: %w", response.Status, fs.ErrNotExist)
	default:
		return fmt.Errorf("answered %s", response.Status)
	}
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
