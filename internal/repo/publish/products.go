package publish

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/service/health"
)

// productIndex is the last signed version of an index that lists products: the projects that
// a suite releases from Git tags.
type productIndex struct {
	signindex.Target

	entries  []repoindex.Entry
	packages []indexhealth.Package // the same entries
}

// checkProducts examines the products of the plan after it was executed. It fails if a release
// has dropped a format, such as rpm, whose index lists an older version. Otherwise it reports the
// gaps of the products that have changed.
func (p *Plan) checkProducts(ctx context.Context) error {
	c := p.state.Site.publisher()
	isChanged := map[string]bool{}
	var suites []*policy.Suite
	for _, d := range p.drafts {
		for _, change := range d.changed {
			isChanged[change.Package] = true
		}
		if len(d.changed)+len(d.packages) > 0 && !slices.Contains(suites, d.Suite) {
			suites = append(suites, d.Suite)
		}
	}
	for _, suite := range suites {
		indexes, err := p.readProductIndexes(ctx, suite)
		if err != nil {
			c.Progress.Warnf("%s", indexhealth.OfUnlisted(suite.Name, err).Summary())
		}
		for _, d := range p.drafts {
			if err := d.checkNoFormatIsDropped(ctx, indexes); err != nil {
				return err
			}
		}
		warnOfGaps(c, suite, indexes, isChanged)
	}
	return nil
}

// readProductIndexes returns the indexes of suite that list products. It reads those outside
// the plan from the server, because they may be served from another place.
func (p *Plan) readProductIndexes(ctx context.Context, suite *policy.Suite) ([]productIndex, error) {
	c := p.state.Site.publisher()
	var indexes []productIndex
	for _, t := range signindex.TargetsOf(&c.Policy.Policy, "").Filter(signindex.Name{Suite: suite.Name}.Matches).RequestableBy(c.Name) {
		if !indexhealth.HasProducts(suite, t.Index.Format) {
			continue
		}
		x := productIndex{Target: t}
		if i := slices.IndexFunc(p.drafts, func(d *draft) bool { return d.Name() == t.Name() }); i >= 0 {
			x.entries = p.drafts[i].listed.Entries()
		} else if last, err := signindex.LastSigned(ctx, c, t); err != nil {
			return nil, err
		} else if last != nil {
			x.entries = last.Packages
		}
		for _, e := range x.entries {
			x.packages = append(x.packages, indexhealth.Package{Name: e.Name, Source: e.Source, Version: e.Version})
		}
		indexes = append(indexes, x)
	}
	return indexes, nil
}

// checkNoFormatIsDropped calls [Edit.checkReaches] for each listed package of the edit and each of
// indexes. It does not depend on what has changed, so that a repeated job fails again.
func (d *draft) checkNoFormatIsDropped(ctx context.Context, indexes []productIndex) error {
	isOwn := func(x productIndex) bool { return x.Name() == d.Name() }
	if d.change.IsRollback || !slices.ContainsFunc(indexes, isOwn) { // A rollback is meant to take releases away.
		return nil
	}
	listed := byName(d.listed.Entries())
	for _, file := range d.packages {
		i := slices.IndexFunc(listed[file.Name], func(e repoindex.Entry) bool { return e.Version == file.Version && e.Architecture == file.Architecture })
		if i < 0 {
			continue // A higher version is listed in its place.
		}
		for _, x := range indexes {
			if err := d.checkReaches(ctx, listed[file.Name][i], x); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkReaches fails if the users of x stay on an older version of a product, because the
// release of published has no package for them. If the release has one, another command may
// be about to publish it.
func (e *Edit) checkReaches(ctx context.Context, published repoindex.Entry, x productIndex) error {
	release := indexhealth.Package{Name: published.Name, Source: published.Source, Version: published.Version}
	var leftBehind []repoindex.Entry
	for _, i := range indexhealth.FindLeftBehind(x.Suite, x.packages, release) {
		leftBehind = append(leftBehind, x.entries[i])
	}
	if len(leftBehind) == 0 {
		return nil
	}
	format, err := indexformat.Lookup(x.Index.Format)
	if err != nil {
		return err
	}
	built, err := e.findFilesBuiltWith(ctx, []repoindex.Entry{published})
	if err != nil {
		return publisher.AdviseRetry(fmt.Errorf("looking for the other packages of %s %s: %w", published.Name, published.Version, err))
	}
	product := release.Product(x.Suite)
	isForIndex := func(name string) bool { return indexhealth.IsProductFile(name, product, format.PackageEnding) }
	// A file that was never rebuilt has no release.
	if len(built) == 0 || slices.ContainsFunc(slices.Collect(maps.Keys(built)), isForIndex) {
		return nil
	}

	kind := strings.TrimPrefix(format.PackageEnding, ".")
	removal := Edit{IndexState: e.IndexState, place: e.place, change: Change{Name: x.Name(), Remove: baseNamesOf(leftBehind)}}
	if !x.IsIn(e.place.Dir) {
		removal.place.Dir = "DIR"
	}
	err = failure.Newf(failure.Failed, "the packages are published, but their release has no %s of %s, so the users of %v stay on %s",
		kind, leftBehind[0].Name, x.Name(), summarizePackages(leftBehind))
	// The advice that is added last is printed first.
	err = failure.Advise(err, "or, to stop offering it as %ss, run `%s`, and repeat this command", kind, removal.command())
	return failure.Advise(err, "add the %s to the build file (docs/reference/build-file.md#a-deb-of-your-own), and release another version", kind)
}

// warnOfGaps reports gaps: formats in which a product has no package, so that the lines for
// that format on the installation page would fail. It considers only the products that have
// a package whose name is in isChanged.
func warnOfGaps(c *publisher.Client, suite *policy.Suite, indexes []productIndex, isChanged map[string]bool) {
	listed := map[policy.IndexFormat][]indexhealth.Package{}
	isAffected := map[string]bool{}
	for _, x := range indexes {
		listed[x.Index.Format] = append(listed[x.Index.Format], x.packages...)
		for _, p := range x.packages {
			if isChanged[p.Name] {
				isAffected[p.Product(suite)] = true
			}
		}
	}
	for _, gap := range indexhealth.FindGaps(suite, listed) {
		f := gap.Finding()
		switch {
		case !isAffected[gap.Product]:
		case f.Level == health.Note:
			c.Progress.Notef("%s; %s", f.Text, f.Advice)
		default:
			c.Progress.Warnf("%s", f.Text)
			c.Progress.Hintf("%s", f.Advice)
		}
	}
}
