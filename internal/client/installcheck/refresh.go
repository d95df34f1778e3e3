package installcheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Refresh runs after an update of the package lists. It downloads the trust file (the
// signed policies) and the notices (withdrawals and exemptions of files) of each enabled
// repository, so that the machine learns of a withdrawal or a stolen key even if it
// installs nothing. It verifies the stored indexes and rolls back those that it refuses,
// see [survey.verifyIndexes]. It also stores the evidence that an installation without the
// network is likely to need. It returns one error for each failure.
func (m *Machine) Refresh(ctx context.Context) []error {
	locked, err := m.lock(ctx)
	if err != nil {
		return []error{err}
	}
	defer locked.Close()
	all, err := m.repositories()
	if err != nil {
		return []error{err}
	}
	var failures []error
	for _, manager := range slices.Sorted(maps.Keys(m.Managers)) {
		if enabled := ofManager(all, manager); len(enabled) > 0 {
			failures = append(failures, m.refresh(ctx, manager, enabled)...)
		}
	}
	return failures
}

func (m *Machine) refresh(ctx context.Context, manager policy.IndexFormat, enabled []*repository) []error {
	if err := loadAll(enabled); err != nil {
		return []error{err}
	}
	store, err := m.open(ctx, manager)
	if err != nil {
		return []error{err}
	}
	var failures []error
	for _, r := range enabled {
		err := r.updateFromOwnLocation(ctx, store)
		// IsUsual is false if options of the package manager may have replaced its default
		// sources. Such a command may leave the repository out on purpose.
		isExcludedByOptions := errors.Is(err, ErrNotConfigured) && !store.IsUsual()
		if err != nil && !isExcludedByOptions {
			failures = append(failures, fmt.Errorf("%s: %w", r.name, adviseIfMoved(err)))
		}
	}
	s := newSurvey(store, enabled)
	defer s.saveKeys()
	if store.IsUsual() {
		s.clearAlarmsOfRemovedSources()
	}
	refusals := s.verifyIndexes(ctx)
	failures = append(failures, refusals...)
	// A stray list, which its Release file does not vouch for, is only a warning here,
	// because no transaction has used it.
	for _, stray := range s.strays {
		m.Warning(stray)
	}
	for _, x := range s.checked {
		if x.verified == nil {
			continue
		}
		if err := s.prepareOffline(ctx, x); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", x.owner.name, err))
		}
	}
	if len(refusals) == 0 {
		m.warnOfAlarms(enabled)
	}
	// After a failure, or with other sources than usual, the refresh does not know which files the machine
	// still needs.
	if len(failures) == 0 && store.IsUsual() {
		failures = append(failures, s.prune()...)
	}
	if err := m.addOptionalHooks(ctx, manager); err != nil {
		failures = append(failures, err)
	}
	return failures
}

// warnOfAlarms repeats the alarms of earlier runs, which record why an index was refused.
// Without that, a refresh that has seen only the restored indexes would look as if nothing
// were wrong.
func (m *Machine) warnOfAlarms(enabled []*repository) {
	for _, r := range enabled {
		for _, alarm := range r.alarms() {
			m.Warning(fmt.Errorf("%s: %w", r.name, alarm))
		}
	}
}

func (r *repository) updateFromOwnLocation(ctx context.Context, store Store) error {
	mirror, err := store.Mirror(r.Location)
	if err != nil {
		return err
	}
	return r.update(ctx, r.Location, mirror)
}

// addOptionalHooks installs the optional hooks that are missing, as on a machine where an
// older version of this program enabled the check.
func (m *Machine) addOptionalHooks(ctx context.Context, manager policy.IndexFormat) error {
	hooks, err := m.hooks(ctx, manager)
	if err != nil {
		return err
	}
	for _, h := range hooks {
		if h.Optional && !osfile.NameExists(h.Path) {
			if err := installFile(h.Path, h.Content); err != nil {
				return err
			}
		}
	}
	return nil
}

// prune deletes the evidence that this refresh has not needed, and the copies and cached
// verification results of indexes that are no longer checked.
func (s *survey) prune() (failures []error) {
	checkedIDs := map[string]bool{}
	for _, x := range s.checked {
		checkedIDs[x.ID] = true
	}
	for _, r := range s.enabled {
		err := errors.Join(deleteAllBut(r.path(evidenceDir), r.needed), deleteAllBut(r.path(copiesDir), checkedIDs), deleteAllBut(r.path(receiptsDir), checkedIDs))
		if err != nil {
			failures = append(failures, err)
		}
	}
	return failures
}

func deleteAllBut(dir string, keep map[string]bool) error {
	names, err := namesIn(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if keep[name] {
			continue
		}
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}
