package backend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/bus"
)

// Fetcher downloads sources, the input files that a recipe lists with their digests and
// URLs. The zero value downloads over http and https.
type Fetcher struct {
	// Client makes the requests. If it is nil, a shared client is used, which honors the
	// proxy variables of the environment.
	Client *http.Client
	// FileRoots are the directories that file URLs may refer to. Recipes come from
	// publishers, who could otherwise probe which files a rebuilder has.
	FileRoots []string
	// Open opens a source that the publisher has uploaded to the coordinators. It is used
	// for a source without a URL, and as a fallback for a source that has only file URLs.
	// If it is nil, a source without a URL is refused.
	Open func(context.Context, attest.Source) (io.ReadCloser, error)
}

// Sources downloads each of sources into dir, under its name. A file is verified while it
// is written, and gets its final name only if its size and digest are right. The mirrors of
// a source are tried in order, and retried a few times after temporary faults.
func (f Fetcher) Sources(ctx context.Context, sources []attest.Source, dir string) (Inputs, error) {
	inputs := make(Inputs, 0, len(sources))
	for _, s := range sources {
		download := f.fromMirrors
		if len(s.URLs) == 0 {
			download = f.fromCoordinators
		}
		if err := download(ctx, s, filepath.Join(dir, s.Name)); err != nil {
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			return nil, err
		}
		inputs = append(inputs, Input{Name: s.Name, SHA256: s.SHA256, Size: s.Size})
	}
	return inputs.sorted(), nil
}

func fileOf(s attest.Source) buildenv.File { return buildenv.File{SHA256: s.SHA256, Size: s.Size} }

func (f Fetcher) fromCoordinators(ctx context.Context, s attest.Source, path string) error {
	if f.Open == nil {
		return refuse("source %q has no URL", s.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, fetch.Timeout)
	defer cancel()
	body, err := f.Open(ctx, s)
	if err != nil && bus.KindOf(err) == bus.KindNotFound {
		// Files are uploaded before a release is opened, so this one will not appear later.
		const reason, remedy = "has no URL, and the coordinators do not have it", "submit the release again with a current reprosign, which uploads the file"
		return &Failure{Outcome: attest.BuildFailed, Err: &explained{fmt.Errorf("source %q %s; %s", s.Name, reason, remedy), map[string]string{
			attest.EnvironmentCause:  string(attest.CauseSource),
			attest.EnvironmentFound:  "source " + s.Name + " " + reason,
			attest.EnvironmentRemedy: remedy,
		}}}
	}
	if err == nil {
		err = errors.Join(fetch.Store(path, fetch.Verified(body, fileOf(s))), body.Close())
	}
	if err != nil {
		return &Failure{Outcome: attest.FetchFailed, Err: &explained{
			fmt.Errorf("source %q from the coordinators: %w", s.Name, err),
			because(attest.CauseDownload, "see in the rebuilder's log why the download from the coordinators failed"),
		}}
	}
	return nil
}

func (f Fetcher) fromMirrors(ctx context.Context, s attest.Source, path string) error {
	err := fetch.Client{HTTP: f.Client, OpenFile: f.openFile}.Save(ctx, s.URLs, fileOf(s), path)
	if err == nil {
		return nil
	}
	// A file URL may name a file on the publisher's own machine. The publisher then also
	// uploads the file, if the coordinators accept it.
	if isLocal(s) && f.fromCoordinators(ctx, s, path) == nil {
		return nil
	}
	err = fetch.Named(s.Name, fmt.Errorf("source %q: %w", s.Name, err))
	why := failedDownload(err, "the publisher must put the file at its URL, or withdraw the release and submit it with another URL")
	if fetch.All(err, errNotAllowed) {
		why = because(attest.CauseConfiguration, "add the directory of the source to sources.file_roots")
	}
	return &Failure{Outcome: attest.FetchFailed, Err: &explained{err, why}}
}

// isLocal reports whether a source has only file URLs.
func isLocal(s attest.Source) bool {
	return !slices.ContainsFunc(s.URLs, func(u string) bool { return !strings.HasPrefix(u, "file:") })
}

// errNotAllowed is returned for a file URL outside [Fetcher.FileRoots].
var errNotAllowed = errors.New("not below a directory in this rebuilder's sources.file_roots")

func (f Fetcher) openFile(name string) (*os.File, error) {
	for _, root := range f.FileRoots {
		rel, err := filepath.Rel(root, filepath.Clean(name))
		if err != nil || !filepath.IsLocal(rel) {
			continue
		}
		// Symlinks must not lead out of the root, and opening a named pipe must not block.
		return openInRoot(root, rel)
	}
	return nil, errNotAllowed
}

func openInRoot(root, rel string) (*os.File, error) {
	r, err := os.OpenRoot(root)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	file, err := r.OpenFile(rel, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = errors.New("not a regular file")
	}
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	return file, nil
}

// isName reports whether s is a valid artifact name without quotes, wildcards or shell
// operators.
func isName(s string) bool {
	return attest.CheckArtifactName(s) == nil && !strings.ContainsAny(s, "'\"$`*?[]{}()<>|&;#!")
}

// Input describes one file that was fetched for a build. Sum, if not empty, is the h1 hash
// that go.sum uses for a Go module's file.
type Input struct {
	Name   string        `json:"name"`
	SHA256 attest.Digest `json:"sha256"`
	Size   int64         `json:"size"`
	Sum    string        `json:"sum,omitzero"`
}

// Inputs is the input manifest: the sources and dependencies that a back-end fetched,
// sorted by name. Its digest goes into the rebuild statement, so that rebuilders whose
// outputs differ can see whether their inputs were the same.
type Inputs []Input

func (in Inputs) sorted() Inputs {
	slices.SortFunc(in, func(a, b Input) int { return strings.Compare(a.Name, b.Name) })
	return in
}

// Encode returns the manifest as canonical JSON, an array of {name, sha256, size, sum}.
func (in Inputs) Encode() ([]byte, error) {
	if in == nil {
		in = Inputs{}
	}
	data, err := attest.MarshalCanonical(in)
	if err != nil {
		return nil, fmt.Errorf("encoding the input manifest: %w", err)
	}
	return data, nil
}

// Digest returns the SHA-256 of [Inputs.Encode], or zero for an empty manifest.
func (in Inputs) Digest() (attest.Digest, error) {
	if len(in) == 0 {
		return attest.Digest{}, nil
	}
	data, err := in.Encode()
	if err != nil {
		return attest.Digest{}, err
	}
	return attest.SHA256(data), nil
}
