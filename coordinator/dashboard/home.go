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
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

const (
	// mostCharts limits the suites that have a chart in the home page's JSON. Every suite
	// has a chart on its own page.
	mostCharts = 4
	// newestReleases is the number of releases that the home page lists.
	newestReleases = 10
)

// Home holds the contents of the home page.
//
// It counts each package in two ways: by its newest version, and by its published
// version, which is the one that users get and may be older.
type Home struct {
	Schema    string        `json:"schema"`
	Insecure  bool          `json:"insecure"`       // the newest policy is marked as insecure
	Level     *policy.Level `json:"level,omitzero"` // what the policy signs and which safeguards it lacks; nil unless Insecure
	Attention []Notice      `json:"attention"`      // problems that need attention
	// the counts of packages by outcome, for each suite
	Suites   []SuiteShare `json:"suites"`
	Charts   []Chart      `json:"charts"` // for the first mostCharts of Suites
	Newest   []Summary    `json:"newest"`
	Headline string       `json:"headline"` // the reproducibility rate and the state of the rebuilders, in one sentence
	History  rateHistory  `json:"history"`  // the reproducibility rate of the newest versions over time, oldest first

	// PublishedHistory is like History, but for the published versions. The page shows this
	// rate.
	PublishedHistory rateHistory `json:"publishedHistory"`
	// PublishedVersions lists the published versions of the suites that have at most
	// versionsOnHome packages.
	PublishedVersions []pkgstatus.PublishedVersion `json:"publishedVersions,omitempty"`
	// for each suite, the page's section about its published versions
	Shown []publishedPart `json:"-"`
	// tells visitors about an insecure policy; nil unless Insecure
	Note *policyNote `json:"-"`
}

// home loads the home page. A request for "/" with a query is an old link to the list of
// releases, and is redirected there.
func (b *Board) home(r *http.Request) (any, error) {
	if r.URL.Path == "/" && r.URL.RawQuery != "" {
		return link("/releases?" + r.URL.RawQuery), nil
	}
	h, now := Home{Schema: "reprosign.home.v1", Charts: []Chart{}}, time.Now()
	var o *overview
	var c *concerns
	// Read concurrently. After the data has changed, all caches are empty, and reading in
	// sequence would take too long.
	group, ctx := errgroup.Group{}, r.Context()
	group.Go(func() (err error) { o, err = b.overview(ctx); return err })
	group.Go(func() (err error) { c, err = b.concerns(ctx); return err })
	group.Go(func() (err error) { h.History, err = b.reader.RateHistory(ctx, historySteps); return err })
	group.Go(func() (err error) {
		h.PublishedHistory, err = b.reader.PublishedHistory(ctx, historySteps)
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
	if waitErr := group.Wait(); err == nil {
		err = waitErr
	}
	switch {
	case errors.Is(err, errNoPolicyYet): // not an error, because programs use this page as a health check
		h.Attention = []Notice{{What: "Policy", Text: errNoPolicyYet.Text, Link: "/log"}}
	case err != nil:
		return nil, err
	default:
		h.Note = noteOn(o.policy)
		h.Level = ifInsecure(o.policy, policy.LevelOf(o.policy))
		h.Insecure, h.Attention = o.policy.Insecure, append(attentionNotices(o, c, findings, attest.At(now)), unsigned...)
	}

	// The rest is filled in even without a policy. In that case o may be nil.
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

// formatDuration formats s for display, in seconds, minutes, hours or days depending on its
// size.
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
	return words.Count(int(d/day), "day")
}

const (
	// overviewFresh limits how long the overview is cached, because it also changes with
	// time alone. [Board.Run] invalidates it earlier when the data changes.
	overviewFresh = 5 * time.Second
	// recentReleases is the number of releases in the overview. Reading their votes is the
	// slowest part of a page.
	recentReleases = 100
)

// overview holds the newest policy, the newest releases with their votes, and the state of
// the rebuilders. It is cached, because many pages show parts of it.
type overview struct {
	policy   *policy.Policy
	releases []coordinator.Listed // newest first
	votes    map[attest.Digest][]coordinator.VoteView
	// the current activity of each rebuilder, by name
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

// votesOf returns the overview's votes together with those of releases. It reads only the
// votes that the overview lacks.
func (o *overview) votesOf(ctx context.Context, r Reader, releases []coordinator.Listed) (map[attest.Digest][]coordinator.VoteView, error) {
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
