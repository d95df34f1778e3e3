package installcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Enable installs hooks in the package manager that verify a repository's packages before
// they are unpacked. trust is the user's trust file, which has the signed policy to trust.
// s may omit the suite if only one suite of that policy has an index for the package
// manager.
//
// Before it stores any settings, Enable downloads the repository's trust file and notices
// (the withdrawals and exemptions of files). It fails in two cases:
//
//   - The newest policy cannot meet the settings. This is reported only if the
//     download has succeeded, or has failed because a file is missing.
//   - The download has failed. With s.Warn, this is only a warning.
//
// If the name is already enabled, Enable replaces its settings, including the allowed
// files. The machine keeps the policies, notices and keys that it has, so passing an older
// trust file does not roll them back.
func (m *Machine) Enable(ctx context.Context, name string, s Settings, trust evidence.Trust) (*Status, error) {
	if attest.CheckName(name) != nil {
		return nil, failure.Usagef("%.80q cannot name a repository; choose a short name of lower-case letters, digits and hyphens", name)
	}
	r := m.newRepository(name)
	r.Settings = s
	// The directory comes first, because it may be the only place for temporary files.
	if err := durable.InstallDirectory(m.State, 0o755); err != nil {
		return nil, adviseRoot(err)
	}
	if err := r.completeSettings(ctx, trust); err != nil {
		return nil, err
	}
	locked, err := m.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer locked.Close()
	all, err := m.repositories()
	if err != nil {
		return nil, err
	}
	if err := r.initTrust(all, trust); err != nil {
		return nil, err
	}
	store, err := m.open(ctx, r.Manager)
	if err != nil {
		return nil, err
	}
	warnings, err := r.probe(ctx, store)
	if err != nil {
		return nil, err
	}
	if err := r.installSettingsAndHooks(ctx); err != nil {
		return nil, err
	}

	// The check is now enabled. The remaining steps can only add warnings.
	survey := newSurvey(store, r.withNeighbors(all))
	defer survey.saveKeys()
	if survey.clearAlarmsOf(r) {
		warnings = append(warnings, "an index was refused earlier; update the package lists, so that it is checked with these settings")
	}
	warnings = append(warnings, r.entryWarnings(store)...)
	warnings = append(warnings, survey.keepStoredIndexes(ctx, r)...)
	status := r.status(ctx, all)
	status.Warnings = append(warnings, status.Warnings...)
	return status, nil
}

// completeSettings chooses the suite if the user gave none, and converts the location to its stored form.
func (r *repository) completeSettings(ctx context.Context, trust evidence.Trust) (err error) {
	if r.Suite == "" {
		r.Suite, err = onlySuite(trust, r.Manager)
		if err != nil {
			return err
		}
	}
	// The name must be checked, because it becomes part of a path.
	if err := attest.CheckName(r.Suite); err != nil {
		return failure.Usagef("the suite: %w", err)
	}
	r.Location, err = r.locate(ctx)
	return err
}

// onlySuite returns the only suite that has an index for the package manager. It reads only the user's trust
// file, because a malicious server would choose the weakest suite.
func onlySuite(trust evidence.Trust, manager policy.IndexFormat) (string, error) {
	pinned, _, err := trust.Pinned()
	if err != nil {
		return "", err
	}
	suites := suitesWithIndex(pinned, manager)
	switch len(suites) {
	case 0:
		return "", failure.Advise(failure.Usagef("policy %d has no index for %s", pinned.Serial, manager), "ask the repository's admins for their newest trust file")
	case 1:
		return suites[0], nil
	}
	return "", failure.Advise(failure.Usagef("several suites have an index for %s", manager), "pass --suite with %s; the repository's admins can tell you which", words.Or(suites))
}

func suitesWithIndex(p *policy.Version, manager policy.IndexFormat) (suites []string) {
	for _, s := range p.Suites {
		if slices.ContainsFunc(s.Indexes, func(x policy.Index) bool { return x.Format == manager }) {
			suites = append(suites, s.Name)
		}
	}
	return suites
}

// entryWarnings returns a warning for each misconfigured entry that the package manager has
// for the repository. The admins' setup commands keep a machine's existing entries, even if
// they are unusable.
func (r *repository) entryWarnings(store Store) (warnings []string) {
	for _, x := range store.Indexes() {
		if x.Misconfigured != "" && x.IsAt(r.Location) {
			warnings = append(warnings, x.Title+": "+x.Misconfigured)
		}
	}
	return warnings
}

// keepStoredIndexes verifies and copies the indexes that the package manager already has
// from the repository, so that the hook has a version to roll back to. A failure is only a
// warning and is not recorded for the status, because these indexes may be from before the
// repository used reprosign.
func (s *survey) keepStoredIndexes(ctx context.Context, r *repository) (warnings []string) {
	for _, x := range s.checked {
		if !slices.Contains(x.candidates, r) {
			continue
		}
		err := s.verifyIndex(ctx, x)
		if err != nil {
			warnings = append(warnings, x.refusalWarning(err))
		}
	}
	s.prepareNewIndexes(ctx)
	return warnings
}

// withNeighbors returns r, followed by the other enabled repositories of its package
// manager. They are needed because an index that r's keys have signed may belong to one of
// them. A damaged repository is left out.
func (r *repository) withNeighbors(enabled []*repository) []*repository {
	all := []*repository{r}
	for _, other := range ofManager(enabled, r.Manager) {
		if other.name == r.name {
			continue
		}
		err := other.load()
		if err == nil {
			all = append(all, other)
		}
	}
	return all
}

// refusalWarning returns the warning about a stored index that the hook is going to refuse.
func (x *source) refusalWarning(reason error) string {
	err := fmt.Errorf("the stored index of %s does not verify: %w", x.Title, reason)
	if isSuspicious(reason) {
		err = x.adviseOnHarmlessCauses(err, reason)
	}
	return failure.InlineAdvice(failure.Advise(err, "update the package lists")).Error()
}

// initTrust sets the repository's trust from the user's trust file. If the name is already
// enabled, it keeps the newer of the given and the stored policy, and fails unless they are
// in one chain. It also fails if another name is enabled for the same location and suite.
func (r *repository) initTrust(enabled []*repository, given evidence.Trust) error {
	var existing *repository
	for _, other := range enabled {
		switch {
		case other.name == r.name:
			existing = other
		case other.sameLocation(r) && other.Suite == r.Suite:
			return failure.Usagef("this repository is enabled as %s; use that name to change its settings", other.name)
		}
	}
	if existing == nil {
		return r.setTrust(given)
	}
	disable := r.machine.Command("disable", r.name)
	if existing.Manager != r.Manager {
		return failure.Usagef("%s is a repository of %s; choose another name, or run %s", r.name, existing.Manager, disable)
	}
	if err := r.load(); err != nil {
		return err
	}
	// advanceTrust never takes over the witnesses of another trust file. This file is the
	// user's own, so its witnesses replace the stored ones.
	r.trust.Witnesses = given.Witnesses
	if err := r.advanceTrust(given); err != nil {
		return failure.Advise(failure.Newf(failure.Unverified, "the trust file does not follow from the current trust file of %s: %w", r.name, err),
			"if you are sure that its admins made it, run %s first", disable)
	}
	return nil
}

func (r *repository) sameLocation(other *repository) bool {
	return r.Manager == other.Manager && r.Location == other.Location
}

// probe downloads the trust file and the notices, applies them to r in memory, and checks
// the settings against the newest policy. So the user learns of a mistake now, and not
// when the hook refuses every package.
func (r *repository) probe(ctx context.Context, store Store) (warnings []string, err error) {
	mirror, err := store.Mirror(r.Location)
	if err != nil {
		return nil, err
	}
	fetchErr := r.fetchTrustAndNotices(ctx, r.Location, mirror)
	// Cache the result, so that [repository.update] does not download the files again.
	r.updated[r.Location] = fetchErr
	// If files are missing, the likely cause is a wrong suite. So an error about the policy is reported first.
	if err := r.checkPolicy(); err != nil && (fetchErr == nil || errors.Is(fetchErr, ErrMissing)) {
		return nil, failure.New(failure.Usage, err)
	}
	if fetchErr != nil && r.Warn {
		return []string{failure.InlineAdvice(fetchErr).Error()}, nil
	}
	return nil, fetchErr
}

// checkPolicy returns an error if the newest policy lacks the suite, the index, the
// operators or the witnesses that the settings require.
func (r *repository) checkPolicy() error {
	newest, witnesses, err := r.trust.Pinned()
	if err != nil {
		return err
	}
	suites := suitesWithIndex(newest, r.Manager)
	suite, err := newest.Suite(r.Suite)
	switch {
	case suites == nil:
		return fmt.Errorf("policy %d has no index for %s", newest.Serial, r.Manager)
	case err != nil || !slices.Contains(suites, r.Suite):
		return fmt.Errorf("policy %d has no suite %s with an index for %s, only %s", newest.Serial, r.Suite, r.Manager, words.And(suites))
	case r.Operators > newest.Operators(suite):
		return fmt.Errorf("%d operators are required, but suite %s has only %d", r.Operators, r.Suite, newest.Operators(suite))
	case r.Witnessed && !witnesses.Independent(newest.Log.Operator):
		return errors.New("witnesses are required, but the log has too few that are independent")
	}
	return nil
}

// installSettingsAndHooks writes the trust file, the settings and the hooks. The hooks come last, because they
// fail if there are no settings.
func (r *repository) installSettingsAndHooks(ctx context.Context) error {
	hooks, err := r.machine.hooks(ctx, r.Manager)
	if err != nil {
		return err
	}
	if err := r.save(); err != nil {
		return err
	}
	if err := r.write(settingsFile, r.Settings); err != nil {
		return err
	}
	for _, h := range hooks {
		if err := installFile(h.Path, h.Content); err != nil {
			return fmt.Errorf("installing the hook: %w", err)
		}
	}
	return nil
}
