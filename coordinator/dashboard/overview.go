package dashboard

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

const (
	// The numbers about all rebuilders and suites are made again when they are older than
	// overviewFresh, and not shown any more when they are older than overviewUsable.
	overviewFresh  = 5 * time.Second
	overviewUsable = 10 * time.Minute
	// recentReleases is how many releases these numbers are about.
	recentReleases = 400
	// chartDays is how many days charts show.
	chartDays = 60
)

// overview is what happened lately. Many pages show parts of it.
type overview struct {
	policy     *policy.Policy
	counts     []coordinator.DayCount
	releases   []coordinator.Listed // newest first
	votes      map[attest.Digest][]coordinator.VoteView
	due        []coordinator.Listed // open, by deadline
	complaints []coordinator.ComplaintView
	witnesses  []WitnessRecord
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
		if o.counts, err = b.reader.Days(ctx, time.Now().AddDate(0, 0, -chartDays)); err != nil {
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
		o.rebuilders = summarizeRebuilders(o, attest.At(time.Now()))
		return o, nil
	})
}

func idsOf(releases []coordinator.Listed) []attest.Digest {
	ids := make([]attest.Digest, len(releases))
	for i, r := range releases {
		ids[i] = r.Release
	}
	return ids
}
