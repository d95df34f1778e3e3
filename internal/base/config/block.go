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

// BlockFile is the name of a marker file in the configuration directory that prevents a
// machine's services from starting. It is used when the services have moved to another
// machine, or are only partly restored. A coordinator also looks for the file in its state
// directory.
const BlockFile = "blocked.txt"

// Block writes a [BlockFile] into dir, so that [CheckBlocked] fails. reason is shown to the
// operator, and should explain what to do.
func Block(dir, reason string) error {
	// Root writes it, and the users of the services read it.
	if err := durable.Install(filepath.Join(dir, BlockFile), []byte(reason+"\n"), 0o644); err != nil {
		return fmt.Errorf("blocking the services: %w", err)
	}
	return nil
}

// Unblock removes the [BlockFile] from dir, if there is one.
func Unblock(dir string) error {
	if err := os.Remove(filepath.Join(dir, BlockFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("unblocking the services: %w", err)
	}
	return durable.SyncDirectory(dir)
}

// CheckBlocked returns an error with the reason that was passed to [Block], if dir is
// blocked. A service must not start if CheckBlocked fails.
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
