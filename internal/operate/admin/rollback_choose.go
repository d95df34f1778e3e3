package admin

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/format/repository"
)

func (r *rollback) chooseVersions(ctx context.Context, p *rollbackPlan) error {
	if len(p.source.versions) == 0 {
		return failure.Advise(failure.Usagef("%v does not list a package %s, and the suite has no release of that name", r.index.Name(), p.name),
			"check the name; if the package was removed from the index, name its source package, or the old package file")
	}
	current := p.findListedVersion()
	if len(p.given) > 0 {
		return r.chooseGiven(ctx, p, current)
	}
	if current == nil {
		return r.chooseAfterRemoval(ctx, p)
	}
	replacedAt, hasReturned, err := r.findReturn(ctx, p.source, current)
	if err != nil {
		return err
	}
	mayHaveReturned, err := r.mayHaveReturnedUnseen(ctx, p.source, current)
	if err != nil {
		return err
	}
	if p.badNumber != "" && !p.isBad(current) {
		named := p.source.findVersion(p.isBad)
		if named == nil && !hasReturned && !mayHaveReturned {
			return failure.Usagef("%v lists %s %s, and there is no version %s", r.index.Name(), p.name, current.number, p.badNumber)
		}
		return r.chooseBelowNewest(ctx, p, current, named)
	}
	isWithdrawn, err := r.isAnyWithdrawn(ctx, current.listed())
	if err != nil {
		return err
	}
	// Running the same command twice must not take a good version away.
	mayBeRepeated := p.badNumber == "" && !isWithdrawn
	if mayBeRepeated && hasReturned {
		p.good = current
		r.Hint("%s has gone back to %s already; if that version is bad too, run `%s`", p.name, current.number, r.command(r.Dir, p.name+"="+current.number))
		return nil
	}
	if mayBeRepeated && mayHaveReturned && p.source.hasVersionBeside(current) {
		return failure.Advise(failure.Usagef("cannot tell whether %s has gone back to %s already, because the server does not know the package of a withdrawn file; nothing was changed", p.name, current.number),
			"if %s is the bad version, run `%s`", current.number, r.command(r.Dir, p.name+"="+current.number))
	}
	p.bad = current
	return r.chooseEarlier(ctx, p, replacedAt+1)
}

// chooseBelowNewest plans for a named version that is not the highest listed version. named may be nil.
func (r *rollback) chooseBelowNewest(ctx context.Context, p *rollbackPlan, current, named *packageVersion) error {
	if len(named.listed()) == 0 {
		p.good = current
		return nil
	}
	p.bad = named
	if p.source.isOutranked(named) {
		p.good = current
		return nil
	}
	// For some architecture or binary package, the named version is still the newest.
	return r.chooseEarlier(ctx, p, 0)
}

// findListedVersion returns the version that clients get now, or nil if the index does not list the package.
// An index may still have other packages of the source in older versions.
func (p *rollbackPlan) findListedVersion() *packageVersion {
	named := p.source.findVersion(func(v *packageVersion) bool {
		return v.lists(func(e *repoindex.Entry) bool { return e.Name == p.name })
	})
	if named != nil {
		return named
	}
	return p.source.findVersion(func(v *packageVersion) bool { return len(v.listed()) > 0 })
}

// isBad reports whether the person has named this version, by the version of its source or of a listed package.
func (p *rollbackPlan) isBad(v *packageVersion) bool {
	return p.source.compare(v.number, p.badNumber) == 0 || v.lists(func(e *repoindex.Entry) bool { return e.Version == p.badNumber })
}

// findReturn reports whether the index has gone back to the version that it lists. It also returns the
// position in the history at which that version had been replaced, or notFound.
func (r *rollback) findReturn(ctx context.Context, s *sourcePackage, current *packageVersion) (replacedAt int, hasReturned bool, err error) {
	exemption, err := exemptionOf(ctx, r.conn, current.listed()[0].sha256)
	if err != nil {
		return notFound, false, err
	}
	if exemption != nil {
		replacedAt, err = r.history.find(ctx, 0, current.since, current.isReplacedIn)
		if err != nil || replacedAt != notFound {
			return replacedAt, true, err
		}
	}
	// The version has never left the index if it was listed beside the bad version, or was new after it.
	for _, higher := range s.versions[:slices.Index(s.versions, current)] {
		at, err := r.history.find(ctx, 0, max(current.since, higher.since), higher.isReplacedIn)
		if err != nil || at != notFound {
			return notFound, true, err
		}
	}
	return notFound, false, nil
}

// chooseGiven goes back to the version of the files that the person has named.
func (r *rollback) chooseGiven(ctx context.Context, p *rollbackPlan, current *packageVersion) (err error) {
	first := p.given[0]
	p.good = p.source.findVersion(func(v *packageVersion) bool { return v.has(first.SHA256) })
	if p.good == nil {
		return failure.Usagef("%s is from the source %s, but the index has %s from the source %s", first.Path, first.Source, p.name, p.source.names[0])
	}
	for _, file := range p.given {
		if !p.good.has(file.SHA256) {
			return failure.Usagef("%s and %s are not of the same version; name only the files that clients are to get", first.Path, file.Path)
		}
	}
	for _, file := range p.given {
		hasOtherContent := func(f *packageFile) bool { return f.name == filepath.Base(file.Path) && f.sha256 != file.SHA256 }
		if slices.ContainsFunc(p.good.listed(), hasOtherContent) {
			return failure.Advise(failure.Usagef("the index lists %s with other content; nothing was changed", filepath.Base(file.Path)), "pass the file from the repository instead")
		}
	}
	if current != nil && p.source.compare(p.good.number, current.number) > 0 {
		return failure.Advise(failure.Usagef("%s is newer than %s %s, which the index lists", first.Path, p.name, current.number), "a newer version needs no rollback; pass it to reprosign publish")
	}
	if current != p.good {
		p.bad = current
	}
	if p.bad != nil && p.badNumber != "" && !p.isBad(p.bad) {
		// The publisher may have taken the bad version out while the admins were signing.
		named := p.source.findVersion(p.isBad)
		if named == nil || p.source.compare(named.number, p.bad.number) < 0 {
			return failure.Advise(failure.Usagef("%v now lists %s %s, not %s; nothing was changed", r.index.Name(), p.name, p.bad.number, p.badNumber),
				"to withdraw %s too, run `%s`", p.bad.number, r.command(r.Dir, p.arguments()...))
		}
		p.bad = named
	}
	p.returning, err = r.findReturning(ctx, p, p.good)
	if err != nil {
		return err
	}
	isWithdrawn, err := r.isAnyWithdrawn(ctx, slices.Concat(p.returning, p.good.listed()))
	if err != nil {
		return err
	}
	if isWithdrawn {
		return failure.Advise(failure.Newf(failure.Refused, "%s %s is withdrawn, so no index may list it; nothing was changed", p.name, p.good.number),
			"name the package instead of the file, to go back to the last version that is not withdrawn: `%s`", r.command(r.Dir, p.name))
	}
	return nil
}

// chooseAfterRemoval plans for a package that the publisher has taken out of the index. The bad version is
// then the version that was removed. It stays nil if that file was never rebuilt, and is gone.
func (r *rollback) chooseAfterRemoval(ctx context.Context, p *rollbackPlan) error {
	at, last, err := r.findLastToLeave(ctx, p.source.versions, 0, (*packageVersion).leavesIn)
	if err != nil {
		return err
	}
	if last != nil && !last.isReplacedIn(r.history.decisions[at]) {
		p.bad = last
	}
	if p.badNumber != "" && p.bad != nil && !p.isBad(p.bad) {
		return failure.Usagef("%v does not list %s, and its last version there was %s, not %s", r.index.Name(), p.name, p.bad.number, p.badNumber)
	}
	return r.chooseEarlier(ctx, p, 0)
}

// chooseEarlier finds the last version before the bad version that is not withdrawn. from is the position
// in the history at which the search begins.
func (r *rollback) chooseEarlier(ctx context.Context, p *rollbackPlan, from int) error {
	candidates := slices.DeleteFunc(slices.Clone(p.source.versions), func(v *packageVersion) bool { return v == p.bad })
	// A higher version can be the predecessor after a downgrade, but not while other machines get later versions.
	if p.bad != nil && len(p.source.listedAbove(p.bad)) > 0 {
		candidates = candidates[slices.Index(p.source.versions, p.bad):]
	}
	for {
		v, err := r.findPredecessor(ctx, p, candidates, from)
		if err != nil {
			return err
		}
		if v == nil {
			return r.errNoEarlierVersion(ctx, p)
		}
		returning, err := r.findReturning(ctx, p, v)
		if err != nil {
			return err
		}
		isWithdrawn, err := r.isAnyWithdrawn(ctx, slices.Concat(returning, v.listed()))
		if err != nil {
			return err
		}
		if !isWithdrawn {
			p.good = v
			p.returning = returning
			return nil
		}
		r.Note("%s %s is passed over, because it is withdrawn", p.name, v.number)
		candidates = slices.DeleteFunc(candidates, func(other *packageVersion) bool { return other == v })
	}
}

// findPredecessor returns the candidate that is listed beside the bad version, or else the candidate that
// was replaced last. It returns nil if the index has listed no candidate.
func (r *rollback) findPredecessor(ctx context.Context, p *rollbackPlan, candidates []*packageVersion, from int) (*packageVersion, error) {
	for _, v := range candidates {
		if v.isListedBeside(p.bad) {
			return v, nil
		}
	}
	_, v, err := r.findLastToLeave(ctx, candidates, from, (*packageVersion).isReplacedIn)
	return v, err
}

// findLastToLeave returns the first of some versions that leaves the index in the history, and the position of that decision.
func (r *rollback) findLastToLeave(ctx context.Context, versions []*packageVersion, from int, leaves func(*packageVersion, attest.IndexDecision) bool) (int, *packageVersion, error) {
	if len(versions) == 0 {
		return notFound, nil, nil
	}
	since := versions[0].since
	for _, v := range versions {
		since = min(since, v.since)
	}
	var found *packageVersion
	at, err := r.history.find(ctx, from, since, func(d attest.IndexDecision) bool {
		i := slices.IndexFunc(versions, func(v *packageVersion) bool { return leaves(v, d) })
		if i >= 0 {
			found = versions[i]
		}
		return i >= 0
	})
	return at, found, err
}

// findReturning returns the files of a version that the index has listed before, or that the person has
// named. A release may have further packages, which the publisher has never wanted in the index. And no
// file returns for machines that keep a higher version.
func (r *rollback) findReturning(ctx context.Context, p *rollbackPlan, v *packageVersion) ([]*packageFile, error) {
	leaving := p.leavingFor(v)
	staying := slices.DeleteFunc(p.source.listedAbove(v), func(f *packageFile) bool { return slices.Contains(leaving, f) })
	var files []*packageFile
	for _, f := range v.files {
		if f.entry != nil {
			continue
		}
		if slices.ContainsFunc(p.given, func(given repository.Package) bool { return given.SHA256 == f.sha256 }) {
			files = append(files, f)
			continue
		}
		if f.competesWith(staying) {
			continue
		}
		at, err := r.history.find(ctx, 0, v.since, f.leavesIn)
		if err != nil {
			return nil, err
		}
		if at != notFound {
			files = append(files, f)
		}
	}
	return files, nil
}

func (r *rollback) isAnyWithdrawn(ctx context.Context, files []*packageFile) (bool, error) {
	for _, f := range files {
		found, err := withdrawable(ctx, r.conn, query.Target{Digest: f.sha256})
		if err != nil {
			return false, err
		}
		lost, err := lostAbout(ctx, r.conn, f.sha256)
		if err != nil {
			return false, err
		}
		if len(found.Withdrawals) > 0 || len(lost.Withdrawals) > 0 {
			return true, nil
		}
	}
	return false, nil
}

// errNoEarlierVersion says how the package can leave the index instead.
func (r *rollback) errNoEarlierVersion(ctx context.Context, p *rollbackPlan) error {
	err := fmt.Errorf("found no earlier version of %s that %v has listed and that is not withdrawn; nothing was changed", p.name, r.index.Name())
	err = failure.Advise(err, "if you have the file of an earlier version, pass that file in place of the name; otherwise publish a fixed, higher version")
	listed := p.bad.listed()
	if len(listed) == 0 {
		return err
	}
	err = failure.Advise(err, "to take the package out of the repository, run `%s`", r.removeCommand(listed))
	for _, f := range listed {
		isWithdrawn, failed := r.isAnyWithdrawn(ctx, []*packageFile{f})
		if failed != nil {
			return failed
		}
		if !isWithdrawn {
			err = failure.Advise(err, "to keep %s out of every later index, run `%s withdraw %v --only-file --reason %s --as admin --key %s`",
				f.name, r.Program, f.sha256, words.Shell(cmp.Or(r.Reason, "bad release")), r.keyArgument())
		}
	}
	return err
}
