package publisher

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
)

// The kinds of pacman databases, as their file names have them.
const (
	packagesKind = ".db"
	filesKind    = ".files"
)

// splitName splits the path of a database, such as dir/core.db.tar.gz, around its kind. If the
// path does not have the kind, all of the file's name is the name.
func splitName(path, kind string) (dir, name, ending string) {
	dir, base := filepath.Split(path)
	if i := strings.LastIndex(base, kind); i >= 0 {
		return dir, base[:i], base[i+len(kind):]
	}
	return dir, base, ""
}

// readDatabase is [Index.readListing] for a database that the user has named.
func (x *Index) readDatabase() (*coverage.Listing, error) {
	listing, err := x.readListing()
	if err != nil {
		return nil, refusedf("%s cannot be signed: %w", x.path, err)
	}
	return listing, nil
}

// filesDatabase is NAME.files beside NAME.db.
type filesDatabase struct {
	path       string
	index      *Index // nil if it cannot be read
	unreadable error
}

// readFilesDatabase returns the files database that belongs to a database, nil if there is none.
func (x *Index) readFilesDatabase() (*filesDatabase, error) {
	if !x.format.FilesDatabase {
		return nil, nil
	}
	listing, err := x.readDatabase()
	if err != nil {
		return nil, err
	}
	if listing.HasFileLists() {
		return nil, failure.Advise(failure.Usagef("%s is a files database", x.path), "name the database NAME.db; NAME.files beside it is signed with it")
	}
	dir, name, ending := splitName(x.path, packagesKind)
	f := &filesDatabase{path: dir + name + filesKind + ending}
	if _, err := os.Stat(f.path); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	index, err := ReadIndex(f.path)
	if err == nil && index.format != x.format {
		err = fmt.Errorf("%s is not a database", f.path)
	}
	if err == nil {
		_, err = index.readDatabase()
	}
	f.unreadable = err
	if err != nil {
		return f, nil //nolint:nilerr // the signer could not read it either, which must not hold back the database
	}
	if !listing.SamePackages(index.listing) {
		return nil, failure.Advise(refusedf("%s and %s list different packages; nothing was signed", f.path, x.path),
			"write both again with repo-add, or delete %s", f.path)
	}
	f.index = index
	return f, nil
}

// aliasPaths returns all paths under which an index is stored in its directory. pacman asks for
// NAME.db.sig, and repo-add writes NAME.db.tar.gz, with NAME.db as a link to it or a copy.
func (x *Index) aliasPaths(kind string) []string {
	if !x.format.FilesDatabase {
		return []string{x.path}
	}
	dir, name, _ := splitName(x.path, kind)
	var candidates []string
	if kind != packagesKind || !inCopyOfOldHook(x.path) {
		candidates = append(candidates, dir+name+kind)
	}
	if target, err := os.Readlink(x.path); err == nil && target == filepath.Base(target) {
		candidates = append(candidates, dir+target)
	}
	paths := []string{x.path}
	for _, other := range candidates {
		if same, err := fileMatches(other, x.stored); err == nil && same && !slices.Contains(paths, other) {
			paths = append(paths, other)
		}
	}
	return paths
}

// inCopyOfOldHook reports whether a database is stored in the directory that the script repo-sign of
// earlier versions makes with mktemp. Installed copies of the script must keep working: they
// make the link NAME.db.sig themselves, and fail if it is there.
func inCopyOfOldHook(path string) bool {
	dir, name, _ := splitName(path, packagesKind)
	dir = filepath.Clean(dir)
	info, err := os.Stat(dir)
	return err == nil && info.Mode().Perm() == 0o700 && len(filepath.Base(dir)) == len("XXXXXXXX") && filepath.Base(filepath.Dir(dir)) == "."+name
}
