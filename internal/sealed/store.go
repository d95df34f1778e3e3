package sealed

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/durable"
	"github.com/reprosign/reprosign/internal/failure"
)

// Read reads a sealed file, which may be a pipe or "-".
func Read(path string) (*File, error) {
	data, err := config.ReadFile(path, MaxFile)
	if err != nil {
		return nil, err
	}
	f, err := Parse(data)
	if err != nil {
		return nil, failure.Usagef("reading %s: %w", path, err)
	}
	return f, nil
}

// Save writes the sealed file with mode 0600, whole or not at all, and returns when it is on the
// disk. It replaces only the version that was opened or last saved, so two commands cannot undo each
// other's changes. A replaced file keeps its owner.
func (o *Opened) Save(path string) error {
	if err := o.save(path); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	o.stored = o.File
	return nil
}

func (o *Opened) save(path string) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target // or the old generation would stay there
	}
	// The lock is on the directory, because the file is replaced.
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	// Some file systems have no locks. The comparison then still finds all but simultaneous changes.
	if errors.Is(syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		return failure.Advise(errors.New("another command is writing in its directory"), "retry")
	}
	defer syscall.Flock(int(dir.Fd()), syscall.LOCK_UN) //nolint:errcheck // closing unlocks too, unless a child has just inherited it
	old, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return put(path, o.File.Bytes(), nil)
	case err != nil:
		return err
	case o.stored == nil || !old.Mode().IsRegular():
		return failure.Advise(errors.New("it exists already and is not replaced"), "choose another name")
	}
	current, err := config.ReadFile(path, MaxFile)
	if err != nil {
		return err
	}
	if !bytes.Equal(current, o.stored.Bytes()) {
		return failure.Advise(errors.New("another command changed it after it was opened"), "run this command again")
	}
	owner, _ := old.Sys().(*syscall.Stat_t)
	return put(path, o.File.Bytes(), owner)
}

// put is [durable.Replace] for a directory that is not ours, where a file with the ending
// [durable.Unfinished] may be the user's. Root gives the file to the owner, if that is not nil.
func put(path string, data []byte, owner *syscall.Stat_t) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".sealed-*"+durable.Unfinished)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil && owner != nil && os.Geteuid() == 0 && owner.Uid != 0 {
		err = f.Chown(int(owner.Uid), int(owner.Gid))
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return durable.SyncDirectory(filepath.Dir(path))
}
