package dashboard

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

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
