package rollback

import (
	"context"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// warnOfOtherIndexes warns about the indexes outside the rollback that still list a bad
// release, and suggests the commands that roll them back.
func (r *rollback) warnOfOtherIndexes(ctx context.Context) {
	if ctx.Err() != nil {
		return
	}
	var advised []signindex.Name // One command can cover two indexes.
	for _, other := range r.findOtherIndexes() {
		name := r.nameOfRepository(other)
		if slices.Contains(advised, name) {
			continue
		}
		badArguments, err := r.findBadVersionsIn(ctx, other)
		if err != nil {
			r.Warn("check yourself whether %v lists the bad version: %v", other.Name(), err)
		}
		if len(badArguments) > 0 {
			advised = append(advised, name)
			placeFlags := r.findPlaceFlags(other)
			if placeFlags == nil && other.Index.Format == policy.IndexRPM { // No other tool publishes such an index.
				placeFlags = []string{"--dir", unknownDir}
			}
			r.Warn("%v still lists the bad version; run `%s`", other.Name(), r.commandFor(name, placeFlags, slices.Concat(badArguments, r.givenFor(other))))
		}
	}
}

func (r *rollback) findOtherIndexes() []signindex.Target {
	var others []signindex.Target
	suites := r.publisher.Policy.Suites
	for i := range suites {
		for j := range suites[i].Indexes {
			t := signindex.Target{Suite: &suites[i], Index: &suites[i].Indexes[j]}
			if !slices.ContainsFunc(r.indexes, func(x *indexRollback) bool { return x.index == t }) {
				others = append(others, t)
			}
		}
	}
	return others
}

// nameOfRepository returns the name that selects t together with the index that shares its repository, if there is one.
func (r *rollback) nameOfRepository(t signindex.Target) signindex.Name {
	suite := signindex.Name{Suite: t.Suite.Name}
	// An error means that the suite alone is ambiguous, so the full name is needed.
	if found, _ := signindex.Find(r.publisher, suite, ""); len(found) > 1 && slices.Contains(found, t) {
		return suite
	}
	return t.Name()
}

// givenFor returns the files that the user passed as the version to go back to, so that the
// index t goes back to the same release. It returns nil unless t can share a repository
// with the rolled-back index.
func (r *rollback) givenFor(t signindex.Target) []string {
	if t.CanShareDirectoryWith(r.indexes[0].index) {
		return r.given
	}
	return nil
}

// findBadVersionsIn returns the bad releases that the index other still lists, as
// SOURCE=VERSION arguments for a rollback.
func (r *rollback) findBadVersionsIn(ctx context.Context, other signindex.Target) ([]string, error) {
	q := bus.IndexRecordQuery{Index: bus.IndexName(other.Name())}
	var badVersions []string
	for _, x := range r.indexes {
		// A tag's release can have packages for several package managers.
		files, err := x.findBadFiles(ctx, func(release *bus.ReleaseStatus) []bus.ArtifactStatus { return release.Artifacts })
		if err != nil {
			return nil, err
		}
		q.Files = appendNew(q.Files, slices.Collect(maps.Keys(files))...)
		for _, f := range x.plan.Bad {
			q.Names = appendNew(q.Names, f.Source)
			badVersions = appendNew(badVersions, argumentFor(f))
		}
	}
	if len(q.Files) == 0 {
		return nil, nil
	}
	spans, err := r.conn.IndexRecord(ctx, q)
	if err != nil {
		return nil, err
	}
	var listed []string
	for _, s := range spans {
		isBad := slices.Contains(q.Files, s.SHA256) || slices.Contains(badVersions, argumentFor(s.File))
		if s.IsListed() && isBad {
			listed = appendNew(listed, argumentFor(s.File))
		}
	}
	return listed, nil
}
