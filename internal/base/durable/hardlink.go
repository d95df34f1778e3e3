package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// HardLink makes path another name of a file, and replaces what has this name in one step. A crash can
// undo this until [SyncDirectory] has returned. The caller must prevent concurrent calls for one path.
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
	_ = os.Remove(partial) // Rename keeps both names if they were of the same file
	return err
}
