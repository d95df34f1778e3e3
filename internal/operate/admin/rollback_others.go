package admin

import (
	"context"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/pure/offer"
)

// nameOtherIndexes warns of the other indexes that list a bad release. Whoever reads one of them is not helped yet.
func (r *rollback) nameOtherIndexes(ctx context.Context) {
	if ctx.Err() != nil {
		return
	}
	suites := r.publisher.Policy.Suites
	for i := range suites {
		for j := range suites[i].Indexes {
			other := publisher.IndexTarget{Suite: &suites[i], Index: &suites[i].Indexes[j]}
			if slices.Contains(r.together, other) {
				continue
			}
			if err := r.nameOtherIndex(ctx, other); err != nil {
				r.Warn("check yourself whether %v lists the bad version: %v", other.Name(), err)
			}
		}
	}
}

func (r *rollback) nameOtherIndex(ctx context.Context, other publisher.IndexTarget) error {
	listed, err := r.findBadVersionsIn(ctx, other)
	if len(listed) > 0 {
		command := append(rollbackArguments(other.Name(), findRepository(other, r.Dir), listed), keyFlags(r.Keys)...)
		r.Warn("%v still lists the bad version; run `%s`", other.Name(), r.Invocation.Here(command...))
	}
	return err
}

// findBadVersionsIn returns the arguments with which a rollback takes the same releases out of another index.
func (r *rollback) findBadVersionsIn(ctx context.Context, other publisher.IndexTarget) ([]string, error) {
	if len(r.plan.Bad) == 0 || other == r.index {
		return nil, nil
	}
	// A tag's release can have packages for several package managers.
	files, err := r.findBadFiles(ctx, func(release *bus.ReleaseStatus) []bus.ArtifactStatus { return release.Artifacts })
	if err != nil {
		return nil, err
	}
	q := bus.IndexRecordQuery{Index: bus.IndexName(other.Name()), Files: slices.Collect(maps.Keys(files))}
	var badVersions []string
	for _, f := range r.plan.Bad {
		q.Names = appendNew(q.Names, f.Source)
		badVersions = appendNew(badVersions, argumentFor(f))
	}
	spans, err := r.readOtherIndex(ctx, other, q)
	if err != nil {
		return nil, err
	}
	var listed []string
	for _, s := range spans {
		isBad := files[s.SHA256] != "" || slices.Contains(badVersions, argumentFor(s.File))
		if s.IsListed() && isBad {
			listed = appendNew(listed, argumentFor(s.File))
		}
	}
	return listed, nil
}

// readOtherIndex returns at least the listed spans that a query asks for.
func (r *rollback) readOtherIndex(ctx context.Context, other publisher.IndexTarget, q bus.IndexRecordQuery) ([]offer.Span, error) {
	if !r.facts.isOldServer {
		return r.conn.IndexRecord(ctx, q)
	}
	last, err := r.publisher.LastSigned(ctx, other)
	if err != nil || last == nil {
		return nil, err
	}
	return offer.SpansOf(last.Packages), nil
}
