// Package signindex gets one repository index signed.
//
// Read a file with [Read], find it in the policy with [Choose], and call [Sign], which
// verifies the evidence and writes the signatures. Package publish takes the same steps one
// by one, through a [Request], for a repository that it manages itself.
//
// Only [publisher.ErrRefused] is final. After any other error the index may still be signed,
// and later indexes are then checked against it. So keep the file, and call [Sign] again
// before you write the next index.
package signindex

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
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Index is an index file, such as a Release file or a pacman database, with the files that its
// signer reads.
type Index struct {
	// Root is the directory that is served at the repository's base URL. The evidence for
	// users' machines is written below it. [Read] derives it from the usual layout of
	// a repository.
	Root string

	Path    string
	Format  *indexformat.Format
	Parsed  *indexfile.Index
	files   []publisher.File                  // the index file, followed by its package lists
	listing *coverage.Listing                 // cached by readListing
	digests func() ([]attest.Digest, error)   // returns the digests of the packages; cached
	Entries func() ([]repoindex.Entry, error) // returns the entries of the packages; cached
	PathOf  func(file string) string          // returns the local path of a listed package

	// Stored has the digest and size of the file at path. It differs from files[0] if the
	// index was renewed, that is, rewritten with the same packages so that it can be signed
	// again. files[0] is then the replacement, and renewedBecause is the reason.
	Stored         bus.RepositoryFile
	renewedBecause string
}

// Read reads an index file of any known format, and finds the lists that it names.
func Read(path string) (*Index, error) {
	data, err := userfile.ReadFile(path, attest.MaxIndex)
	if err != nil {
		return nil, err
	}
	stored := publisher.RepositoryFile(data)
	x := &Index{Path: path, Stored: stored, files: []publisher.File{{RepositoryFile: stored, Path: path}}}
	x.Format, err = indexformat.Detect(data)
	if err == nil {
		x.Parsed, err = indexfile.Parse(x.Format, data)
	}
	if err != nil {
		return nil, failure.Advise(failure.Usagef("%s: %w", path, err), "name the Release file that is to be signed, a pacman database, or the repomd.xml of reprosign publish")
	}
	x.digests = sync.OnceValues(x.readDigests)
	x.Entries = sync.OnceValues(x.ReadEntries)
	x.PathOf = func(file string) string { return filepath.Join(x.Root, filepath.FromSlash(file)) }
	if x.Root, err = x.defaultRoot(); err != nil {
		return nil, err
	}
	return x, x.findLists()
}

// findLists adds to x.files the package lists that the index names and that exist on disk,
// compressed or not. It adds lists with equal content once.
func (x *Index) findLists() error {
	pathByContent := map[bus.RepositoryFile]string{}
	for _, f := range x.Parsed.Lists {
		content := bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size}
		path, err := x.findList(f, pathByContent[content])
		if err != nil {
			return err
		}
		if path == "" || pathByContent[content] != "" { // lists of several architectures are often equal
			continue
		}
		pathByContent[content] = path
		x.files = append(x.files, publisher.File{RepositoryFile: content, Path: path})
	}
	if n := len(x.files); n > bus.MaxRepositoryFiles {
		return fmt.Errorf("%s names %d lists of packages, at most %d allowed", x.Path, n, bus.MaxRepositoryFiles)
	}
	return nil
}

// findList returns the path of the list f, or "" if the list is empty or does not exist. It
// first tries the name with the suffix .new, which reprepro gives to new lists until their
// index is signed. It returns an error if a file exists under either name, but none matches
// f.
//
// checkedPath is empty, or the path of a file that is known to match f. A link to that file
// is not hashed again.
func (x *Index) findList(f repoindex.File, checkedPath string) (string, error) {
	if f.Size == 0 {
		return "", nil
	}
	mismatch := ""
	for _, ending := range []string{".new", ""} {
		path := filepath.Join(filepath.Dir(x.Path), filepath.FromSlash(f.Name)) + ending
		if osfile.Same(checkedPath, path) {
			return path, nil
		}
		same, err := FileMatches(path, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size})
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
		return "", failure.Advise(fmt.Errorf("%s does not match its checksum in %s", mismatch, x.Path), "write the Release file again, after the lists")
	}
	return "", nil
}

// FileMatches reports whether path is a regular file with the size and digest of want. A
// missing file is an error.
func FileMatches(path string, want bus.RepositoryFile) (bool, error) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() != want.Size {
		return false, err
	}
	digest, _, err := osfile.Digest(path)
	return digest == want.SHA256, err
}

// Packages calls each for every entry of the index. It skips lists that are missing, and
// may skip a list that equals an earlier list of the same component. A package that occurs
// in several lists can be passed more than once.
func (x *Index) Packages(each func(repoindex.Entry) error) error {
	if err := x.Parsed.ReadDistinct(x.open, func(string) bool { return true }, each); err != nil {
		return fmt.Errorf("%s: %w", x.Path, err)
	}
	return nil
}

// readDigests returns the sorted digests of the packages.
func (x *Index) readDigests() ([]attest.Digest, error) {
	if !x.Format.SignerReadsPackages {
		return x.Parsed.Digests(x.open)
	}
	// An rpm index has no quicker reader, and the request needs the entries anyway.
	entries, err := x.Entries()
	digests := make([]attest.Digest, len(entries))
	for i, e := range entries {
		digests[i] = e.SHA256
	}
	attest.SortDigests(digests)
	return digests, err
}

// ReadListing parses the packages with the code that the signer uses, and caches the
// result. It cannot be canceled, so an error always concerns the index itself.
func (x *Index) ReadListing() (listing *coverage.Listing, err error) {
	if x.listing == nil {
		x.listing, err = new(coverage.Listing).ReadNext(context.Background(), &policy.Index{Format: x.Format.Name}, x.Parsed.Content, x.open)
	}
	return x.listing, err
}

// open opens the list f, or returns [repoindex.ErrMissing]. Like the signer, it finds the
// list by its digest and not by its name.
func (x *Index) open(f repoindex.File) (io.ReadCloser, error) {
	if f.Size == 0 {
		return io.NopCloser(strings.NewReader("")), nil
	}
	at := slices.IndexFunc(x.files, func(found publisher.File) bool { return found.SHA256 == f.SHA256 })
	if at < 0 {
		return nil, repoindex.ErrMissing
	}
	return os.Open(x.files[at].Path)
}

// request returns the unsigned request with which publisher gets x signed as the index
// name.
func (x *Index) request(publisher string, name Name) attest.IndexRequest {
	return attest.IndexRequest{Publisher: publisher, Suite: name.Suite, Index: name.Index, File: attest.IndexFile{
		SHA256: x.files[0].SHA256, SHA512: sha512.Sum512(x.Parsed.Content), Size: x.files[0].Size,
	}}
}
