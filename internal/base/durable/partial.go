package durable

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// A file that is still being written has a temporary name with this prefix and suffix. No
// artifact's name begins with a dot.
const (
	partialPrefix = ".reprosign-"
	partialSuffix = ".partial"
)

// IsPartial reports whether a name in a directory belongs to a file that is still being written, or
// that a crash has left unfinished.
func IsPartial(name string) bool {
	return strings.HasPrefix(name, partialPrefix) && strings.HasSuffix(name, partialSuffix)
}

// partialName returns the temporary name for name. It uses a hash of fixed length, because
// name may already be as long as the file system allows.
func partialName(name string) string {
	return fmt.Sprintf("%s%.12x%s", partialPrefix, sha256.Sum256([]byte(name)), partialSuffix)
}

// createPartial creates and locks a temporary file for name, and returns it with its
// temporary name. It first tries the name from [partialName], so that repeated crashes do
// not fill the directory. If that name is taken, it uses a random one.
func createPartial(dir *os.Root, name string, mode fs.FileMode) (*Locked, string, error) {
	const tries = 5
	partial := partialName(name)
	_ = removeAbandoned(dir, partial) // if the file stays, the first try fails and the next uses a random name
	for range tries {
		f, err := dir.OpenFile(partial, os.O_RDWR|os.O_CREATE|os.O_EXCL, mode)
		if err == nil {
			// The lock tells other processes that the file is not abandoned. Only ErrInUse matters here: on a
			// file system without locks, removeAbandoned cannot lock the file either, and so leaves it alone.
			lockErr := lockExclusively(dir, partial, f)
			if !errors.Is(lockErr, ErrInUse) {
				return &Locked{f}, partial, nil
			}
			err = f.Close() // another process considers it abandoned, and removes it
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, "", err
		}
		partial = partialName(rand.Text())
	}
	return nil, "", ErrInUse
}

// removeAbandoned removes the temporary file partial, if it is a regular file. It fails
// with [ErrInUse] if the file's writer still holds its lock.
func removeAbandoned(dir *os.Root, partial string) error {
	info, err := dir.Lstat(partial)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return nil
	}
	f, err := openLocked(dir, partial, os.O_RDWR|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	return errors.Join(dir.Remove(partial), f.Close())
}

// RemovePartial removes the unfinished files that killed processes have left in a directory.
func RemovePartial(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !IsPartial(e.Name()) {
			continue
		}
		err := removeAbandoned(root, e.Name())
		if err != nil && !errors.Is(err, ErrInUse) && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("removing an unfinished file from %s: %w", dir, err)
		}
	}
	return err
}
