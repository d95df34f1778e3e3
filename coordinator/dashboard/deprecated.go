package dashboard

import (
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/internal/optional"
	"github.com/reprosign/reprosign/internal/status/standing"
)

// withoutIndexes adapts a Reader that does not implement [IndexReader]. It reports no
// indexes.
//
// Like the other adapters in this file, it keeps a Reader working that was written before
// the dashboard needed these methods.
type withoutIndexes struct{ Reader }

func (withoutIndexes) Indexes(context.Context, int) ([]coordinator.IndexView, error) { return nil, nil }

func (withoutIndexes) Exemptions(context.Context) ([]coordinator.Exemption, error) { return nil, nil }

// withoutLists adapts a Reader that does not implement [ListReader]. The added methods find
// nothing.
type withoutLists struct{ IndexReader }

func (withoutLists) Packages(context.Context, coordinator.PackageFilter, int) ([]coordinator.PackageView, error) {
	return nil, nil
}

func (withoutLists) DifferingFile(context.Context, attest.Digest) (coordinator.FoundFile, error) {
	return coordinator.FoundFile{}, coordinator.ErrNotFound
}

func (withoutLists) Published(context.Context, attest.Digest) (attest.Artifacts, error) {
	return nil, nil
}

func (withoutLists) Days(context.Context, time.Time) ([]coordinator.DayCount, error) { return nil, nil }

func (withoutLists) VotesOf(context.Context, []attest.Digest, ...string) (map[attest.Digest][]coordinator.VoteView, error) {
	return map[attest.Digest][]coordinator.VoteView{}, nil
}

func (withoutLists) Listing(context.Context, coordinator.Filter, int) ([]coordinator.Listed, error) {
	return nil, nil
}

func (withoutLists) Parts(context.Context, []attest.Digest) (map[attest.Digest]string, error) {
	return map[attest.Digest]string{}, nil
}

func (withoutLists) NewestComplaints(context.Context, int) ([]coordinator.ComplaintView, error) {
	return nil, nil
}

func (withoutLists) Checkpoints(context.Context, int) ([]coordinator.CheckpointView, error) {
	return nil, nil
}

func (withoutLists) LastOfDays(context.Context, int) ([]coordinator.CheckpointView, error) {
	return nil, nil
}

func (withoutLists) NextDeadlines(context.Context, int) ([]coordinator.Listed, error) {
	return nil, nil
}

func (withoutLists) NamesLike(context.Context, string, int) ([]string, error) { return nil, nil }
func (withoutLists) EndedLast(context.Context, string, int) ([]*coordinator.View, error) {
	return nil, nil
}

func (withoutLists) ReleasesOf(context.Context, []attest.Digest) ([]*coordinator.View, error) {
	return nil, nil
}

func (withoutLists) Work(context.Context) (map[string]coordinator.WorkView, error) {
	return map[string]coordinator.WorkView{}, nil
}

func (withoutLists) Statements(context.Context, attest.Digest) (*attest.Envelope, []*attest.Envelope, error) {
	return nil, nil, coordinator.ErrNotFound
}

func (withoutLists) UpdatesAfter(context.Context, int64, int) ([]coordinator.Update, error) {
	return nil, nil
}

func (withoutLists) LastUpdate(context.Context) (int64, error) { return 0, nil }

func (withoutLists) Rebuilds(context.Context) ([]coordinator.Rebuild, error) { return nil, nil }

func (withoutLists) PackagesChanged(context.Context) (time.Time, error) { return time.Time{}, nil }

func (withoutLists) OpenReleases(context.Context) ([]coordinator.OpenRelease, error) {
	return nil, nil
}

func (withoutLists) Link(context.Context, int32) ([]byte, error) { return nil, coordinator.ErrNotFound }

// changedSentences returns the values of the old fields Gone, Added and Keys of
// [PolicyPage]. The field Changes supersedes them.
func changedSentences(before, after *policy.Policy) (gone, added, keys []string) {
	return after.Changes(before)
}

// withoutWithdrawals adapts a Reader that does not implement [WithdrawalReader]. It reports
// no withdrawals of files.
type withoutWithdrawals struct{ Reader }

func (withoutWithdrawals) FileWithdrawals(context.Context, attest.Digest, int) ([]coordinator.FileWithdrawal, error) {
	return nil, nil
}

// withoutStandings adapts a Reader that does not implement [optional.StandingReader], which
// gives the outcome for the newest version of each package. It counts each recent release
// that is not withdrawn as one package.
type withoutStandings struct{ ListReader }

func (r withoutStandings) StandingCounts(ctx context.Context, since time.Time) ([]coordinator.StandingCount, error) {
	days, err := r.Days(ctx, since)
	var counts []coordinator.StandingCount
	for _, d := range days {
		c := coordinator.StandingCount{Suite: d.Suite, Day: d.Day, Signed: d.State == coordinator.Signed, N: d.N}
		switch d.State {
		case coordinator.Signed, coordinator.Logged, coordinator.Stolen:
			c.Result = coordinator.ResultEqual
		case coordinator.Conflict:
			c.Result = coordinator.ResultDiffers
		case coordinator.Expired:
			c.Result = coordinator.ResultFailed
		case coordinator.Building, coordinator.Held, coordinator.Agreed:
			c.Result = coordinator.ResultWaiting
		case coordinator.Withdrawn:
			continue
		}
		counts = append(counts, c)
	}
	return counts, err
}

func (withoutStandings) Standings(context.Context, coordinator.Filter, int) ([]coordinator.Standing, error) {
	return nil, nil
}

func (withoutStandings) Tries(context.Context, []attest.Digest) (map[attest.Digest][]attest.Digest, error) {
	return map[attest.Digest][]attest.Digest{}, nil
}

func (r withoutStandings) LastTryCounts(ctx context.Context) (map[string]map[coordinator.State]int, error) {
	return r.Counts(ctx)
}

// withoutRates adapts a Reader that does not implement [optional.RateReader]. It does not
// know how many builds of a file were compared, so it rates a package by its result alone.
type withoutRates struct{ optional.StandingReader }

func (withoutRates) Reproductions(context.Context, []attest.Digest) (map[attest.Digest]standing.Compared, error) {
	return map[attest.Digest]standing.Compared{}, nil
}

func (r withoutRates) RatedCounts(ctx context.Context, since time.Time) ([]standing.Count, error) {
	counts, err := r.StandingCounts(ctx, since)
	var all []standing.Count
	for _, c := range counts {
		// The slices results and ratings are parallel.
		rated := ratings[slices.Index(results, c.Result)]
		all = append(all, standing.Count{Suite: c.Suite, Day: c.Day, Result: string(c.Result), Rated: string(rated), Signed: c.Signed, Insecure: c.Insecure, N: c.N})
	}
	return all, err
}

func (withoutRates) RateHistory(context.Context, int) ([]standing.Rate, error) { return nil, nil }

// withoutPublished adapts a Reader that does not implement [optional.PublishedReader]. It
// counts the newest version of each package as published.
type withoutPublished struct{ optional.RateReader }

func (r withoutPublished) PublishedCounts(ctx context.Context, since time.Time) ([]standing.Count, error) {
	return r.RatedCounts(ctx, since)
}

func (r withoutPublished) PublishedHistory(ctx context.Context, steps int) ([]standing.Rate, error) {
	return r.RateHistory(ctx, steps)
}

func (withoutPublished) PublishedVersions(context.Context, standing.PublishedFilter, int) ([]standing.PublishedVersion, error) {
	return nil, nil
}

// withoutApprovals is the fallback for a Reader that does not implement
// [optional.ApprovedReader].
type withoutApprovals struct{}

func (withoutApprovals) Approved(context.Context, coordinator.ApprovedFilter, int) ([]coordinator.ApprovedView, error) {
	return nil, nil
}

func (withoutApprovals) ApprovedSignature(context.Context, attest.Digest) ([]byte, error) {
	return nil, coordinator.ErrNotFound
}

func (withoutApprovals) ApprovedEvidence(context.Context, attest.Digest) ([]byte, error) {
	return nil, coordinator.ErrNotFound
}

// withoutNameExemptions is the fallback for a Reader that does not implement
// [optional.NameExemptionReader].
type withoutNameExemptions struct{}

func (withoutNameExemptions) NameExemptions(context.Context) ([]coordinator.NameExemption, error) {
	return nil, nil
}
