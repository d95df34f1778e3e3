package durable

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// A file has such a name until it is complete and checked. No artifact's name begins with a dot.
const (
	partialPrefix = ".reprosign-"
	partialSuffix = ".partial"
)

// Put gives a new file its path when fill has succeeded and the content is on the disk. fill may read
// back what it wrote. Several processes may share the directory. Call [SyncDirectory] after the last file.
func Put(path string, mode fs.FileMode, fill func(*os.File) error) error {
	f, err := OpenAppend(filepath.Join(filepath.Dir(path), partialPrefix+rand.Text()+partialSuffix), mode)
	if err != nil {
		return err
	}
	if err = fill(f.File); err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // else RemovePartial does
	}
	return errors.Join(err, f.Close())
}

// RemovePartial removes the unfinished files of [Put] that no running command has locked.
func RemovePartial(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), partialPrefix) || !strings.HasSuffix(e.Name(), partialSuffix) {
			continue
		}
		f, err := OpenAppend(filepath.Join(dir, e.Name()), 0o600)
		if err == nil {
			err = errors.Join(os.Remove(f.Name()), f.Close())
		}
		if err != nil && !errors.Is(err, ErrInUse) && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("removing an unfinished file: %w", err)
		}
	}
	return nil
}
