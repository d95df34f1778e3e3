package localbuild

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/disk"
)

// outsidePrefix begins the names of work directories outside the cache.
const outsidePrefix = "reprosign-build-"

// newOutsideWorkDir creates a work directory in parent, outside the cache, and returns its
// path. A symlink in the scratch directory points to the new directory, so that the next
// run can remove it if this run is killed.
func (m *machine) newOutsideWorkDir(parent string) (string, error) {
	dir, err := os.MkdirTemp(parent, outsidePrefix)
	if err != nil {
		return "", err
	}
	if err := os.Symlink(dir, filepath.Join(m.scratch, filepath.Base(dir))); err != nil {
		return "", errors.Join(err, os.Remove(dir))
	}
	return dir, os.Chmod(dir, 0o711) // others may pass, and not list
}

// removeScratch removes the scratch directory, and the work directories that its symlinks
// point to.
func (m *machine) removeScratch() error {
	entries, err := os.ReadDir(m.scratch)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	errs := []error{err}
	for _, e := range entries {
		dir, err := os.Readlink(filepath.Join(m.scratch, e.Name()))
		if err == nil && strings.HasPrefix(filepath.Base(dir), outsidePrefix) && isOwnDirectory(dir) {
			errs = append(errs, disk.RemoveWorkDir(dir))
		}
	}
	return errors.Join(append(errs, os.RemoveAll(m.scratch))...)
}

// isOwnDirectory reports whether dir is a directory owned by the current user. In a shared
// directory such as /tmp, another user may have reused the name.
func isOwnDirectory(dir string) bool {
	var stat unix.Stat_t
	return unix.Lstat(dir, &stat) == nil && stat.Mode&unix.S_IFMT == unix.S_IFDIR && int(stat.Uid) == os.Geteuid()
}
