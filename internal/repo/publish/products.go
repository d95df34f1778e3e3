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
	"github.com/reprosign/reprosign/internal/repo/repodir"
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

// checkProducts examines the products of p, after p was published with the given results. It
// fails if a release has dropped a format, such as rpm, whose index lists an older version.
// Otherwise it reports the gaps of the products that have changed.
func checkProducts(ctx context.Context, c *publisher.Client, p Publication, results []*signindex.Result) error {
	isChanged := map[string]bool{}
	scope := signindex.Name{Suite: p.Name.Suite}
	for _, result := range results {
		scope.Suite = result.Suite
		for _, change := range result.Changes {
			isChanged[change.Package] = true
		}
	}
	if p.IsRollback {
		p.Add = nil // A rollback is meant to take releases away.
	}
	if len(isChanged)+len(p.Add) == 0 {
		return nil
	}
	for i := range c.Policy.Suites {
		suite := &c.Policy.Suites[i]
		if scope.Suite != "" && scope.Suite != suite.Name {
			continue
		}
		indexes, err := readProductIndexes(ctx, c, suite)
		if err != nil {
			c.Progress.Warnf("%s", indexhealth.OfUnlisted(suite.Name, err).Summary())
		}
		if err := checkNoFormatIsDropped(ctx, c, p, indexes); err != nil {
			return err
		}
		warnOfGaps(c, suite, indexes, isChanged)
	}
	return nil
}

// readProductIndexes returns the indexes of suite that list products. It reads them from the
// server, because the suite's other index may be served from another place.
func readProductIndexes(ctx context.Context, c *publisher.Client, suite *policy.Suite) ([]productIndex, error) {
	var indexes []productIndex
	for _, t := range signindex.TargetsOf(&c.Policy.Policy, "").Filter(signindex.Name{Suite: suite.Name}.Matches).RequestableBy(c.Name) {
		if !indexhealth.HasProducts(suite, t.Index.Format) {
			continue
		}
		last, err := signindex.LastSigned(ctx, c, t)
		if err != nil {
			return nil, err
		}
		x := productIndex{Target: t}
		if last != nil {
			x.entries = last.Packages
		}
		for _, e := range x.entries {
			x.packages = append(x.packages, indexhealth.Package{Name: e.Name, Source: e.Source, Version: e.Version})
		}
		indexes = append(indexes, x)
	}
	return indexes, nil
}

// checkNoFormatIsDropped calls [checkReaches] for each listed file of p.Add and each
// of indexes. It does not depend on what p has changed, so that a repeated job fails again.
func checkNoFormatIsDropped(ctx context.Context, c *publisher.Client, p Publication, indexes []productIndex) error {
	for _, own := range indexes {
		for _, path := range p.Add {
			file, err := repodir.InspectFor(own.Index.Format, path)
			if err != nil {
				continue // The file has the other format.
			}
			i := slices.IndexFunc(own.entries, func(e repoindex.Entry) bool {
				return e.Name == file.Name && e.Version == file.Version && e.Architecture == file.Architecture
			})
			if i < 0 {
				continue // A higher version is listed in its place.
			}
			for _, x := range indexes {
				if err := checkReaches(ctx, c, p, own.entries[i], x); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// checkReaches fails if the users of x stay on an older version of a product, because the
// release of published has no package for them. If the release has one, another command may
// be about to publish it.
func checkReaches(ctx context.Context, c *publisher.Client, p Publication, published repoindex.Entry, x productIndex) error {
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
	run := &publishRun{Client: c, target: x.Target}
	built, err := run.findFilesBuiltWith(ctx, []repoindex.Entry{published})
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
	removal := Publication{Dir: p.Dir, Remote: p.Remote, Name: x.Name(), Remove: baseNamesOf(leftBehind)}
	if p.Remote == "" && !x.IsIn(p.Dir) {
		removal.Dir = "DIR"
	}
	err = failure.Newf(failure.Failed, "the packages are published, but their release has no %s of %s, so the users of %v stay on %s",
		kind, leftBehind[0].Name, x.Name(), summarizePackages(leftBehind))
	// The advice that is added last is printed first.
	err = failure.Advise(err, "or, to stop offering it as %ss, run `%s`, and repeat this command", kind, publishCommand(c, removal))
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
