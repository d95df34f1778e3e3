package submit

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/query"
)

// release is a release on the display. The coordinator does not report when a rebuilder
// started, so durations count from when the display first saw each change.
type release struct {
	last       *query.Release
	state      phase
	rebuilders map[string]phase
}

// phase is the current activity of a release or a rebuilder, with its start time.
type phase struct {
	activity string
	since    time.Time
}

// advance returns a phase for activity that starts now, or p if the activity has not
// changed.
func (p phase) advance(activity string) phase {
	if activity == p.activity {
		return p
	}
	return phase{activity, time.Now()}
}

func (p phase) age() time.Duration { return time.Since(p.since).Round(time.Second) }

// update records the latest status of the release. A new attempt has another release ID,
// and restarts all durations.
func (r *release) update(latest *query.Release) {
	if r.last == nil || r.last.Release != latest.Release {
		*r = release{rebuilders: map[string]phase{}}
	}
	r.last = latest
	r.state = r.state.advance(string(latest.State))
	for _, v := range latest.Votes {
		activity := v.View
		if pending(v) {
			// Now is what the rebuilder's heartbeats report, such as "building".
			activity = cmp.Or(v.Now, "no answer")
		}
		r.rebuilders[v.Rebuilder] = r.rebuilders[v.Rebuilder].advance(activity)
	}
}

func pending(v query.Vote) bool { return policy.View(v.View) == policy.ViewPending }

// lines returns the state, a line for each rebuilder, and the reason for the wait.
func (r *release) lines(width int) []string {
	lines := []string{fmt.Sprintf("%s %s: %s for %v", r.last.Release.Short(), r.last.Title(), r.state.activity, r.state.age())}
	longest := 0
	for _, v := range r.last.Votes {
		longest = max(longest, len(voter(v)))
	}
	for _, v := range r.last.Votes {
		p := r.rebuilders[v.Rebuilder]
		line := fmt.Sprintf("  %-*s  %s", longest, voter(v), p.activity)
		if pending(v) {
			line += fmt.Sprintf(" for %v", p.age())
		}
		lines = append(lines, line)
	}
	return append(lines, words.Fill("  ", "  ", strings.Fields(r.last.Reason), "", width-1)...)
}

// voter returns the name of v's operator, followed by the rebuilder's name if that differs.
func voter(v query.Vote) string {
	if v.Rebuilder == v.Operator {
		return v.Operator
	}
	return v.Operator + " (" + v.Rebuilder + ")"
}
