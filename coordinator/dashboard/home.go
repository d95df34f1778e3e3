package dashboard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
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

const (
	// historySteps is the number of intervals into which the chart of the reproducibility
	// rate divides its time span.
	historySteps = 120
	// lastStep is the width, in SVG units, that the chart reserves for the newest rate.
	lastStep = 40
)

// describePackages returns the first half of the home page's headline: how many published
// packages of all suites are reproducible, and how many the rate leaves out because they
// were withdrawn, not rebuilt, or built only once.
//
// For example: "3 of 4 packages are reproducible, and 1 more was withdrawn".
func describePackages(suites []SuiteShare) string {
	if len(suites) == 0 {
		return "There are no packages yet"
	}
	var reproduced, rated, publisherDiffers, once, notRebuilt, withdrawn int
	for _, s := range suites {
		reproduced += s.Published.Reproduced
		rated += s.Published.Rated()
		publisherDiffers += s.Published.PublisherDiffers
		once += s.Published.BuiltOnce
		notRebuilt += s.Published.NotRebuilt
		withdrawn += s.Published.Withdrawn
	}
	var clauses []string
	if rated > 0 {
		verb := "are"
		if reproduced == 1 || rated == 1 {
			verb = "is"
		}
		rate := fmt.Sprintf("%d of %s %s reproducible", reproduced, words.Count(rated, "package"), verb)
		// The rebuilders agreed on such a package, and only the publisher's build differs,
		// so its source may well be reproducible.
		if publisherDiffers > 0 {
			rate += " as published"
		}
		clauses = append(clauses, rate)
	}
	for _, other := range []ratingCount{{pkgstatus.RatedWithdrawn, withdrawn}, {pkgstatus.RatedNotRebuilt, notRebuilt}, {pkgstatus.RatedBuiltOnce, once}} {
		switch {
		case other.N == 0:
		case len(clauses) == 0:
			clauses = append(clauses, words.Plural(other.N, "package was ", "packages were ")+lookOfRating(other.Rating).Word)
		default:
			clauses = append(clauses, words.Plural(other.N, "more was ", "more were ")+lookOfRating(other.Rating).Word)
		}
	}
	last := len(clauses) - 1
	switch {
	case last < 0:
		return "No package is published yet"
	case last > 0:
		clauses[last] = "and " + clauses[last]
	}
	return strings.Join(clauses, ", ")
}

// describeRebuilders returns the second half of the headline: how many rebuilders of the
// newest policy are online.
func describeRebuilders(o *overview, now attest.Time) string {
	var all, online int
	for _, r := range o.rebuilders {
		if r.Status == StatusLeft {
			continue
		}
		all++
		// The oldest versions of the rebuilder send no heartbeats, so only a recent answer
		// shows that they run.
		answeredRecently := !r.sendsHeartbeats() && now < r.LastAnswer.Add(silentAfter)
		if answeredRecently || o.work[r.Name].Online(now) {
			online++
		}
	}
	switch {
	case online == 0:
		return "no rebuilder is online"
	case all == 1:
		return "the only rebuilder is online"
	case online == 1:
		return fmt.Sprintf("1 of %d rebuilders is online", all)
	case online < all:
		return fmt.Sprintf("%d of %d rebuilders are online", online, all)
	case all == 2:
		return "both rebuilders are online"
	}
	return fmt.Sprintf("all %d rebuilders are online", all)
}

// rateHistory is the reproducibility rate over time, oldest first. Last and When panic if
// it is empty.
type rateHistory []pkgstatus.Rate

// Last returns the newest rate.
func (h rateHistory) Last() pkgstatus.Rate { return h[len(h)-1] }

// Drawn reports whether any rate in h counts a package, so that there is something to draw.
func (h rateHistory) Drawn() bool { return len(h) > 0 && h.path(true) != "" }

// Line returns the SVG path of the rate, in a box that is 100 high.
func (h rateHistory) Line() string { return h.path(false) }

// Area returns the SVG path of the area below the rate.
func (h rateHistory) Area() string { return h.path(true) }

// path returns an SVG path that draws each rate as a step that lasts until the next. It
// leaves a gap while no package counts. If filled is true, each step is a closed rectangle
// down to the axis.
func (h rateHistory) path(filled bool) string {
	const bottom = 100
	var path strings.Builder
	// joined is true if the previous step was drawn, so that the line continues from it.
	joined := false
	for i, r := range h {
		from, to, y := h.x(i), h.x(i+1), bottom-r.Percent()
		switch {
		case r.Packages == 0:
		case filled:
			fmt.Fprintf(&path, "M%d %dV%dH%dV%dz", from, bottom, y, to, bottom)
		case joined:
			fmt.Fprintf(&path, "V%dH%d", y, to)
		default:
			fmt.Fprintf(&path, "M%d %dH%d", from, y, to)
		}
		joined = r.Packages > 0
	}
	return path.String()
}

// x returns the horizontal position at which the step of rate i begins, or the right edge
// if i is len(h). The axis spans the time from the first rate to the last, and then leaves
// lastStep for the last rate.
func (h rateHistory) x(i int) int {
	if i == len(h) {
		return chartWidth
	}
	return int((h[i].At - h[0].At) * (chartWidth - lastStep) / max(1, h.Last().At-h[0].At))
}

// When formats t with the precision that suits the time span of the history.
func (h rateHistory) When(t attest.Time) string {
	const hour, week = 3600, 7 * 24 * 3600
	span := h.Last().At - h[0].At
	switch {
	case span > week:
		return t.Time().Format("2006-01-02")
	case span > hour:
		return t.Time().Format("2006-01-02 15:04 UTC")
	}
	return t.Time().Format("2006-01-02 15:04:05 UTC")
}
