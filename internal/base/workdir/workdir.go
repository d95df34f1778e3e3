// Package workdir measures and removes the directories that builds write to.
package workdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// DiskUse sums the blocks under the directories. A file with several names counts each time: it errs on the safe side.
func DiskUse(dirs ...string) (total int64, err error) {
	for _, dir := range dirs {
		walkErr := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
			if d == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
				// At level userns a build can hide files from the rebuilder in a directory that it made unreadable. Then only
				// the file system's own size bounds them.
				return nil
			}
			if err != nil {
				return err
			}
			info, err := d.Info()
			if err != nil {
				return nil //nolint:nilerr // it vanished
			}
			if stat, ok := info.Sys().(*syscall.Stat_t); ok {
				total += stat.Blocks * 512
			}
			return nil
		})
		err = errors.Join(err, walkErr)
	}
	return total, err
}

// Remove is [os.RemoveAll] also for directories that a build made unreadable, as Go does with its module cache. Nothing of the
// build may run any more, so that no name changes its meaning between the walk and the change of mode.
func Remove(dir string) error {
	if os.RemoveAll(dir) == nil {
		return nil
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(p string, d fs.DirEntry, err error) error {
		if err != nil && (d == nil || !d.IsDir()) {
			return err
		}
		// WalkDir calls once before it reads a directory, and once more if that fails.
		if d.IsDir() && err == nil {
			return root.Chmod(p, 0o700)
		}
		return nil
	})
	return errors.Join(err, os.RemoveAll(dir))
}
