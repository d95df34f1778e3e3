package installcheck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// IsDiskFault reports whether the cause of an error is a full or read-only disk. Such an error says nothing
// about a repository.
func IsDiskFault(err error) bool { return isDiskFull(err) || errors.Is(err, syscall.EROFS) }

func isDiskFull(err error) bool {
	return errors.Is(err, ErrNoRoom) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// adviseOnDisk adds advice on repairing the state directory if err is a disk fault. It
// returns other errors unchanged, and also [ErrNoRoom], which concerns temporary files and
// has its own advice.
func (m *Machine) adviseOnDisk(err error) error {
	if !IsDiskFault(err) || errors.Is(err, ErrNoRoom) {
		return err
	}
	return failure.Advise(err, "give %s free space on a writable file system, and retry; you can still remove packages", m.State)
}

// checkStateHasRoom returns an error if not even root can store a file in the state
// directory. On such a disk the package manager's hook cannot record why it refused a
// transaction, so the status report has to test for this itself.
func (m *Machine) checkStateHasRoom() error {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(m.State, &disk); err != nil {
		return fmt.Errorf("looking for free space in %s: %w", m.State, err)
	}
	// A file system that reports zero blocks or inodes in total has no such limit.
	lacksBlocks := disk.Blocks > 0 && disk.Bfree*uint64(disk.Bsize) < probeBytes
	lacksInodes := disk.Files > 0 && disk.Ffree == 0
	if lacksBlocks || lacksInodes {
		return m.adviseOnDisk(fmt.Errorf("a new index or withdrawal stops installations, because it cannot be stored: %w", syscall.ENOSPC))
	}
	return nil
}

// Plan describes what a package manager is about to do, based on the input that it gives to
// its hook.
type Plan interface {
	// IsRemoval reports whether the user wants to remove packages, and the transaction unpacks nothing.
	IsRemoval() bool
}

// ExcuseRemoval returns the error for a check that could not run. damage is the cause: a
// disk fault or a damaged state directory. If p is a removal, or is nil because there is
// nothing to check, the error wraps [ErrOnlyWarn] and does not stop the transaction,
// because users remove packages in order to repair such a machine. Otherwise the error is
// damage itself. Callers must not pass an error that a server can provoke.
func ExcuseRemoval(p Plan, damage error) error {
	if p == nil || p.IsRemoval() {
		return fmt.Errorf("%w: %w", ErrOnlyWarn, damage)
	}
	return damage
}

// checkWithoutSettings handles a run of the hook in which the settings are unavailable,
// with damage as the reason. The returned error stops the transaction, unless that is a
// removal or has nothing to check.
func (m *Machine) checkWithoutSettings(ctx context.Context, manager policy.IndexFormat, input io.Reader, damage error) error {
	t, err := m.begin(ctx, manager, input)
	if errors.Is(err, ErrOnlyWarn) {
		return err
	}
	if err != nil {
		return damage
	}
	return ExcuseRemoval(t, damage)
}

// errOfRefusals returns the error for a transaction whose indexes have not all verified. A
// removal may continue only if all refusals are disk faults.
func errOfRefusals(t Transaction, refusals []error) error {
	for _, refusal := range refusals {
		if !IsDiskFault(refusal) {
			return RefusedIndexes(refusals)
		}
	}
	return ExcuseRemoval(t, refusals[0])
}
