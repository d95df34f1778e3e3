package box

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/durable"
)

// blockName is the file that keeps a coordinator from using its private database, whose log may
// continue on another machine.
const blockName = "blocked.txt"

// Block makes [CheckBlocked] fail for a coordinator's state directory. The reason is for a person,
// and says what to do.
func Block(state, reason string) error {
	// Root writes it, and the coordinator's user reads it.
	if err := durable.Install(filepath.Join(state, blockName), []byte(reason+"\n"), 0o644); err != nil {
		return fmt.Errorf("blocking the coordinator: %w", err)
	}
	return nil
}

// Unblock undoes [Block], if it was called.
func Unblock(state string) error {
	if err := os.Remove(filepath.Join(state, blockName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("unblocking the coordinator: %w", err)
	}
	return durable.SyncDirectory(state)
}

// CheckBlocked returns an error with the reason that [Block] got. A coordinator must not start then.
func CheckBlocked(state string) error {
	reason, err := readSmall(filepath.Join(state, blockName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("checking the coordinator's state: %w", err)
	}
	return errors.New(cmp.Or(strings.TrimSpace(string(reason)), "a move or a restore was interrupted; run reprosign restore --in-place"))
}
