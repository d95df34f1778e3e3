package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/repository"
)

// rollbackPlan says how one source package goes back. It follows from what the server and the repository
// have now, so a rollback that was interrupted gets the same plan again.
type rollbackPlan struct {
	// The person has named a binary or source package, and perhaps its bad version or its old files.
	name, badNumber string
	given           []repository.Package

	source *sourcePackage
	bad    *packageVersion // nil if the index has left the bad version already
	good   *packageVersion
	// returning are the files of the good version that the index lacks.
	returning []*packageFile
	// withdrawn are the listed files of further versions that are withdrawn. No index may go on listing them.
	withdrawn []*packageFile
}

// makePlans returns the plans for the arguments. Most sources need only one plan.
func (r *rollback) makePlans(ctx context.Context) ([]*rollbackPlan, error) {
	var plans []*rollbackPlan
	for _, argument := range r.Packages {
		p, err := r.parsePackage(argument)
		if err != nil {
			return nil, err
		}
		p.source, err = r.readSource(ctx, p.name, p.given)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(plans, func(other *rollbackPlan) bool { return other.canJoin(p) })
		if i < 0 {
			plans = append(plans, p)
			continue
		}
		first := plans[i]
		first.given = append(first.given, p.given...)
		if first.badNumber == "" || p.badNumber != "" && first.source.compare(p.badNumber, first.badNumber) > 0 {
			first.badNumber = p.badNumber
		}
		first.source, err = r.readSource(ctx, first.name, first.given)
		if err != nil {
			return nil, err
		}
	}
	for _, p := range plans {
		if err := r.chooseVersions(ctx, p); err != nil {
			return nil, err
		}
		if err := r.findOtherWithdrawn(ctx, p); err != nil {
			return nil, err
		}
		p.preferSourceName()
	}
	return plans, nil
}

// canJoin reports whether one plan can serve for two arguments. They must name the same source, and must not
// name two bad versions that are each the newest on some machines.
func (p *rollbackPlan) canJoin(other *rollbackPlan) bool {
	if !slices.Contains(p.source.names, other.source.names[0]) {
		return false
	}
	return p.badNumber == other.badNumber || !p.isBadOffered() || !other.isBadOffered()
}

// isBadOffered reports whether the person has named a bad version that some machines get as the newest.
func (p *rollbackPlan) isBadOffered() bool {
	named := p.source.findVersion(p.isBad)
	return p.badNumber != "" && named != nil && !p.source.isOutranked(named)
}

// findOtherWithdrawn sets p.withdrawn.
func (r *rollback) findOtherWithdrawn(ctx context.Context, p *rollbackPlan) error {
	for _, v := range p.source.versions {
		if v == p.bad || v == p.good || !p.source.isOutranked(v) {
			continue
		}
		isWithdrawn, err := r.isAnyWithdrawn(ctx, v.listed())
		if err != nil {
			return err
		}
		if isWithdrawn {
			p.withdrawn = append(p.withdrawn, v.listed()...)
		}
	}
	return nil
}

// preferSourceName renames the plan after its source, if that name leads to the same plan. The server
// still finds releases by that name when the binary package has left the repository.
func (p *rollbackPlan) preferSourceName() {
	renamed := *p
	renamed.name = p.source.names[0]
	isReleased := len(p.good.releases) > 0 && p.good.releases[0].Source == renamed.name
	if isReleased && renamed.findListedVersion() == p.findListedVersion() {
		p.name = renamed.name
	}
}

// parsePackage reads NAME, NAME=VERSION or the path of a package file.
func (r *rollback) parsePackage(argument string) (*rollbackPlan, error) {
	if repository.EndingOf(r.format, argument) != "" {
		file, err := r.index.ReadPackage(argument)
		if err != nil {
			return nil, failure.New(failure.Usage, err)
		}
		return &rollbackPlan{name: file.Name, given: []repository.Package{file}}, nil
	}
	name, number, _ := strings.Cut(argument, "=")
	if attest.CheckPackageName(name) != nil {
		return nil, failure.Advise(failure.Usagef("%s is neither the name of a package nor a package file for %s", argument, r.format.Name),
			"name the package, as in reprosign rollback hello, and the directory of the repository with --dir")
	}
	return &rollbackPlan{name: name, badNumber: number}, nil
}

// arguments returns the arguments of a command that continues this plan, and can never begin a further rollback.
func (p *rollbackPlan) arguments() []string {
	var files []string
	for _, file := range p.given {
		files = append(files, file.Path)
	}
	switch {
	case files != nil && p.bad != nil:
		return append([]string{p.source.names[0] + "=" + p.bad.number}, files...)
	case files != nil:
		return files
	case p.bad != nil:
		return []string{p.name + "=" + p.bad.number}
	case p.badNumber != "":
		return []string{p.name + "=" + p.badNumber}
	}
	return []string{p.name}
}

// versionsBetween returns the versions that are higher than good, and lower than the bad version.
func (p *rollbackPlan) versionsBetween(good *packageVersion) []*packageVersion {
	bad := slices.Index(p.source.versions, p.bad)
	end := slices.Index(p.source.versions, good)
	if p.bad == nil || bad >= end {
		return nil
	}
	return p.source.versions[bad+1 : end]
}

// leavingFor returns the files of the bad version, and the files that its machines would get in place of good.
func (p *rollbackPlan) leavingFor(good *packageVersion) []*packageFile {
	files := p.bad.listed()
	for _, v := range p.versionsBetween(good) {
		for _, f := range v.listed() {
			if f.competesWith(p.bad.files) {
				files = append(files, f)
			}
		}
	}
	return files
}

// leaving returns all files that the index must stop listing.
func (p *rollbackPlan) leaving() []*packageFile {
	files := p.leavingFor(p.good)
	for _, f := range p.withdrawn {
		if !slices.Contains(files, f) {
			files = append(files, f)
		}
	}
	return files
}

// keepsNewest reports whether only a version leaves that is older than the newest version.
func (p *rollbackPlan) keepsNewest() bool {
	return p.bad != nil && len(p.returning) == 0 && p.source.compare(p.bad.number, p.good.number) < 0
}

func (p *rollbackPlan) changesIndex() bool { return len(p.returning) > 0 || len(p.leaving()) > 0 }

// String names the source package and its versions.
func (p *rollbackPlan) String() string {
	if p.keepsNewest() {
		return words.Plain(fmt.Sprintf("%s %s", p.source.names[0], p.bad.number))
	}
	if p.bad == nil {
		return words.Plain(fmt.Sprintf("%s to %s", p.source.names[0], p.good.number))
	}
	return words.Plain(fmt.Sprintf("%s from %s to %s", p.source.names[0], p.bad.number, p.good.number))
}
