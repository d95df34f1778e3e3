package rollback

import (
	"context"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// readLacking helps both indexes of a repository roll back to the same release. If one
// index has never listed that release, readLacking fetches the release's packages for it.
// For example, a release may have been published for apt but not for rpm. See
// [history.Plan].Lacking.
func (r *rollback) readLacking(ctx context.Context) error {
	_ = r.updatePlans() // The final choice reports any refusal.
	for _, x := range r.indexes {
		for _, release := range x.plan.Lacking {
			if err := x.readUnlisted(ctx, release); err != nil {
				return r.adviseOthersAlone(err, r.without(x))
			}
		}
	}
	return nil
}

// readUnlisted adds the packages of release to x.facts.Unlisted, the candidates that the
// index has never listed. It leaves out withdrawn files, files that another release built
// first, and packages whose name no index has listed, because the publisher evidently does
// not offer them.
func (x *indexRollback) readUnlisted(ctx context.Context, release history.Release) error {
	attempts, err := x.facts.attemptsAt(ctx, release)
	if err != nil {
		return err
	}
	names := map[attest.Digest]string{}
	for _, status := range attempts {
		for _, a := range x.facts.packagesOf(status) {
			fileName := artifactname.Short(a.Name)
			// Avoid the download if the file name already shows that the package is not
			// offered.
			if guessed := x.readFileName(fileName, release.Version).Name; guessed == "" || x.wasEverListed(guessed) {
				names[a.SHA256] = fileName
			}
		}
	}
	if err := x.facts.readFiles(ctx, slices.Collect(maps.Keys(names))); err != nil {
		return err
	}
	byPath := map[string]repodir.Package{}
	for sha256, fileName := range names {
		if x.facts.Withdrawn[sha256] != history.NotWithdrawn || x.facts.Releases[sha256] != release {
			continue
		}
		p, err := x.findCopy(ctx, fileName, sha256)
		if err != nil {
			return err
		}
		if x.wasEverListed(p.Name) {
			byPath[p.Path] = p
		}
	}
	// Of several variants of a package, keep the one that runs on the most machines.
	chosen, _ := repodir.ChooseVariants(slices.Sorted(maps.Keys(byPath)))
	for _, path := range chosen {
		x.facts.Unlisted = append(x.facts.Unlisted, indexrecord.FileOf(byPath[path].Entry))
	}
	return nil
}

// wasEverListed reports whether a package with this name is in the known history of an
// index that takes part in the rollback.
func (r *rollback) wasEverListed(name string) bool {
	return slices.ContainsFunc(r.participants(), func(x *indexRollback) bool {
		return slices.ContainsFunc(x.facts.Spans, func(s history.Span) bool { return s.Name == name })
	})
}
