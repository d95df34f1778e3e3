package dashboard

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

const (
	// The overview is read again after every change, so it is as old as the rest of a page.
	// overviewFresh bounds how long it is used without one, because time alone changes it too.
	overviewFresh = 5 * time.Second
	// recentReleases is how many releases these numbers are about. Their votes take most of the
	// time of a page.
	recentReleases = 100
)

// overview is what happened lately. Many pages show parts of it.
type overview struct {
	policy     *policy.Policy
	releases   []coordinator.Listed // newest first
	votes      map[attest.Digest][]coordinator.VoteView
	work       map[string]coordinator.WorkView
	rebuilders []RebuilderSummary
}

func (b *Board) overview(ctx context.Context) (*overview, error) {
	return b.recent.get(ctx, func(ctx context.Context) (*overview, error) {
		o := &overview{}
		var err error
		if o.policy, err = b.policies.newest(ctx); err != nil {
			return nil, err
		}
		if o.releases, err = b.reader.Listing(ctx, coordinator.Filter{}, recentReleases); err != nil {
			return nil, err
		}
		if o.votes, err = b.reader.VotesOf(ctx, idsOf(o.releases)); err != nil {
			return nil, err
		}
		if o.work, err = b.reader.Work(ctx); err != nil {
			return nil, err
		}
		o.rebuilders = summarizeRebuilders(o, attest.At(time.Now()))
		return o, nil
	})
}

// votesOf returns the votes of releases. It reads only those that the overview lacks.
func (o *overview) votesOf(ctx context.Context, r ListReader, releases []coordinator.Listed) (map[attest.Digest][]coordinator.VoteView, error) {
	lacking := slices.DeleteFunc(idsOf(releases), func(id attest.Digest) bool { return o.votes[id] != nil })
	others, err := r.VotesOf(ctx, lacking)
	votes := make(map[attest.Digest][]coordinator.VoteView, len(o.votes)+len(others))
	maps.Copy(votes, o.votes)
	maps.Copy(votes, others)
	return votes, err
}

func idsOf(releases []coordinator.Listed) []attest.Digest {
	ids := make([]attest.Digest, len(releases))
	for i, r := range releases {
		ids[i] = r.Release
	}
	return ids
}
