package durable

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// ErrInUse says that another process holds the file.
var ErrInUse = errors.New("in use by another process")

// Locked is a file that one process has open alone.
type Locked struct{ *os.File }

// Close releases the lock and closes the file. Closing alone would not be enough: a program
// that is being started shares the descriptor for a moment, and would keep the lock.
func (f *Locked) Close() error {
	return errors.Join(syscall.Flock(int(f.Fd()), syscall.LOCK_UN), f.File.Close())
}

// OpenAppend opens the file at path, or makes it, for one process alone: whoever
// else asks before it is closed gets [ErrInUse]. Writes go to the end. That the
// file is there survives a crash from now on; what is written does after a Sync.
func OpenAppend(path string, mode os.FileMode) (*Locked, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND|syscall.O_NOFOLLOW, mode)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		if errors.Is(err, syscall.EWOULDBLOCK) {
			err = ErrInUse
		}
		return nil, errors.Join(err, f.Close())
	}
	locked := &Locked{f}
	if err := SyncDirectory(filepath.Dir(path)); err != nil {
		return nil, errors.Join(err, locked.Close())
	}
	return locked, nil
}

// SyncDirectory returns when the disk has which files are in a directory, and which
// are not any more.
func SyncDirectory(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
