package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// HardLink creates path as a hard link to file, and atomically replaces any existing file
// at path. A crash can undo this until [SyncDirectory] has returned. The caller must
// prevent concurrent calls for one path.
func HardLink(path, file string) error {
	if err := os.Link(file, path); !errors.Is(err, fs.ErrExist) {
		return err
	}
	dir, name := filepath.Split(path)
	partial := dir + partialName(name)
	_ = os.Remove(partial) // a crash may have left this name; if it cannot be removed, Link fails
	if err := os.Link(file, partial); err != nil {
		return err
	}
	err := os.Rename(partial, path)
	_ = os.Remove(partial) // Rename keeps both names if they link to the same file
	return err
}
