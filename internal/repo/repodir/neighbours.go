package repodir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
)

// ListedByAll returns the package files that the indexes of r's format in the repository's
// directory list. It reads the published indexes, whichever tool wrote them, and the
// pending ones, which wait for their signature. Several indexes can share package files, so
// only a file that none of them lists may be deleted.
func (r *Repository) ListedByAll() (map[string]bool, error) {
	// The pending indexes come first, because another process may publish one of them meanwhile.
	indexes := r.pendingIndexes()
	published, err := r.writer.neighbours(r.dir)
	if err != nil {
		return nil, err
	}
	indexes = append(indexes, published...)
	listed := map[string]bool{}
	for _, index := range indexes {
		if err := r.collectListed(index, listed); err != nil {
			return nil, fmt.Errorf("%s: %w", index, err)
		}
	}
	return listed, nil
}

// pendingIndexes returns the paths of the indexes of r's format in the directory that wait
// for their signature.
func (r *Repository) pendingIndexes() []string {
	var indexes []string
	for _, found := range Find(r.dir, r.format.Name) {
		other, _ := locate(r.dir, r.format.Name, found.Name) // The format is known.
		// A positive number means that an index was written and is pending.
		if c, err := other.readChange(); err == nil && c.Number > 0 {
			indexes = append(indexes, filepath.Join(other.indexDir(c.Number), other.writer.indexName()))
		}
	}
	return indexes
}

// collectListed adds the files of the index at a path to listed.
func (r *Repository) collectListed(index string, listed map[string]bool) error {
	return r.eachListed(index, func(e repoindex.Entry) error {
		listed[path.Clean(e.File)] = true
		return nil
	})
}

// eachListed calls visit with the entries of the index at a path, whichever tool wrote it.
func (r *Repository) eachListed(index string, visit func(repoindex.Entry) error) error {
	content, err := userfile.ReadFile(index, r.format.MaxSize)
	if err != nil {
		return err
	}
	parsed, err := indexfile.Parse(r.format, content)
	if err != nil {
		return err
	}
	openList := func(f repoindex.File) (io.ReadCloser, error) {
		if f.Size == 0 { // Some tools do not write empty lists.
			return io.NopCloser(strings.NewReader("")), nil
		}
		list, err := os.Open(filepath.Join(filepath.Dir(index), filepath.FromSlash(f.Name)))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, repoindex.ErrMissing
		}
		return list, err
	}
	mayMiss := func(string) bool { return false }
	return parsed.ReadDistinct(openList, mayMiss, visit)
}

// deleteRemoved deletes the files of the removed packages, unless an index in the directory may still need them.
func (r *Repository) deleteRemoved() error {
	if len(r.change.Removed) == 0 {
		return nil
	}
	listed, listErr := r.ListedByAll()
	for _, file := range r.change.Removed {
		switch {
		case listErr != nil:
			r.warnf("%s is not deleted, because an index that cannot be read may list it: %v; fix that index and pass --prune, or delete the file yourself", file, listErr)
		case listed[file]:
			r.warnf("%s is not deleted, because another index in %s still lists it; to delete the file, remove it from that index too", file, r.dir)
		default:
			if err := r.deletePackage(file); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *Repository) warnf(format string, args ...any) {
	r.warnings = append(r.warnings, fmt.Sprintf(format, args...))
}

// Warnings returns the non-fatal problems since the repository was opened, such as a
// removed file that was not deleted.
func (r *Repository) Warnings() []string { return r.warnings }
