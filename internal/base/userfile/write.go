//go:build unix

package userfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Mode is the mode of the files that this package creates, before the umask. They are
// public; internal/base/config writes secrets.
const Mode = 0o644

// Write atomically writes a public file. It replaces an existing file only if force is set,
// and then keeps the file's mode, its owner and symbolic links to it. With force, name may
// also be a pipe or a device, to which Write writes directly.
func Write(name string, data []byte, force bool) error {
	if force && isStream(name) {
		return os.WriteFile(name, data, Mode) // it exists, and keeps its mode
	}
	return WriteIn(nil, name, data, force)
}

// descriptor matches paths that refer to open file descriptors. They count as streams even
// if the shell has redirected them to a regular file.
var descriptor = regexp.MustCompile(`^/(dev/std(out|err)$|dev/fd/|proc/)`)

func isStream(name string) bool {
	info, err := os.Stat(name)
	return err == nil && (!info.Mode().IsRegular() || descriptor.MatchString(name))
}

// WriteIn is like [Write], but name must not escape from root, and pipes and devices get no
// special treatment. If root is nil, name is an ordinary path.
func WriteIn(root *os.Root, name string, data []byte, force bool) error {
	err := durable.File{Root: root, Path: name, Data: data, Mode: Mode, Preserve: force, NoReplace: !force}.Write()
	if errors.Is(err, fs.ErrExist) {
		return failure.Advise(fmt.Errorf("writing %s: it exists already and is not replaced", name), "choose another place, or pass --force")
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("writing %s: %w", name, e.Err)
	}
	return err
}

// Lock serializes commands that read, modify and rewrite the file name. It blocks until it
// has the lock or ctx ends. It locks the file's directory, because a write replaces the
// file. If the directory cannot be locked, as on NFS, Lock succeeds without a lock.
func Lock(ctx context.Context, name string) (unlock func(), err error) {
	dir := filepath.Dir(durable.Target(name))
	lock, err := durable.Lock(ctx, dir, durable.Directory, nil)
	if errors.Is(err, durable.ErrInUse) {
		return nil, fmt.Errorf("locking %s: %w", dir, err)
	}
	// Any other error means that the directory cannot be locked, and lock is nil.
	return func() {
		if lock != nil {
			_ = lock.Close()
		}
	}, nil
}
