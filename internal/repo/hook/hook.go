// Package hook lets the repository tools reprepro, aptly and repo-add use reprosign. A
// hook gets the tool's index signed, and publishes it. Fill in a [Hook] and call the method
// for the tool.
//
// Each index gets a later date than the served one, because the signer requires a later
// date or different bytes, and HTTP compares times in whole seconds. A hook waits for that
// date, so it can be called at any rate.
//
// After a refusal, clients still get the old index. If signing is interrupted, the next
// call finishes or replaces that index.
package hook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

var (
	// ErrUsage marks errors in the arguments of a hook.
	ErrUsage = failure.Usagef("invalid arguments")
	// ErrBusy means that another hook still held the repository's lock at the timeout.
	ErrBusy = errors.New("another hook is changing the repository")
)

// Signer gets indexes signed. Each method takes the path of a Release file or of a pacman
// database. After an error the index may still get signed, unless the error wraps
// [publisher.ErrRefused].
type Signer interface {
	// Find looks the index up in the policy, without requesting a signature. It returns the
	// longest validity that the policy allows, or zero if the index need not expire.
	Find(ctx context.Context, index string) (validity time.Duration, err error)
	// Sign gets the index signed, and writes the signatures and the evidence beside it, as
	// reprosign index sign does. If so configured (--wait), it also waits for listed
	// packages that are not signed yet.
	//
	// root is the directory that is served to clients (see [signindex.Index].Root). If root
	// is empty, it is derived from the path of the index.
	Sign(ctx context.Context, index, root string) error
	// Resume is like Sign, for an index that was requested before. It never waits for
	// listed packages to be signed.
	Resume(ctx context.Context, index, root string) error
	// UpdatePackages updates the signature files of the packages that database lists. The
	// packages are in dir. See [signindex.UpdatePackageSignatures].
	UpdatePackages(ctx context.Context, database, dir string) error
	// Verify checks a database against the evidence beside it.
	Verify(ctx context.Context, database string) error
}

// Hook holds the settings that the hooks of all tools share.
type Hook struct {
	Signer Signer
	// Timeout bounds the wait for another hook in the same repository.
	Timeout time.Duration
	// Stdout and Stderr get the output of the tools.
	Stdout, Stderr io.Writer
	// Warn reports a problem that does not stop the hook.
	Warn func(format string, args ...any)
	// Unlisted, if set, is called with the path of each package file that the served index
	// lists and the newly signed index does not.
	Unlisted func(file string)
}

// reportUnlisted calls h.Unlisted for each file that the index at servedPath lists and the
// index at signedPath does not. Call it before the signed index is published.
func (h *Hook) reportUnlisted(servedPath, signedPath string) {
	if h.Unlisted == nil {
		return
	}
	// Left returns the files that have left the index. It warns if the tool seems to have
	// worked on a stale copy of the repository.
	for _, file := range signindex.ReadListed(servedPath).Left(signedPath, h.Warn) {
		h.Unlisted(file)
	}
}

// lock acquires the lock file at path, and waits up to h.Timeout for another hook. The
// kernel releases the lock of a hook that is killed. unlock deletes the file, so that a
// refusal leaves nothing behind.
func (h *Hook) lock(ctx context.Context, path string) (unlock func() error, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, h.Timeout, publisher.Pendingf("%w and holds %s", ErrBusy, path))
	defer cancel()
	f, err := durable.Lock(ctx, path, webfile.Mode, func() { h.Warn("waiting for another hook, which holds %s", path) })
	if errors.Is(err, durable.ErrInUse) {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("locking the repository: %w", err)
	}
	unlock = func() error { return errors.Join(os.Remove(path), f.Close()) }
	if err := webfile.Share(f.File); err != nil {
		return nil, errors.Join(fmt.Errorf("locking the repository: %w", err), unlock())
	}
	return unlock, nil
}
