package installcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

// Verdict says whether a package may be installed, and why.
type Verdict struct {
	Package    *Package
	Repository string // the name under which it is enabled

	// Exactly one of these four is set.
	Rebuilt *Rebuilt
	Exempt  *repoevidence.Exemption
	Allowed bool  // by the user
	Err     error // why the package does not verify, with advice

	Warn bool // the package is installed in spite of Err
}

// Refused reports whether the package must not be installed.
func (v *Verdict) Refused() bool { return v.Err != nil && !v.Warn }

// Rebuilt is what the evidence of a package has shown.
type Rebuilt struct {
	Operators             int  // who built exactly this file
	Unwitnessed, Insecure bool // as in an evidence.Report
}

// ErrOnlyWarn is wrapped by an error of [Machine.Check] that must not stop the transaction.
var ErrOnlyWarn = errors.New("the packages were not checked")

// Check reads the input of a hook, and judges each package that is about to be installed from an
// enabled repository. The transaction must stop if one is refused, or after an error.
func (m *Machine) Check(ctx context.Context, manager policy.IndexFormat, input io.Reader) ([]Verdict, error) {
	all, err := m.repositories()
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(r *repository) bool { return r.Manager != manager })
	if len(all) == 0 {
		return nil, m.errNoSettings(ctx, manager)
	}
	verdicts, err := m.check(ctx, m.Managers[manager], all, input)
	if err != nil && onlyWarn(all) {
		return nil, fmt.Errorf("%w: %w", ErrOnlyWarn, err)
	}
	return verdicts, err
}

func (m *Machine) check(ctx context.Context, manager Manager, all []*repository, input io.Reader) ([]Verdict, error) {
	at := map[string][]*repository{}
	for _, r := range all {
		at[r.Location] = append(at[r.Location], r)
	}
	batches, err := manager.Pending(ctx, input, slices.Sorted(maps.Keys(at)))
	if err != nil || len(batches) == 0 {
		return nil, err
	}
	locked, err := m.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer locked.Close()
	var verdicts []Verdict
	for _, b := range batches {
		verdicts = append(verdicts, checkBatch(ctx, at[b.Location], b)...)
	}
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

func onlyWarn(all []*repository) bool {
	return !slices.ContainsFunc(all, func(r *repository) bool { return !r.Warn })
}

// claim is one listing of a package, and what has become of it.
type claim struct {
	Listing
	Verdict

	rules *policy.Index // set once the evidence of its index has verified
}

// errNotJudged is the verdict until there is another, so that a package that is overlooked is refused.
var errNotJudged = errors.New("it was not checked")

// checkBatch judges packages from one location. Several suites may be enabled there, and the
// evidence of an index says which one it belongs to.
func checkBatch(ctx context.Context, enabled []*repository, b Batch) []Verdict {
	verdicts := make([]Verdict, len(b.Packages))
	claims := make([][]*claim, len(b.Packages))
	for i := range b.Packages {
		p := &b.Packages[i]
		if by := slices.IndexFunc(enabled, func(r *repository) bool { return r.allows(p.SHA256) }); by >= 0 {
			verdicts[i] = Verdict{Package: p, Repository: enabled[by].name, Allowed: true}
			continue
		}
		verdicts[i] = Verdict{Package: p, Repository: enabled[0].name, Err: cmp.Or(p.Err, errNotJudged), Warn: onlyWarn(enabled)}
		if p.Err != nil {
			continue
		}
		for _, l := range p.Listings {
			claims[i] = append(claims[i], &claim{Listing: l, Verdict: verdicts[i]})
		}
	}
	open := slices.Concat(claims...)
	for _, r := range enabled {
		r.judge(ctx, b.Mirror, open)
		open = slices.DeleteFunc(open, func(c *claim) bool { return c.rules != nil })
	}
	return b.conclude(verdicts, claims)
}

// conclude gives each package the worst verdict of its claims, and leaves out those that are another
// repository's after all.
func (b Batch) conclude(verdicts []Verdict, claims [][]*claim) (own []Verdict) {
	for i, v := range verdicts {
		for _, c := range claims[i] {
			if v = c.Verdict; v.Err != nil {
				break
			}
		}
		if v.Err != nil && b.Reconsider != nil {
			if v.Err = b.Reconsider(*v.Package, v.Err); v.Err == nil {
				continue
			}
		}
		own = append(own, v)
	}
	return own
}

// judge gives its verdict on the claims whose index is of the repository's suite. The others get
// the reason why theirs is not.
func (r *repository) judge(ctx context.Context, mirror Mirror, claims []*claim) {
	if len(claims) == 0 {
		return
	}
	indexes, downloads := r.readIndexes(claims)
	if err := r.refresh(ctx, mirror, downloads...); err != nil {
		r.reject(claims, err)
		return
	}
	byEvidence := map[string][]*claim{}
	for _, x := range indexes {
		rules, err := r.verifyIndex(x)
		if err != nil {
			r.reject(x.claims, err)
			continue
		}
		for _, c := range x.claims {
			c.rules = rules
			c.Repository = r.name
			path := repoevidence.EvidencePath(r.Suite, c.Package.SHA256)
			byEvidence[path] = append(byEvidence[path], c)
		}
	}
	r.fetch(ctx, mirror, slices.Sorted(maps.Keys(byEvidence)), func(path string, data []byte, err error) {
		for _, c := range byEvidence[path] {
			r.judgePackage(c, data, explainFetch("its evidence", err))
		}
	})
}

// reject gives claims a reason. That a file is missing says least, because each suite lacks the
// evidence of the others' indexes.
func (r *repository) reject(claims []*claim, reason error) {
	for _, c := range claims {
		if errors.Is(c.Err, errNotJudged) || !errors.Is(reason, ErrMissing) {
			c.Repository = r.name
			c.Err = reason
		}
	}
}
