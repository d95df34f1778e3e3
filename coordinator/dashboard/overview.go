package dashboard

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

const (
	// The overview is read again after every change, so it is as old as the rest of a page.
	// overviewFresh bounds how long it is used without one, because time alone changes it too.
	overviewFresh = 5 * time.Second
	// recentReleases is how many releases these numbers are about.
	recentReleases = 400
)

// overview is what happened lately. Many pages show parts of it.
type overview struct {
	policy     *policy.Policy
	releases   []coordinator.Listed // newest first
	votes      map[attest.Digest][]coordinator.VoteView
	due        []coordinator.Listed // open, by deadline
	complaints []coordinator.ComplaintView
	witnesses  []WitnessRecord
	work       map[string]coordinator.WorkView
	rebuilders []RebuilderSummary
	stuck      coordinator.Stuck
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
		if o.due, err = b.reader.NextDeadlines(ctx, mostNotices); err != nil {
			return nil, err
		}
		if o.complaints, err = b.reader.NewestComplaints(ctx, mostNotices); err != nil {
			return nil, err
		}
		if o.witnesses, err = b.witnessRecords(ctx, o.policy.Witnesses); err != nil {
			return nil, err
		}
		if o.work, err = b.reader.Work(ctx); err != nil {
			return nil, err
		}
		now := attest.At(time.Now())
		o.rebuilders = summarizeRebuilders(o, now)
		o.stuck, err = coordinator.FindStuck(ctx, b.reader, o.policy, o.work, now)
		return o, err
	})
}

func idsOf(releases []coordinator.Listed) []attest.Digest {
	ids := make([]attest.Digest, len(releases))
	for i, r := range releases {
		ids[i] = r.Release
	}
	return ids
}
