package publisher

import (
	"context"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexfile"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// Index is an index file, such as a Release file or a pacman database, with the files that its
// signer reads.
type Index struct {
	// Root is the directory at the base URL of the repository, which gets the evidence for users'
	// machines. [ReadIndex] sets it for a file that is in its usual place.
	Root string

	path    string
	format  *indexformat.Format
	parsed  *indexfile.Index
	files   []File                            // the index first
	listing *coverage.Listing                 // once it was read
	digests func() ([]attest.Digest, error)   // of its packages, read once
	entries func() ([]repoindex.Entry, error) // read once
	pathOf  func(file string) string          // where a listed package is on this machine

	// stored is the file at path. It is another one than the first of files if that is to replace
	// it, for the reason in renewedBecause.
	stored         bus.RepositoryFile
	renewedBecause string
}

// ReadIndex reads an index file of any known format, and finds the lists that it names.
func ReadIndex(path string) (*Index, error) {
	data, err := userfile.ReadFile(path, attest.MaxIndex)
	if err != nil {
		return nil, err
	}
	stored := repositoryFile(data)
	x := &Index{path: path, stored: stored, files: []File{{RepositoryFile: stored, Path: path}}}
	x.format, err = indexformat.Detect(data)
	if err == nil {
		x.parsed, err = indexfile.Parse(x.format, data)
	}
	if err != nil {
		return nil, failure.Advise(failure.Usagef("%s: %w", path, err), "name the Release file that is to be signed, a pacman database, or the repomd.xml of reprosign publish")
	}
	x.digests = sync.OnceValues(x.readDigests)
	x.entries = sync.OnceValues(x.readEntries)
	x.pathOf = func(file string) string { return filepath.Join(x.Root, filepath.FromSlash(file)) }
	if x.Root, err = x.defaultRoot(); err != nil {
		return nil, err
	}
	return x, x.findLists()
}

// findLists finds every form of every list of packages that is there.
func (x *Index) findLists() error {
	known := map[bus.RepositoryFile]string{} // paths
	for _, f := range x.parsed.Lists {
		content := bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size}
		path, err := x.findList(f, known[content])
		if err != nil {
			return err
		}
		if path == "" || known[content] != "" { // lists of several architectures are often equal
			continue
		}
		known[content] = path
		x.files = append(x.files, File{RepositoryFile: content, Path: path})
	}
	if n := len(x.files); n > bus.MaxRepositoryFiles {
		return fmt.Errorf("%s names %d lists of packages, at most %d allowed", x.path, n, bus.MaxRepositoryFiles)
	}
	return nil
}

// findList returns the path of a file that the Release file names, "" if it is not there
// or holds nothing. While reprepro has an index signed, its new lists end in .new.
// checked is empty, or the path of a file with the right content. A link to that file is not read again.
func (x *Index) findList(f repoindex.File, checked string) (string, error) {
	if f.Size == 0 {
		return "", nil
	}
	mismatch := ""
	for _, ending := range []string{".new", ""} {
		path := filepath.Join(filepath.Dir(x.path), filepath.FromSlash(f.Name)) + ending
		if sameFile(checked, path) {
			return path, nil
		}
		same, err := fileMatches(path, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size})
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return "", fmt.Errorf("looking for a list of packages: %w", err)
		case same:
			return path, nil
		default:
			mismatch = path
		}
	}
	if mismatch != "" {
		return "", failure.Advise(fmt.Errorf("%s does not match its checksum in %s", mismatch, x.path), "write the Release file again, after the lists")
	}
	return "", nil
}

// fileMatches reports whether the file at a path has this size and digest.
func fileMatches(path string, want bus.RepositoryFile) (bool, error) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() != want.Size {
		return false, err
	}
	digest, _, err := osfile.Digest(path)
	return digest == want.SHA256, err
}

// Packages calls each for the entries of the index. It leaves out lists that are not there, and lists that
// are equal to an earlier list. A package that is in several different lists still comes several times.
func (x *Index) Packages(each func(repoindex.Entry) error) error {
	if err := x.parsed.ReadDistinct(x.open, func(string) bool { return true }, each); err != nil {
		return fmt.Errorf("%s: %w", x.path, err)
	}
	return nil
}

// readDigests returns the sorted digests of the packages.
func (x *Index) readDigests() ([]attest.Digest, error) {
	if !x.format.SignerReadsPackages {
		return x.parsed.Digests(x.open)
	}
	entries, err := x.entries() // These lists have no quicker reader, and the request needs the entries anyway.
	digests := make([]attest.Digest, len(entries))
	for i, e := range entries {
		digests[i] = e.SHA256
	}
	attest.SortDigests(digests)
	return digests, err
}

// readListing reads the packages as the signer does. It cannot be interrupted, so an error is always one
// of the index.
func (x *Index) readListing() (listing *coverage.Listing, err error) {
	if x.listing == nil {
		x.listing, err = new(coverage.Listing).ReadNext(context.Background(), &policy.Index{Format: x.format.Name}, x.parsed.Content, x.open)
	}
	return x.listing, err
}

// open opens a list that the Release file names. As for the signer, any file with its digest will do.
func (x *Index) open(f repoindex.File) (io.ReadCloser, error) {
	if f.Size == 0 {
		return io.NopCloser(strings.NewReader("")), nil
	}
	at := slices.IndexFunc(x.files, func(found File) bool { return found.SHA256 == f.SHA256 })
	if at < 0 {
		return nil, repoindex.ErrMissing
	}
	return os.Open(x.files[at].Path)
}

// request returns what a publisher asks to have the file signed as an index.
func (x *Index) request(publisher string, name IndexName) attest.IndexRequest {
	return attest.IndexRequest{Publisher: publisher, Suite: name.Suite, Index: name.Index, File: attest.IndexFile{
		SHA256: x.files[0].SHA256, SHA512: sha512.Sum512(x.parsed.Content), Size: x.files[0].Size,
	}}
}
