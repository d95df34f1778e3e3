package installcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

// Verdict says whether a package may be installed, and why.
type Verdict struct {
	Package    *Package
	Repository string // the name under which it is enabled; empty if no enabled repository lists the package

	// Exactly one of these four is set.
	Rebuilt *Rebuilt
	Exempt  *repoevidence.Exemption
	Allowed bool  // by the user
	Err     error // why the package does not verify, with advice

	Warn bool // the package is installed in spite of Err

	final bool // Err stands even if another source has the file
}

// Refused reports whether the package must not be installed.
func (v *Verdict) Refused() bool { return v.Err != nil && !v.Warn }

// Rebuilt is what the evidence of a package has shown.
type Rebuilt struct {
	Operators             int  // who built exactly this file
	Reproduced            bool // two builds agree on it
	Unwitnessed, Insecure bool // as in an evidence.Report
}

// ErrOnlyWarn is wrapped by an error of [Machine.Check] that must not stop the transaction.
var ErrOnlyWarn = errors.New("the packages were not checked")

// RefusedIndexes is an error of [Machine.Check]: the package manager has planned its transaction with
// indexes that do not verify. It has one error for each of them.
type RefusedIndexes []error

// Error implements error.
func (r RefusedIndexes) Error() string { return errors.Join(r...).Error() }

// errNotJudged is the verdict until there is another, so that a package that is overlooked is refused.
var errNotJudged = errors.New("it was not checked")

// Check reads the input of a hook, and judges each package that is about to be installed. It returns no
// verdict on the user's own files, or on packages of other sources. The transaction must stop if a package
// is refused, or after an error.
func (m *Machine) Check(ctx context.Context, manager policy.IndexFormat, input io.Reader) ([]Verdict, error) {
	all, err := m.repositories()
	if err != nil {
		return nil, err
	}
	enabled := ofManager(all, manager)
	if len(enabled) == 0 {
		return nil, m.errNoSettings(ctx, manager)
	}
	verdicts, err := m.check(ctx, enabled, input)
	if err != nil && onlyWarn(enabled) {
		return nil, fmt.Errorf("%w: %w", ErrOnlyWarn, err)
	}
	return verdicts, err
}

func (m *Machine) check(ctx context.Context, enabled []*repository, input io.Reader) ([]Verdict, error) {
	t, err := m.Managers[enabled[0].Manager].Begin(ctx, input)
	if err != nil || t == nil {
		return nil, err
	}
	locked, err := m.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer locked.Close()
	if err := loadAll(enabled); err != nil {
		return nil, err
	}

	// A forged index can steer a transaction that takes no file from it, so all indexes must verify.
	s := newSurvey(t, enabled)
	if refusals := s.verifyIndexes(ctx); len(refusals) > 0 {
		return nil, RefusedIndexes(refusals)
	}
	sources := s.sources()
	packages, err := t.Packages(ctx, sources)
	if err != nil {
		return nil, err
	}
	verdicts := s.judge(ctx, packages)
	verdicts = reconsider(ctx, t, sources, verdicts)
	s.prepareNewIndexes(ctx)
	return verdicts, nil
}

// errNoSettings is for a hook whose state is gone. The checks must not end without anybody noticing.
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

// claim is one listing of a package, and the verdict on it.
type claim struct {
	Listing
	Verdict
}

// judge returns one verdict for each package.
func (s *survey) judge(ctx context.Context, packages []*Package) []Verdict {
	byIndex := map[*Index][]*claim{}
	byPackage := map[*Package][]*claim{}
	for _, p := range packages {
		for _, l := range p.Listings {
			c := &claim{Listing: l, Verdict: Verdict{Package: p, Err: errNotJudged}}
			byPackage[p] = append(byPackage[p], c)
			if s.allowing(p) == nil {
				byIndex[l.Index] = append(byIndex[l.Index], c)
			}
		}
	}
	for _, x := range s.checked {
		if claims := byIndex[x.verified]; len(claims) > 0 {
			x.judge(ctx, claims)
		}
	}
	// A later mirror may have had the evidence that an unavailable mirror owed.
	for _, x := range s.checked {
		if claims := slices.DeleteFunc(byIndex[x.verified], x.isSettled); len(claims) > 0 {
			x.judge(ctx, claims)
		}
	}
	verdicts := make([]Verdict, len(packages))
	for i, p := range packages {
		verdicts[i] = s.conclude(p, byPackage[p])
	}
	return verdicts
}

// isSettled reports whether judging a claim again would change nothing.
func (x *source) isSettled(c *claim) bool {
	return failure.StatusOf(c.Err) != failure.Unavailable || x.needsServer(c.Package.SHA256)
}

// allowing returns a repository for which the user has allowed a package, or nil.
func (s *survey) allowing(p *Package) *repository {
	for _, r := range s.enabled {
		if r.allows(p.SHA256) {
			return r
		}
	}
	return nil
}

// conclude gives a package the worst verdict of its claims.
func (s *survey) conclude(p *Package, claims []*claim) Verdict {
	if r := s.allowing(p); r != nil {
		return Verdict{Package: p, Repository: r.name, Allowed: true}
	}
	if len(claims) == 0 {
		// A repository that only warns must not cover for another.
		return Verdict{Package: p, Err: cmp.Or(p.Err, errNotJudged), Warn: onlyWarn(s.enabled)}
	}
	worst := claims[0]
	for _, c := range claims {
		if c.severity() > worst.severity() {
			worst = c
		}
	}
	return worst.Verdict
}

// severity orders verdicts from those that pass to those that nothing can change.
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

// reconsider leaves out the packages that do not verify, but come from another source.
func reconsider(ctx context.Context, t Transaction, sources Sources, verdicts []Verdict) []Verdict {
	reasons := map[*Package]error{}
	for _, v := range verdicts {
		if v.Err != nil && !v.final {
			reasons[v.Package] = v.Err
		}
	}
	if len(reasons) == 0 {
		return verdicts
	}
	t.Reconsider(ctx, sources, reasons)
	var left []Verdict
	for _, v := range verdicts {
		if v.Err != nil && !v.final {
			v.Err = reasons[v.Package]
			if v.Err == nil {
				continue
			}
		}
		left = append(left, v)
	}
	return left
}
