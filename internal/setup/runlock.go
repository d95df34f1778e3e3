package setup

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/durable"
	"github.com/reprosign/reprosign/internal/failure"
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
	locks := Place{Dir: dir}.state("run")
	if err := os.MkdirAll(locks, passableDir); err != nil {
		return nil, fmt.Errorf("locking the installation: %w", err)
	}
	var held []*durable.Locked
	release = func() {
		for _, lock := range held {
			_ = lock.Close() // nothing was written
		}
	}
	for _, p := range list {
		lock, err := durable.OpenAppend(filepath.Join(locks, url.PathEscape(p.Name)+".lock"), private)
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
