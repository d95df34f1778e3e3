package rollback

import (
	"context"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// rollbackStatements lists what the admins have yet to sign for a rollback: the withdrawals
// of the bad version, and the permissions for indexes to go back to lower versions.
//
// An ordinary withdrawal of a release would also stop every file that the release shares
// with the previous or the next version, such as a license. So a rollback withdraws the
// release without its files, and then each of its packages individually.
type rollbackStatements struct {
	// releases are the releases to withdraw without their files.
	releases   []*bus.ReleaseStatus
	toWithdraw map[attest.Digest]string          // the files to withdraw, with their names
	toPermit   map[signindex.Name][]history.File // the files to permit, by index; no list is empty
}

func (s *rollbackStatements) withdraws() bool { return len(s.releases) > 0 || len(s.toWithdraw) > 0 }
func (s *rollbackStatements) isEmpty() bool   { return !s.withdraws() && len(s.toPermit) == 0 }

func (s *rollbackStatements) hasRelease(id attest.Digest) bool {
	return slices.ContainsFunc(s.releases, func(release *bus.ReleaseStatus) bool { return release.Release == id })
}

// includes reports whether other withdraws and permits nothing that s does not.
func (s *rollbackStatements) includes(other *rollbackStatements) bool {
	for _, release := range other.releases {
		if !s.hasRelease(release.Release) {
			return false
		}
	}
	for index, files := range other.toPermit {
		if !containsAll(s.toPermit[index], files) {
			return false
		}
	}
	return containsAll(slices.Collect(maps.Keys(s.toWithdraw)), slices.Collect(maps.Keys(other.toWithdraw)))
}

// findMissingStatements returns the statements that the plans of all indexes require,
// without those that are in force already.
func (r *rollback) findMissingStatements(ctx context.Context) (*rollbackStatements, error) {
	s := &rollbackStatements{toWithdraw: map[attest.Digest]string{}, toPermit: map[signindex.Name][]history.File{}}
	for _, x := range r.indexes {
		if err := x.addMissingStatements(ctx, s); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// addMissingStatements adds to s what this index requires: the withdrawals of the bad
// releases, the withdrawals of their packages, and the permissions for the older files.
func (x *indexRollback) addMissingStatements(ctx context.Context, s *rollbackStatements) error {
	attempts, err := x.facts.attemptsAt(ctx, x.badReleases()...)
	if err != nil {
		return err
	}
	for _, release := range attempts {
		if release.State != bus.StateWithdrawn && !s.hasRelease(release.Release) {
			s.releases = append(s.releases, release)
		}
	}
	bad, err := x.findBadFiles(ctx, x.packagesOfSuite)
	if err != nil {
		return err
	}
	// Skip only the files that an admin has withdrawn. A publisher's withdrawal does not
	// let the index go back to a lower version.
	maps.DeleteFunc(bad, func(file attest.Digest, _ string) bool { return x.facts.Withdrawn[file] == history.WithdrawnByAdmin })
	maps.Copy(s.toWithdraw, bad)
	permit, err := x.findUnpermitted(ctx)
	if len(permit) > 0 {
		s.toPermit[x.index.Name()] = permit
	}
	return err
}

// badReleases returns the releases to withdraw: those of the bad files in all indexes, and
// those that the user named although no index is known to have listed them.
func (r *rollback) badReleases() []history.Release {
	releases := slices.Clone(r.unlisted)
	for _, x := range r.participants() {
		for _, f := range x.plan.Bad {
			releases = appendNew(releases, x.facts.ReleaseOf(f))
		}
	}
	return releases
}

// findBadFiles returns the names of the bad files by digest. These are the bad files that
// the index has listed, and the files that filesOf selects from all builds of the bad
// releases. A selected file counts only if the bad release was the first to contain it.
func (x *indexRollback) findBadFiles(ctx context.Context, filesOf func(*bus.ReleaseStatus) []bus.ArtifactStatus) (map[attest.Digest]string, error) {
	attempts, err := x.facts.attemptsAt(ctx, x.badReleases()...)
	if err != nil {
		return nil, err
	}
	bad := map[attest.Digest]string{}
	for _, release := range attempts {
		for _, a := range filesOf(release) {
			if err := x.facts.readFiles(ctx, []attest.Digest{a.SHA256}); err != nil {
				return nil, err
			}
			if x.facts.Releases[a.SHA256] == (history.Release{Source: release.Source, Version: release.Version}) {
				bad[a.SHA256] = artifactname.Short(a.Name)
			}
		}
	}
	for _, f := range x.plan.Bad {
		bad[f.SHA256] = f.FileName
	}
	return bad, nil
}

// packagesOfSuite returns the packages of a release that have the format of this index, or
// of another index of the suite that can share its directory. Without the latter, a later
// rollback of that other index could go back to the bad release.
func (x *indexRollback) packagesOfSuite(release *bus.ReleaseStatus) []bus.ArtifactStatus {
	formats := []policy.IndexFormat{x.format.Name}
	for _, other := range x.index.Suite.Indexes {
		if indexformat.CanShareDirectory(other.Format, x.format.Name) {
			formats = append(formats, other.Format)
		}
	}
	return slices.DeleteFunc(slices.Clone(release.Artifacts), func(a bus.ArtifactStatus) bool {
		format := statement.FormatOfPackage(a.Name)
		return format == nil || !slices.Contains(formats, format.Name)
	})
}
