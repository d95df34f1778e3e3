package signindex

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
)

// The two kinds of pacman databases, as they appear in file names.
const (
	PackagesKind = ".db"
	FilesKind    = ".files"
)

// SplitName splits the path of a pacman database around kind. For dir/core.db.tar.gz and
// ".db", it returns "dir/", "core" and ".tar.gz". If the base name does not contain kind,
// name is the whole base name.
func SplitName(path, kind string) (dir, name, ending string) {
	dir, base := filepath.Split(path)
	if i := strings.LastIndex(base, kind); i >= 0 {
		return dir, base[:i], base[i+len(kind):]
	}
	return dir, base, ""
}

// readDatabase is like [Index.ReadListing], but turns an error into a refusal that names
// the file.
func (x *Index) readDatabase() (*coverage.Listing, error) {
	listing, err := x.ReadListing()
	if err != nil {
		return nil, publisher.Refusedf("%s cannot be signed: %w", x.Path, err)
	}
	return listing, nil
}

// filesDatabase is pacman's NAME.files, which is stored beside NAME.db and also lists the
// files of each package.
type filesDatabase struct {
	path       string
	index      *Index // nil if it cannot be read
	unreadable error
}

// readFilesDatabase returns the files database that belongs to x, or nil if there is none.
// An unreadable files database is not an error, and is recorded in the result. It fails if
// x is unreadable or is itself a files database, or if the two databases list different
// packages.
func (x *Index) readFilesDatabase() (*filesDatabase, error) {
	if !x.Format.FilesDatabase {
		return nil, nil
	}
	listing, err := x.readDatabase()
	if err != nil {
		return nil, err
	}
	if listing.HasFileLists() {
		return nil, failure.Advise(failure.Usagef("%s is a files database", x.Path), "name the database NAME.db; NAME.files beside it is signed with it")
	}
	dir, name, ending := SplitName(x.Path, PackagesKind)
	f := &filesDatabase{path: dir + name + FilesKind + ending}
	if _, err := os.Stat(f.path); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	filesIndex, err := Read(f.path)
	if err == nil && filesIndex.Format != x.Format {
		err = fmt.Errorf("%s is not a database", f.path)
	}
	if err == nil {
		_, err = filesIndex.readDatabase()
	}
	f.unreadable = err
	if err != nil {
		return f, nil //nolint:nilerr // the signer could not read it either, which must not hold back the database
	}
	if !listing.SamePackages(filesIndex.listing) {
		return nil, failure.Advise(publisher.Refusedf("%s and %s list different packages; nothing was signed", f.path, x.Path),
			"write both again with repo-add, or delete %s", f.path)
	}
	f.index = filesIndex
	return f, nil
}

// aliasPaths returns x.path, followed by NAME.db (or NAME.files) and the target of x.path,
// if they are in the same directory and hold the same database. Each path needs a
// signature, because repo-add writes NAME.db.tar.gz with NAME.db as a symlink or a copy,
// and pacman requests NAME.db.sig. kind is packagesKind or filesKind.
func (x *Index) aliasPaths(kind string) []string {
	if !x.Format.FilesDatabase {
		return []string{x.Path}
	}
	dir, name, _ := SplitName(x.Path, kind)
	candidates := []string{dir + name + kind}
	if target, err := os.Readlink(x.Path); err == nil && target == filepath.Base(target) {
		candidates = append(candidates, dir+target)
	}
	paths := []string{x.Path}
	for _, other := range candidates {
		if same, err := FileMatches(other, x.Stored); err == nil && same && !slices.Contains(paths, other) {
			paths = append(paths, other)
		}
	}
	return paths
}
