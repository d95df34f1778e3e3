package durable

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
)

// ErrInUse reports that another process has locked the file.
var ErrInUse = errors.New("in use by another process")

// Directory is the mode to pass to [Lock] or [TryLock] to lock an existing directory.
// Unlike a lock file, this cannot leave a root-owned file behind.
const Directory = fs.ModeDir

// Locked is an open file that this process has locked. The kernel releases the lock if the process dies.
type Locked struct{ *os.File }

// Close releases the lock and closes the file. It unlocks explicitly, because a child
// process shares the descriptor between fork and exec, and would keep the lock during that
// time.
func (f *Locked) Close() error {
	return errors.Join(syscall.Flock(int(f.Fd()), syscall.LOCK_UN), f.File.Close())
}

// TryLock locks the file at path, or fails with [ErrInUse]. A missing file is created with mode.
// The holder may remove the file before it closes it.
func TryLock(path string, mode fs.FileMode) (*Locked, error) {
	if mode == Directory {
		return openLocked(host{}, path, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	}
	return openLocked(host{}, path, os.O_RDWR|os.O_CREATE|os.O_APPEND|syscall.O_NOFOLLOW, mode)
}

// Lock is [TryLock], but waits for the holder. Before it begins to wait, it calls onWait, unless onWait
// is nil. If ctx ends first, the error wraps both [ErrInUse] and the error of ctx.
func Lock(ctx context.Context, path string, mode fs.FileMode, onWait func()) (*Locked, error) {
	pauses := retry.Pauses{First: 5 * time.Millisecond, Longest: 100 * time.Millisecond}
	for first := true; ; first = false {
		f, err := TryLock(path, mode)
		if !errors.Is(err, ErrInUse) {
			return f, err
		}
		if first && onWait != nil {
			onWait()
		}
		if err := pauses.Wait(ctx); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrInUse, err)
		}
	}
}

// OpenAppend opens and locks a file for appending, like [TryLock], and syncs its directory
// so that a crash cannot remove the file. Data that the caller writes survives a crash only
// after a Sync.
func OpenAppend(path string, mode fs.FileMode) (*Locked, error) {
	f, err := TryLock(path, mode)
	if err != nil {
		return nil, err
	}
	if err := SyncDirectory(filepath.Dir(path)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// CheckUnlocked fails with [ErrInUse] if a process has locked the file. It creates nothing. To find
// out, it holds the lock for a moment.
func CheckUnlocked(path string) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	return errors.Join(flock(f, syscall.LOCK_SH), (&Locked{f}).Close())
}

func openLocked(t tree, name string, flag int, mode fs.FileMode) (*Locked, error) {
	f, err := t.OpenFile(name, flag, mode)
	if err != nil {
		return nil, err
	}
	if err := lockExclusively(t, name, f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Locked{f}, nil
}

// lockExclusively locks f, which the caller has opened under name. It fails with [ErrInUse] if another
// process has the lock, or if name now leads to another file.
func lockExclusively(t tree, name string, f *os.File) error {
	if err := flock(f, syscall.LOCK_EX); err != nil {
		return err
	}
	held, err := f.Stat()
	if err != nil {
		return err
	}
	// The last holder may have removed or renamed the file after this process opened it. Another process
	// could then lock a new file of the same name, and both would believe that they have the lock.
	named, _ := t.Stat(name)
	if !os.SameFile(held, named) {
		return ErrInUse
	}
	return nil
}

// flock locks f without waiting, and returns [ErrInUse] if a conflicting lock exists.
func flock(f *os.File, how int) error {
	err := syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrInUse
	}
	return err
}
