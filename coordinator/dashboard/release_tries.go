package dashboard

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// mostTries bounds the tries that the page of a release lists. Tries are releases that
// build the same thing: they have the same suite, source, version, architecture and part
// (Debian's "any" or "all" packages).
const mostTries = 100

// summaries converts views into the rows that a list of releases shows.
func (b *Board) summaries(ctx context.Context, views []*coordinator.View) ([]Summary, error) {
	all := make([]Summary, len(views))
	if len(views) == 0 {
		return all, nil
	}
	ids := make([]attest.Digest, len(views))
	for i, v := range views {
		ids[i] = v.Release
	}
	parts, err := b.reader.Parts(ctx, ids)
	if err != nil {
		return nil, err
	}
	tries, err := b.reader.Tries(ctx, ids)
	if err != nil {
		return nil, err
	}
	compared, err := b.reader.Reproductions(ctx, ids)
	if err != nil {
		return nil, err
	}
	for i, v := range views {
		s := summarize(v)
		s.Comparison = compared[v.Release].Comparison
		s.Part = parts[v.Release]
		s.Try = 1 + slices.Index(tries[v.Release], v.Release)
		s.Tries = len(tries[v.Release])
		if s.Insecure, err = b.marks.insecure(ctx, v.Policy); err != nil {
			return nil, err
		}
		all[i] = s
	}
	return all, nil
}

// listed returns the summaries of at most limit releases that match f, newest first.
func (b *Board) listed(ctx context.Context, f coordinator.Filter, limit int) ([]Summary, error) {
	views, err := b.reader.Releases(ctx, f, limit)
	if err != nil {
		return nil, err
	}
	return b.summaries(ctx, views)
}

// triesOf returns the last mostTries tries of the same build as v, oldest first. v itself
// counts as a try. The result is empty if v is the only one.
func (b *Board) triesOf(ctx context.Context, v *coordinator.View) ([]Summary, error) {
	tries, err := b.reader.Tries(ctx, []attest.Digest{v.Release})
	ids := tries[v.Release]
	if err != nil || len(ids) <= 1 {
		return nil, err
	}
	views, err := b.reader.ReleasesOf(ctx, ids[max(0, len(ids)-mostTries):])
	if err != nil {
		return nil, err
	}
	all, err := b.summaries(ctx, views)
	slices.SortFunc(all, func(a, b Summary) int { return a.Try - b.Try })
	return all, err
}
