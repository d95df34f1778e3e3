package dashboard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/pure/level"
	"github.com/reprosign/reprosign/internal/status/standing"
)

const (
	// mostCharts is how many suites have a chart in the JSON of the first page. All have one on their own page.
	mostCharts = 4
	// newestReleases is how many releases the first page lists.
	newestReleases = 10
)

// Home holds the contents of the first page.
type Home struct {
	Schema    string       `json:"schema"`
	Insecure  bool         `json:"insecure"`       // the newest policy is marked so
	Level     *level.Level `json:"level,omitzero"` // what the policy signs and lacks, if it is marked as insecure
	Attention []Notice     `json:"attention"`      // what somebody should look at
	Suites    []SuiteShare `json:"suites"`
	Charts    []Chart      `json:"charts"` // of the first suites
	Newest    []Summary    `json:"newest"`
	Headline  string       `json:"headline"` // the rate and the rebuilders, in one sentence
	History   rateHistory  `json:"history"`  // of the rate of the newest versions, oldest first

	PublishedHistory  rateHistory                 `json:"publishedHistory"`            // of the rate that the page shows
	PublishedVersions []standing.PublishedVersion `json:"publishedVersions,omitempty"` // of the suites with few packages
	Shown             []publishedPart             `json:"-"`
	Note              *policyNote                 `json:"-"`
}

// home shows the first page. Links from before there was one show the list of releases.
func (b *Board) home(r *http.Request) (any, error) {
	if r.URL.Path == "/" && r.URL.RawQuery != "" {
		return link("/releases?" + r.URL.RawQuery), nil
	}
	h, now := Home{Schema: "reprosign.home.v1", Charts: []Chart{}}, time.Now()
	var o *overview
	var c *concerns
	// After a change everything is read again, which would take too long in sequence.
	parts, ctx := errgroup.Group{}, r.Context()
	parts.Go(func() (err error) { o, err = b.overview(ctx); return err })
	parts.Go(func() (err error) { c, err = b.concerns(ctx); return err })
	parts.Go(func() (err error) { h.History, err = b.rates.RateHistory(ctx, historySteps); return err })
	parts.Go(func() (err error) {
		h.PublishedHistory, err = b.published.PublishedHistory(ctx, historySteps)
		return err
	})
	counts, err := b.counts(ctx, now)
	findings := b.findings(ctx)
	var unsigned []Notice
	if err == nil {
		unsigned, err = b.unsignedNotices(ctx, findings, attest.At(now))
	}
	if err == nil {
		h.Newest, err = b.listed(ctx, coordinator.Filter{LastTries: true}, newestReleases)
	}
	if waitErr := parts.Wait(); err == nil {
		err = waitErr
	}
	switch {
	case errors.Is(err, errNoPolicyYet): // programs ask this page whether the dashboard works
		h.Attention = []Notice{{What: "Policy", Text: errNoPolicyYet.Text, Link: "/log"}}
	case err != nil:
		return nil, err
	default:
		h.Note = noteOn(o.policy)
		h.Level = ifInsecure(o.policy, level.Of(o.policy))
		h.Insecure, h.Attention = o.policy.Insecure, append(attentionNotices(o, c, findings, attest.At(now)), unsigned...)
	}
	h.Suites = sharesOf(counts)
	h.Shown, err = b.publishedParts(ctx, h.Suites, versionsOnHome)
	if err != nil {
		return nil, err
	}
	for _, part := range h.Shown {
		h.PublishedVersions = append(h.PublishedVersions, part.Versions...)
	}
	h.Headline = describePackages(h.Suites)
	if o != nil {
		h.Headline += "; " + describeRebuilders(o, attest.At(now))
	}
	for _, s := range h.Suites[:min(mostCharts, len(h.Suites))] {
		h.Charts = append(h.Charts, chartOfDays(counts.newest, s.Name, now))
	}
	return h, nil
}

// formatDuration writes a duration for people: seconds only where they matter.
func formatDuration(s policy.Seconds) string {
	d := s.Duration()
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%d s", s)
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d.Round(time.Minute)/time.Minute)
	}
	const day = 24 * time.Hour
	if d < 2*day {
		return fmt.Sprintf("%.1f h", d.Hours())
	}
	return plural(int(d/day), "day", "days")
}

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
	return b.overviewCache.get(ctx, func(ctx context.Context) (*overview, error) {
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
