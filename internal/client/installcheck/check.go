package installcheck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// Verdict says whether a package may be installed, and why. The package manager's hook gets
// one from [Machine.Check] for each package that it checks.
type Verdict struct {
	Package *Package
	// Repository is the name of the enabled repository that lists or allows the package, or
	// "". A repository is enabled if the user has turned on the check for it.
	Repository string

	// Exactly one of these four is set. Rebuilt is set if the package has valid evidence,
	// and Exempt if the admins permit it without evidence.
	Rebuilt *Rebuilt
	Exempt  *evidencelayout.Exemption
	Allowed bool  // the user has allowed this file
	Err     error // why the package does not verify, with advice

	Warn bool // the package is installed in spite of Err

	final bool // the package is refused even if another source has the file
}

// Refused reports whether the package must not be installed.
func (v *Verdict) Refused() bool { return v.Err != nil && !v.Warn }

// Rebuilt summarizes the verified evidence of a package.
type Rebuilt struct {
	Operators             int  // how many operators built exactly this file
	Reproduced            bool // two builds agree on it
	Unwitnessed, Insecure bool // the log lacks independent witnesses; the policy allows weaker rules
}

// ErrOnlyWarn is wrapped by an error of [Machine.Check] that must not stop the transaction.
var ErrOnlyWarn = errors.New("the packages were not checked")

// RefusedIndexes is an error of [Machine.Check]: the package manager has planned its
// transaction with indexes or lists that do not verify. It has one error for each of them.
type RefusedIndexes []error

// Error implements error.
func (r RefusedIndexes) Error() string { return errors.Join(r...).Error() }

// errNotJudged is the initial verdict on every package, so that a package that the code overlooks is refused.
var errNotJudged = errors.New("it was not checked")

// Check reads the input of a hook, and returns verdicts on the packages that are about to
// be installed. It returns no verdict on the user's own files, or on packages that it finds
// to come from sources that are not checked. The caller must stop the transaction if a
// package is refused, or if Check returns an error that does not wrap [ErrOnlyWarn].
func (m *Machine) Check(ctx context.Context, manager policy.IndexFormat, input io.Reader) ([]Verdict, error) {
	verdicts, err := m.checkIfEnabled(ctx, manager, input)
	m.recordOutcome(manager, verdicts, err)
	return verdicts, err
}

// checkIfEnabled is [Machine.Check] without recording the outcome. If the settings are
// unreadable, or no repository of the manager is enabled, it returns the result of
// [Machine.checkWithoutSettings]. If all enabled repositories are set to warn, any error
// of the check wraps [ErrOnlyWarn].
func (m *Machine) checkIfEnabled(ctx context.Context, manager policy.IndexFormat, input io.Reader) ([]Verdict, error) {
	all, err := m.repositories()
	if err != nil {
		return nil, m.checkWithoutSettings(ctx, manager, input, err)
	}
	enabled := ofManager(all, manager)
	if len(enabled) == 0 {
		return nil, m.checkWithoutSettings(ctx, manager, input, m.errNoSettings(ctx, manager))
	}
	verdicts, err := m.check(ctx, enabled, input)
	if err != nil && onlyWarn(enabled) && !errors.Is(err, ErrOnlyWarn) {
		return nil, fmt.Errorf("%w: %w", ErrOnlyWarn, err)
	}
	return verdicts, err
}

// check implements [Machine.Check] for enabled, the repositories of one package manager.
// enabled must not be empty.
func (m *Machine) check(ctx context.Context, enabled []*repository, input io.Reader) ([]Verdict, error) {
	t, err := m.begin(ctx, enabled[0].Manager, input)
	if err != nil {
		return nil, err
	}
	if t == nil {
		return nil, nil // the transaction has nothing to check
	}
	locked, err := m.lock(ctx)
	// ExcuseRemoval lets a removal go ahead despite the error, because users remove
	// packages to repair such a machine.
	if IsDiskFault(err) {
		return nil, ExcuseRemoval(t, err)
	}
	if err != nil {
		return nil, err
	}
	defer locked.Close()
	if err := loadAll(enabled); err != nil {
		return nil, ExcuseRemoval(t, err)
	}

	// The survey classifies the indexes that the package manager has downloaded. Each index
	// that may be signed with an enabled repository's key must verify, because a forged
	// index can influence a transaction that takes no file from it.
	s := newSurvey(t, enabled)
	defer s.saveKeys()
	refusals := s.verifyIndexes(ctx)
	// A stray list is a package list that its Release file does not vouch for.
	refusals = append(refusals, s.strays...)
	if len(refusals) > 0 {
		return nil, errOfRefusals(t, refusals)
	}

	// No index was refused. Judge the packages, and then drop the failures of those that
	// come from a source that is not checked.
	sources := s.sources()
	packages, err := s.packages(ctx, t, sources)
	if err != nil {
		return nil, err
	}
	verdicts := s.judge(ctx, packages)
	verdicts = s.dropOtherSources(ctx, t, sources, verdicts)
	// This only stores evidence for later installations, and changes no verdict.
	s.prepareNewIndexes(ctx)
	return verdicts, nil
}

func (m *Machine) begin(ctx context.Context, manager policy.IndexFormat, input io.Reader) (Transaction, error) {
	ctx, done := m.withManagerTimeout(ctx, manager)
	defer done()
	return m.Managers[manager].Begin(ctx, input)
}

func (s *survey) packages(ctx context.Context, t Transaction, sources Sources) ([]*Package, error) {
	ctx, done := s.withManagerTimeout(ctx)
	defer done()
	return t.Packages(ctx, sources)
}

// errNoSettings returns the error for a hook that finds no enabled repository. The hook fails in that case,
// because otherwise a lost state directory would end the checks without anybody noticing.
func (m *Machine) errNoSettings(ctx context.Context, manager policy.IndexFormat) error {
	hooks, err := m.hooks(ctx, manager)
	if err != nil {
		return err
	}
	var paths []string
	for _, h := range hooks {
		paths = append(paths, h.Path)
	}
	return failure.Advise(failure.Usagef("%s has no repository of %s, but the hook is installed", m.State, manager),
		"enable the repository again, or delete %s", words.And(paths))
}

// listingVerdict is the entry of a package in one index, with the verdict on that entry.
type listingVerdict struct {
	Listing
	Verdict
}

// judge returns one verdict for each package: the worst verdict among its listings, which
// are its entries in the verified indexes.
func (s *survey) judge(ctx context.Context, packages []*Package) []Verdict {
	// Both maps point to the same listings. x.judge sets the verdicts through byIndex, and
	// worstVerdict reads them through byPackage. A package that the user has allowed needs
	// no evidence, and so is not in byIndex.
	byIndex := map[*Index][]*listingVerdict{}
	byPackage := map[*Package][]*listingVerdict{}
	for _, p := range packages {
		for _, l := range p.Listings {
			listing := &listingVerdict{Listing: l, Verdict: Verdict{Package: p, Err: errNotJudged}}
			byPackage[p] = append(byPackage[p], listing)
			if s.allowedBy(p) == nil {
				byIndex[l.Index] = append(byIndex[l.Index], listing)
			}
		}
	}
	for _, x := range s.checked {
		if listings := byIndex[x.verified]; len(listings) > 0 {
			x.judge(ctx, listings)
		}
	}
	// If a mirror was unavailable, another mirror may have supplied the same evidence since. So the listings
	// that failed for that reason are judged again.
	for _, x := range s.checked {
		if listings := slices.DeleteFunc(byIndex[x.verified], x.isSettled); len(listings) > 0 {
			x.judge(ctx, listings)
		}
	}
	verdicts := make([]Verdict, len(packages))
	for i, p := range packages {
		verdicts[i] = s.worstVerdict(p, byPackage[p])
	}
	return verdicts
}

// isSettled reports whether a listing needs no second attempt. It needs one if it failed
// because a server was unavailable, and the machine now has evidence or an exemption for
// its file.
func (x *source) isSettled(listing *listingVerdict) bool {
	return failure.StatusOf(listing.Err) != failure.Unavailable || x.needsServer(listing.Package.SHA256)
}

// allowedBy returns a repository for which the user has allowed a package, or nil.
func (s *survey) allowedBy(p *Package) *repository {
	for _, r := range s.enabled {
		if r.allows(p.SHA256) {
			return r
		}
	}
	return nil
}

// worstVerdict returns the worst verdict among the listings of a package. A package that
// the user has allowed passes, and any other package without listings fails.
func (s *survey) worstVerdict(p *Package, listings []*listingVerdict) Verdict {
	if r := s.allowedBy(p); r != nil {
		return Verdict{Package: p, Repository: r.name, Allowed: true}
	}
	if len(listings) == 0 {
		err := p.Err
		if err == nil {
			err = errNotJudged
		}
		// The package may be from any enabled repository, so it passes with a warning only if all of them are
		// set to warn.
		return Verdict{Package: p, Err: err, Warn: onlyWarn(s.enabled)}
	}
	worst := listings[0]
	for _, listing := range listings {
		if listing.severity() > worst.severity() {
			worst = listing
		}
	}
	return worst.Verdict
}

// severity ranks a verdict: 0 passes, 1 passes with a warning, 2 is refused unless another source has the
// file, and 3 is always refused.
func (v *Verdict) severity() int {
	switch {
	case v.Err == nil:
		return 0
	case v.Warn:
		return 1
	case !v.final:
		return 2
	}
	return 3
}

// dropOtherSources removes the verdicts on packages that do not verify, but turn out to
// come from a source that is not checked. Final refusals stay.
func (s *survey) dropOtherSources(ctx context.Context, t Transaction, sources Sources, verdicts []Verdict) []Verdict {
	reasons := map[*Package]error{}
	for _, v := range verdicts {
		if v.Err != nil && !v.final {
			reasons[v.Package] = v.Err
		}
	}
	if len(reasons) == 0 {
		return verdicts
	}
	ctx, done := s.withManagerTimeout(ctx)
	defer done()
	// Reconsider deletes the packages of unchecked sources from reasons, and may add
	// advice to the remaining errors.
	t.Reconsider(ctx, sources, reasons)
	var remaining []Verdict
	for _, v := range verdicts {
		if v.Err != nil && !v.final {
			v.Err = reasons[v.Package]
			if v.Err == nil {
				continue
			}
		}
		remaining = append(remaining, v)
	}
	return remaining
}
