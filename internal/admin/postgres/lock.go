package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/retry"
)

const (
	// lockName is the lock file of a cluster directory. It is held by the
	// owner and, inherited, by PostgreSQL and all its processes: whoever gets
	// it knows that none of them is left.
	lockName = "lock"

	// lockTimeout is how long a start waits for the processes of a previous
	// owner that was killed; they take about a second to notice.
	lockTimeout = 10 * time.Second

	// pollInterval spaces the looks at a state that nobody announces.
	pollInterval = 20 * time.Millisecond
)

// errLocked reports that a live process holds the lock.
var errLocked = errors.New("in use by another process")

// lockDir takes the lock of a cluster directory, or fails with errLocked.
//
// A new lock file appears under its name only when it is already locked, so
// that sweepStale never takes a directory in the making for an abandoned one.
func lockDir(dir string) (*os.File, error) {
	name := filepath.Join(dir, lockName)
	file, err := os.OpenFile(name, os.O_RDWR|syscall.O_NOFOLLOW, 0)
	if err == nil {
		return file, lockFile(file)
	}
	if !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	file, err = os.CreateTemp(dir, lockName+".new-")
	if err != nil {
		return nil, err
	}
	if err := lockFile(file); err != nil {
		return nil, err
	}
	// Link, not rename: of two that create the lock together one must lose.
	err = os.Link(file.Name(), name)
	if removeErr := os.Remove(file.Name()); err == nil {
		err = removeErr
	}
	if errors.Is(err, os.ErrExist) {
		err = errLocked
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// lockFile locks an open file, or closes it and fails.
func lockFile(file *os.File) error {
	err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = errLocked
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}
	return nil
}

// lockUpgrade locks the cluster directory itself. The owner holds this lock while pg_upgrade runs.
// No child inherits it, so unlike the lock file it is free as soon as the owner is dead.
func lockUpgrade(dir string, how int) (*os.File, error) {
	file, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), how); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// awaitLock takes the lock, waiting for a dying predecessor. It stops the servers that a
// predecessor has left in the middle of an upgrade.
func awaitLock(ctx context.Context, dir string) (*os.File, error) {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	for {
		file, err := lockDir(dir)
		if !errors.Is(err, errLocked) {
			return file, err
		}
		if err := stopAbandonedUpgrade(dir); err != nil {
			return nil, err
		}
		if retry.Sleep(ctx, pollInterval) != nil {
			return nil, fmt.Errorf("locking %s: %w; stop that process or choose another directory", dir, err)
		}
	}
}

// clearStalePid removes a postmaster.pid whose process is gone.
//
// PostgreSQL does so itself unless the number has been given to another
// process meanwhile, as happens whenever a container starts again; then it
// refuses to start. The caller holds the directory's lock, so only a server
// that somebody started by hand on the same data can still be alive: that one
// works in the data directory.
func clearStalePid(data string, as account) error {
	const name = "postmaster.pid"
	text, err := osfile.ReadSmall(filepath.Join(data, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading the server's lock file: %w", err)
	}
	pid, _, _ := strings.Cut(string(text), "\n")
	if _, err := strconv.Atoi(pid); err == nil {
		cwd, err := os.Readlink(filepath.Join("/proc", pid, "cwd"))
		if err == nil && cwd == data {
			return fmt.Errorf("process %s is a PostgreSQL server on %s that reprosign did not start; stop it first", pid, data)
		}
	}
	if err := as.remove(data, name); err != nil {
		return fmt.Errorf("removing the stale server lock file: %w", err)
	}
	return nil
}
