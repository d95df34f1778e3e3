package rollback

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
)

// olderFile is a package file that the index may have listed before the record begins. The
// record is the server's history of the index. It consists of spans ([history.Span]), each a
// period during which the index listed a file. A rollback that finds no earlier version in
// the record searches these files.
type olderFile struct {
	fileName string
	sha256   attest.Digest
	since    attest.Time // when its first release was opened; zero if that is unknown, or if the file was found locally
	// name and architecture may be guessed from the file name, and are empty if the file
	// name is unconventional. They only serve to avoid downloads.
	name, architecture string
}

// isRemovedIn reports whether d names f as having left the index with no other version in
// its place.
func (f olderFile) isRemovedIn(d attest.IndexDecision) bool {
	return slices.ContainsFunc(d.Removed, func(r attest.Removed) bool { return r.File == attest.KeyOf(f.sha256) })
}

// leavesIn reports whether d names f as having left the index, either replaced by another
// version (barred) or removed.
func (f olderFile) leavesIn(d attest.IndexDecision) bool {
	return slices.Contains(d.Barred, attest.KeyOf(f.sha256)) || f.isRemovedIn(d)
}

// setAsideUnlisted moves requests from r.requests to r.unlisted if they name a release that
// the record lacks, while an index lists another version of its packages. Such a release
// was never published here, or left the index before the record begins.
func (r *rollback) setAsideUnlisted(ctx context.Context) error {
	var remaining []history.Request
	for _, q := range r.requests {
		var named []history.Release
		if _, err := history.Choose(r.histories(), q); errors.Is(err, history.ErrUnknownVersion) {
			for _, x := range r.indexes {
				attempts, err := x.facts.allAttemptsAt(ctx, q.Name)
				if err != nil {
					return err
				}
				named = append(named, x.findReleasesOfListedPackages(q, attempts)...)
			}
		}
		r.unlisted = appendNew(r.unlisted, named...)
		if len(named) == 0 {
			remaining = append(remaining, q)
		}
	}
	r.requests = remaining
	return nil
}

// findReleasesOfListedPackages returns the releases among attempts that q names, if the index
// lists any version of their packages.
func (x *indexRollback) findReleasesOfListedPackages(q history.Request, attempts []*bus.ReleaseStatus) []history.Release {
	var releases []history.Release
	for _, release := range attempts {
		for _, a := range x.facts.packagesOf(release) {
			p := x.readFileName(artifactname.Short(a.Name), release.Version)
			// q may have the release's version, with or without the "v" of a tag, or the
			// package's version.
			isNamed := slices.Contains([]string{release.Version, "v" + release.Version, p.Version}, q.Version)
			isListed := slices.ContainsFunc(x.facts.Spans, func(s history.Span) bool { return s.IsListed() && s.Name == p.Name })
			if isNamed && isListed {
				releases = append(releases, history.Release{Source: release.Source, Version: release.Version})
			}
		}
	}
	return releases
}

// readUnrecorded extends the history backwards if the bad release is older than the
// server's record. The index decisions in the log show which files have left the index, and
// the files themselves provide the package names and versions.
func (x *indexRollback) readUnrecorded(ctx context.Context) error {
	unresolved := x.findUnresolvedSlots()
	if len(unresolved) == 0 {
		return nil
	}
	files, err := x.findOlderFiles(ctx)
	if err != nil {
		return err
	}
	history := &indexHistory{conn: x.conn, name: x.facts.index}
	// Walk back through the decisions, adding the files that left, until each slot has a
	// predecessor or the decisions run out.
	for ; len(unresolved) > 0; unresolved = x.findUnresolvedSlots() {
		at, err := x.findLastDeparture(ctx, history, files, unresolved)
		if err != nil || at == notFound {
			return err
		}
		// Add every file that left in this decision, even from another slot, because the next
		// release may have renamed a package. The other files remain for the next round.
		var others []olderFile
		for _, f := range files {
			if !f.leavesIn(history.decisions[at]) {
				others = append(others, f)
			} else if err := x.addOlderSpan(ctx, history, f, at, unresolved[0].Component); err != nil {
				return err
			}
		}
		files = others
	}
	return nil
}

// findUnresolvedSlots updates the plans, and returns the slots whose earlier version may be
// older than the record and has not been found yet. A slot is one package as the machines
// of one architecture see it.
func (x *indexRollback) findUnresolvedSlots() []history.Slot {
	_ = x.updatePlans() // The final choice reports any refusal.
	return slices.DeleteFunc(x.plan.Unrecorded, func(slot history.Slot) bool {
		return slices.ContainsFunc(x.facts.Spans, func(s history.Span) bool {
			// A negative Left marks a span that addOlderSpan has added.
			return s.Left < 0 && s.Name == slot.Package && x.format.ServesAllOf(s.Architecture, slot.Architecture)
		})
	})
}

// findOlderFiles returns the package files that are neither in the record nor withdrawn.
// It takes them from the known releases, the repository, and the user's arguments.
func (x *indexRollback) findOlderFiles(ctx context.Context) ([]olderFile, error) {
	var packages []string
	for _, s := range x.facts.Spans {
		packages = appendNew(packages, s.Name)
	}
	if err := x.readStoredCopies(packages...); err != nil {
		return nil, err
	}
	byDigest := map[attest.Digest]olderFile{}
	for sha256, p := range x.copies {
		byDigest[sha256] = olderFile{fileName: filepath.Base(p.Path), sha256: sha256, name: p.Name, architecture: p.Architecture}
	}
	attempts, err := x.facts.allAttemptsAt(ctx, x.facts.sources...)
	if err != nil {
		return nil, err
	}
	for _, release := range attempts {
		for _, a := range x.facts.packagesOf(release) {
			// Keep the entry of a local copy, whose since is zero, or of an earlier release.
			if known, isKnown := byDigest[a.SHA256]; isKnown && known.since < release.Opened {
				continue
			}
			fileName := artifactname.Short(a.Name)
			p := x.readFileName(fileName, release.Version)
			byDigest[a.SHA256] = olderFile{fileName: fileName, sha256: a.SHA256, since: release.Opened, name: p.Name, architecture: p.Architecture}
		}
	}
	for _, s := range x.facts.Spans {
		delete(byDigest, s.SHA256)
	}
	if err := x.facts.readFiles(ctx, slices.Collect(maps.Keys(byDigest))); err != nil {
		return nil, err
	}
	isWithdrawn := func(f olderFile) bool { return x.facts.Withdrawn[f.sha256] != history.NotWithdrawn }
	return slices.DeleteFunc(slices.Collect(maps.Values(byDigest)), isWithdrawn), nil
}

// readFileName derives a package's name, version and architecture from its file name. It
// returns the zero value if the file name is unconventional.
func (x *indexRollback) readFileName(fileName, releaseVersion string) packaging.FileName {
	if p, fromTag := pkgname.Guess(fileName, x.format.PackageKind, releaseVersion); fromTag {
		return packaging.FileName{Name: p.Name, Version: p.Version, Architecture: p.Architecture}
	}
	if p, isUsual := packaging.ParseFileName(fileName); isUsual {
		return p
	}
	return packaging.FileName{}
}

// findLastDeparture returns the position in history of the newest decision in which one of
// files may have left one of slots, or notFound.
func (x *indexRollback) findLastDeparture(ctx context.Context, record *indexHistory, files []olderFile, slots []history.Slot) (int, error) {
	fitting := slices.DeleteFunc(slices.Clone(files), func(f olderFile) bool {
		fits := func(slot history.Slot) bool {
			return f.name == slot.Package && x.format.ServesAllOf(f.architecture, slot.Architecture)
		}
		// Drop the files that are known to be for other slots. A file whose package name is
		// unknown may fit any slot.
		return f.name != "" && !slices.ContainsFunc(slots, fits)
	})
	if len(fitting) == 0 {
		return notFound, nil
	}
	oldest := slices.MinFunc(fitting, func(a, b olderFile) int { return cmp.Compare(a.since, b.since) })
	return record.find(ctx, 0, oldest.since, func(d attest.IndexDecision) bool {
		return slices.ContainsFunc(fitting, func(f olderFile) bool { return f.leavesIn(d) })
	})
}

// addOlderSpan adds a span for f, which left the index according to the decision at
// position at. The span's Left is negative, which marks it as predating the record, and is
// lower for older decisions.
//
// The span's Keep, the number of versions that the index kept, tells the planner why f
// left. 1 means that a newer version pushed f out, and [indexrecord.KeepAll] that the
// publisher removed it.
func (x *indexRollback) addOlderSpan(ctx context.Context, record *indexHistory, f olderFile, at int, component string) error {
	p, err := x.findCopy(ctx, f.fileName, f.sha256)
	if err != nil {
		return err
	}
	s := history.Span{File: indexrecord.FileOf(p.Entry), Component: component, Entered: indexrecord.Unrecorded, Keep: 1}
	// The decision at position at may repeat an earlier removal: a removed file is named
	// again as soon as its package is listed again. So look for the removal itself.
	removedAt, err := record.find(ctx, at, f.since, f.isRemovedIn)
	if err != nil {
		return err
	}
	if removedAt != notFound {
		at = removedAt
		s.Keep = indexrecord.KeepAll
	}
	s.Left = -1 - int64(at)
	x.facts.Spans = append(x.facts.Spans, s)
	return nil
}
