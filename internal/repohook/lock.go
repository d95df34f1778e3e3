package repohook

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/internal/publisher"
)

const lockPause = 50 * time.Millisecond

// lock waits until no other hook holds the file. The kernel frees the lock of a hook that is
// killed. unlock deletes the file, so that a refusal leaves nothing behind.
func (h *Hook) lock(ctx context.Context, path string) (unlock func() error, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, h.Timeout, publisher.Pendingf("%w and holds %s", ErrBusy, path))
	defer cancel()
	for told := false; ; told = true {
		f, err := tryLock(path)
		if err != nil {
			return nil, fmt.Errorf("locking the repository: %w", err)
		}
		if f != nil {
			return func() error { return errors.Join(os.Remove(path), f.Close()) }, nil
		}
		if !told {
			h.Warn("waiting for another hook, which holds %s", path)
		}
		if err := pause(ctx, lockPause); err != nil {
			return nil, err
		}
	}
}

// tryLock returns no file if another process has the lock.
func tryLock(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		if errors.Is(err, syscall.EWOULDBLOCK) {
			err = nil
		}
		return nil, errors.Join(err, f.Close())
	}
	// The hook before may have deleted the file after it was opened here.
	held, err := f.Stat()
	if named, _ := os.Stat(path); err != nil || !os.SameFile(held, named) {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
