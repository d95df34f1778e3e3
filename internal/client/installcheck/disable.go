package installcheck

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// Disable stops checking the packages of the named repository and deletes its state, even
// if its files are damaged. It also removes the hooks of its package manager, unless
// another enabled repository may need them.
func (m *Machine) Disable(ctx context.Context, name string) error {
	if err := m.checkEnabled(name); err != nil {
		return err
	}
	locked, err := m.lock(ctx)
	switch {
	case isDiskFull(err): // the lock file cannot be created, so no other process has the lock
	case err != nil:
		return err
	default:
		defer locked.Close()
	}
	names, err := m.names()
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(names, func(other string) bool { return other == name })
	for manager := range m.Managers {
		// A repository whose settings are unreadable may belong to any package manager.
		mayUse := func(name string) bool {
			r, err := m.repository(name)
			return err != nil || r.Manager == manager
		}
		if mayUse(name) && !slices.ContainsFunc(others, mayUse) {
			if err := m.removeHooks(ctx, manager); err != nil {
				return err
			}
		}
	}
	if len(others) == 0 {
		// The record of the last refused transaction is shared, so it goes with the last
		// repository.
		err := m.forgetRefusal()
		if err != nil {
			return err
		}
	}
	r := m.newRepository(name)
	if err := os.Remove(r.path(settingsFile)); err != nil {
		return err
	}
	return os.RemoveAll(r.path(""))
}

func (m *Machine) removeHooks(ctx context.Context, manager policy.IndexFormat) error {
	hooks, err := m.hooks(ctx, manager)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // this machine does not have that package manager
	}
	if err != nil {
		return err
	}
	for _, h := range hooks {
		if err := os.Remove(h.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return adviseRoot(err)
		}
	}
	return nil
}
