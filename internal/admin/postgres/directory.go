package postgres

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/durable"
)

const (
	// memoryRoot and diskRoot hold throw-away clusters. Neither is $TMPDIR, which
	// tests and build tools set to long paths: see maxSocketPath. A database is
	// hundreds of files, and in memory to make one takes a tenth of the time.
	memoryRoot = "/dev/shm"
	diskRoot   = "/tmp"

	// memoryNeeded is the room in bytes that memoryRoot must have: a cluster takes
	// a few hundred megabytes, and there are several at a time. Containers often
	// have 64 MB there.
	memoryNeeded = 2 << 30

	// temporaryPrefix marks throw-away cluster directories.
	temporaryPrefix = "reprosign-postgres-"

	// socketName is the socket's name for port 5432, by PostgreSQL's rule.
	socketName = ".s.PGSQL.5432"

	// maxSocketPath is the longest socket path that Linux takes, in bytes.
	maxSocketPath = 107
)

// MaxPostgresDir is the largest length of [Options].Dir as an absolute path, in bytes.
const MaxPostgresDir = maxSocketPath - len("/"+socketName)

// openDir prepares the cluster directory: it exists, is locked, and belongs to
// the account alone.
func openDir(ctx context.Context, dir string, as account) (*os.File, error) {
	if err := checkLength(dir); err != nil {
		return nil, err
	}
	// Parents are made passable, since the account may not be ours.
	if err := durable.InstallDirectory(filepath.Dir(dir), 0o755); err != nil {
		return nil, fmt.Errorf("creating the parent directories of the cluster: %w", err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, fmt.Errorf("creating the cluster directory: %w", err)
	}
	if err := as.canReach(dir); err != nil {
		return nil, err
	}
	if err := refuseForeign(dir); err != nil {
		return nil, err
	}
	lock, err := awaitLock(ctx, dir)
	if err != nil {
		return nil, err
	}
	if err := as.take(dir); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

func checkLength(dir string) error {
	if len(dir) > MaxPostgresDir {
		return fmt.Errorf("directory %s: its path has %d bytes, but at most %d are possible for a Unix socket in it: choose a shorter path", dir, len(dir), MaxPostgresDir)
	}
	return nil
}

// refuseForeign protects a directory that is not ours, such as somebody's
// home named by mistake, from changing owner and mode.
func refuseForeign(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("checking the cluster directory: %w", err)
	}
	ours := func(entry os.DirEntry) bool { return strings.HasPrefix(entry.Name(), lockName) }
	if len(entries) > 0 && !slices.ContainsFunc(entries, ours) {
		return fmt.Errorf("directory %s contains other files: choose an empty or a new one", dir)
	}
	return nil
}

// newTemporaryDir returns the name of a fresh directory for a throw-away
// cluster, after removing those whose owners were killed.
func newTemporaryDir(as account) (string, error) {
	if err := sweepStale(as); err != nil {
		return "", err
	}
	return os.MkdirTemp(temporaryRoot(), temporaryPrefix)
}

// temporaryRoot returns memoryRoot if it has the room.
func temporaryRoot() string {
	var memory syscall.Statfs_t
	if err := syscall.Statfs(memoryRoot, &memory); err != nil || memory.Bavail*uint64(memory.Bsize) < memoryNeeded {
		return diskRoot
	}
	return memoryRoot
}

// sweepStale removes the throw-away clusters of dead processes, which are this account's clusters
// whose lock is free. It skips the directories of other accounts. It also skips whatever vanishes
// meanwhile, since another process may sweep too.
func sweepStale(as account) error {
	var dirs []string
	for _, root := range []string{memoryRoot, diskRoot} {
		found, err := filepath.Glob(filepath.Join(root, temporaryPrefix+"*"))
		if err != nil {
			return err
		}
		dirs = append(dirs, found...)
	}
	for _, dir := range dirs {
		info, err := os.Lstat(dir)
		if err != nil || !info.IsDir() {
			continue
		}
		if uid, _ := idsOf(info); uid != as.uid {
			continue
		}
		// A directory without a lock file is being made, or not ours.
		if _, err := os.Lstat(filepath.Join(dir, lockName)); err != nil {
			continue
		}
		lock, err := lockDir(dir)
		if err != nil {
			continue
		}
		if err := errors.Join(os.RemoveAll(dir), lock.Close()); err != nil {
			return fmt.Errorf("removing the abandoned cluster %s: %w", dir, err)
		}
	}
	return nil
}

// CheckPostgres returns why [StartPostgres] could not make a cluster in a directory, as far as
// that can be known before: PostgreSQL is not installed, the path is too long, or the user that
// runs PostgreSQL cannot reach it. It changes nothing.
func CheckPostgres(ctx context.Context, dir string) error {
	if err := CheckPrograms(ctx); err != nil {
		return err
	}
	if err := checkLength(dir); err != nil {
		return err
	}
	as, err := currentAccount()
	if err != nil {
		return err
	}
	for { // the directories that are missing will be made passable
		parent := filepath.Dir(dir)
		if _, err := os.Stat(parent); err == nil {
			return as.canReach(dir)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("checking the parent directories of the cluster: %w", err)
		}
		dir = parent
	}
}
