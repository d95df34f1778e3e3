package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// LockRun reserves the named processes of the installation in a directory, or all if there are no
// names, until release is called or this process ends. The error wraps [durable.ErrInUse] if
// reprosign run has started one of them.
//
// A test of their ports is not enough: it misses processes that are still starting, have no port,
// or run in another network namespace.
func LockRun(dir string, names []string) (release func(), err error) {
	list, err := selectProcesses(dir, names)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(lockDir(dir), passableDir); err != nil {
		return nil, fmt.Errorf("locking the installation: %w", err)
	}
	var held []*durable.Locked
	release = func() {
		for _, lock := range held {
			_ = lock.Close() // nothing was written
		}
	}
	for _, p := range list {
		lock, err := takeLock(p.lockFile(dir))
		if err != nil {
			release()
		}
		if errors.Is(err, durable.ErrInUse) {
			return nil, failure.Advise(fmt.Errorf("the installation in %s is already running: %s: %w", dir, p.Name, err),
				"stop the other reprosign run first; nothing was changed")
		}
		if err != nil {
			return nil, fmt.Errorf("locking the installation: %w", err)
		}
		held = append(held, lock)
	}
	return release, nil
}

func lockDir(dir string) string { return Place{Dir: dir}.state("run") }

func (p Process) lockFile(dir string) string {
	return filepath.Join(lockDir(dir), url.PathEscape(p.Name)+".lock")
}

// takeLock retries briefly, because [Process.MayRun] holds the lock for a moment.
func takeLock(file string) (*durable.Locked, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 250*time.Millisecond)
	defer cancel()
	lock, err := durable.Lock(ctx, file, private, nil)
	if errors.Is(err, durable.ErrInUse) {
		return durable.TryLock(file, private) // its error says nothing of a time-out
	}
	return lock, err
}

// MayRun is false if reprosign run has not started the process of the installation in a directory,
// and no process of this machine has its settings file as --config. Whatever answers at its
// address is then something else.
func (p Process) MayRun(dir string) bool {
	if err := durable.CheckUnlocked(p.lockFile(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return true // it is locked, or this user cannot tell
	}
	settings, err := os.Stat(p.settings())
	if err != nil {
		return true
	}
	all, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	return slices.ContainsFunc(all, func(proc string) bool { return runsWith(proc, settings) })
}

// runsWith reports whether the process with a directory in /proc was given a settings file.
func runsWith(proc string, settings fs.FileInfo) bool {
	line, _ := os.ReadFile(filepath.Join(proc, "cmdline")) // it may have ended
	file := Process{Args: strings.Split(string(line), "\x00")}.settings()
	if file == "" {
		return false
	}
	if !filepath.IsAbs(file) {
		file = proc + "/cwd/" + file // filepath.Join would resolve ".." before the link
	}
	info, err := os.Stat(file)
	return err == nil && os.SameFile(info, settings)
}
