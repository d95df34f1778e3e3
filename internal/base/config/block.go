package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// BlockFile is a file beside the settings that keeps the services of a machine from starting. The
// services may have moved to another machine, or be restored only in part. A coordinator also looks for
// the file beside its private database.
const BlockFile = "blocked.txt"

// Block makes [CheckBlocked] fail for a directory. The reason is for a person,
// and says what to do.
func Block(dir, reason string) error {
	// Root writes it, and the users of the services read it.
	if err := durable.Install(filepath.Join(dir, BlockFile), []byte(reason+"\n"), 0o644); err != nil {
		return fmt.Errorf("blocking the services: %w", err)
	}
	return nil
}

// Unblock undoes [Block], if it was called.
func Unblock(dir string) error {
	if err := os.Remove(filepath.Join(dir, BlockFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("unblocking the services: %w", err)
	}
	return durable.SyncDirectory(dir)
}

// CheckBlocked returns an error with the reason that [Block] got. No service may start then.
func CheckBlocked(dir string) error {
	reason, err := osfile.ReadSmall(filepath.Join(dir, BlockFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("checking whether the services may start: %w", err)
	}
	return errors.New(cmp.Or(strings.TrimSpace(string(reason)), "a move or a restore was interrupted; run reprosign restore --in-place"))
}
