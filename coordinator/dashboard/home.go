package dashboard

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/health"
)

const (
	// mostNotices bounds the notices of one kind on the first page.
	mostNotices = 5
	// mostCharts is how many suites have a chart on the first page. All have one on their own.
	mostCharts = 4
	// newestReleases is how many releases the first page lists.
	newestReleases = 10
	// noticesLast is how long something is worth a notice after it happened.
	noticesLast = 7 * 24 * time.Hour
)

// Home holds the contents of the first page.
type Home struct {
	Schema    string       `json:"schema"`
	Attention []Notice     `json:"attention"` // what somebody should look at
	Suites    []SuiteShare `json:"suites"`
	Charts    []Chart      `json:"charts"` // of the first suites
	Newest    []Summary    `json:"newest"`
}

// Notice points to something that needs attention.
type Notice struct {
	What string `json:"what"`
	Text string `json:"text"`
	Link string `json:"link"` // URL with the details
	// Advice says what the operators have to do. Commands are in backquotes.
	Advice string `json:"advice,omitzero"`
}

// SuiteShare is how many of the finished releases of a suite were signed, of those that were
// opened lately.
type SuiteShare struct {
	Name   string `json:"name"`
	Signed int    `json:"signed"`
	Ended  int    `json:"ended"` // signed or not
	Open   int    `json:"open"`
}

// Percent returns the share as a whole number, rounded down so that only all are 100.
func (s SuiteShare) Percent() int {
	const per = 100
	return per * s.Signed / max(1, s.Ended)
}

// home shows the first page. Links from before there was one show the list of releases.
func (b *Board) home(r *http.Request) (any, error) {
	if r.URL.Path == "/" && r.URL.RawQuery != "" {
		return link("/releases?" + r.URL.RawQuery), nil
	}
	o, err := b.overview(r.Context())
	if errors.Is(err, errNoPolicyYet) { // programs ask this page whether the dashboard works
		o, err = &overview{policy: &policy.Policy{}}, nil
	}
	if err != nil {
		return nil, err
	}
	newest, err := b.reader.Releases(r.Context(), coordinator.Filter{}, newestReleases)
	if err != nil {
		return nil, err
	}
	h := Home{
		Schema: "reprosign.home.v1", Attention: attention(o, b.findings(r.Context()), attest.At(time.Now())), Suites: sharesOf(o.counts),
		Charts: []Chart{}, Newest: []Summary{},
	}
	for _, s := range h.Suites[:min(mostCharts, len(h.Suites))] {
		h.Charts = append(h.Charts, chartOfDays(o.counts, s.Name, chartDays, time.Now()))
	}
	for _, v := range newest {
		h.Newest = append(h.Newest, summarize(v))
	}
	return h, nil
}

func sharesOf(counts []coordinator.DayCount) []SuiteShare {
	shares := []SuiteShare{}
	for _, c := range counts {
		i := slices.IndexFunc(shares, func(s SuiteShare) bool { return s.Name == c.Suite })
		if i < 0 {
			i, shares = len(shares), append(shares, SuiteShare{Name: c.Suite})
		}
		switch c.State {
		case coordinator.Signed:
			shares[i].Signed, shares[i].Ended = shares[i].Signed+c.N, shares[i].Ended+c.N
		case coordinator.Building, coordinator.Held, coordinator.Agreed:
			shares[i].Open += c.N
		case coordinator.Logged, // not signed yet, or in a suite without certificates
			coordinator.Conflict, coordinator.Expired, coordinator.Withdrawn:
			shares[i].Ended += c.N
		}
	}
	slices.SortFunc(shares, func(a, b SuiteShare) int { return b.Signed + b.Ended - a.Signed - a.Ended })
	return shares
}

// attention collects what somebody should look at, the most urgent first.
func attention(o *overview, findings []health.Finding, now attest.Time) []Notice {
	notices := []Notice{}
	add := func(what, link, format string, args ...any) {
		notices = append(notices, Notice{What: what, Text: fmt.Sprintf(format, args...), Link: link})
	}
	if o.policy.Serial == 0 {
		add("Policy", "/log", "%s", errNoPolicyYet.Text)
	} else {
		for _, f := range health.Merge(health.OfPolicy(o.policy, now.Time()), findings) {
			if f.ForEverybody() {
				notices = append(notices, noticeOf(f, o.policy.Serial))
			}
		}
	}
	for _, c := range o.complaints {
		if c.At.Add(noticesLast) > now {
			about := "a release"
			if i := slices.IndexFunc(o.releases, func(r coordinator.Listed) bool { return r.Release == c.Release }); i >= 0 {
				about = o.releases[i].Source + " " + o.releases[i].Version
			}
			add("Complaint", "/releases/"+c.Release.String()+"#complaints", "%s of %s has proved that the decision on %s leaves out one of its statements.", c.Rebuilder, c.Operator, about)
		}
	}
	for _, r := range o.rebuilders {
		if r.Status == StatusSilent {
			add("Silent rebuilder", rebuilderURL(r.Name), "%s of %s %s.", r.Name, r.Operator, r.Sentence())
		}
	}
	for _, w := range o.witnesses {
		if w.Late() {
			add("Late witness", "/log#witnesses", "%s of %s cosigned none of the last %d checkpoints.", w.Name, w.Operator, w.Checkpoints)
		}
	}
	for _, r := range o.due {
		if left := r.Deadline - min(r.Deadline, now); 4*left < r.Deadline-r.Opened {
			add("Near deadline", "/releases/"+r.Release.String(), "%s %s (%s) needs more builds before %s.", r.Source, r.Version, r.Architecture,
				r.Deadline.Time().Format("2006-01-02 15:04 UTC"))
		}
	}
	notices = append(notices, dissent(o, now)...)
	conflicts := 0
	for _, r := range o.releases {
		if r.State == coordinator.Conflict && r.Opened.Add(noticesLast) > now && conflicts < mostNotices {
			conflicts++
			add("Builds differ", "/releases/"+r.Release.String(), "%s %s (%s) does not reproduce yet.", r.Source, r.Version, r.Architecture)
		}
	}
	return notices
}

// dissent points to releases that were decided although some rebuilders built other files.
func dissent(o *overview, now attest.Time) []Notice {
	var notices []Notice
	for _, r := range o.releases {
		if r.State != coordinator.Signed && r.State != coordinator.Logged || r.Opened.Add(noticesLast) <= now {
			continue
		}
		var others []string
		for _, v := range o.votes[r.Release] {
			if v.View == policy.ViewDiffers || v.View == policy.ViewEquivocated {
				others = append(others, v.Rebuilder)
			}
		}
		if len(others) > 0 && len(notices) < mostNotices {
			text := fmt.Sprintf("%s %s (%s) was agreed on, but %s built other files.", r.Source, r.Version, r.Architecture, strings.Join(others, ", "))
			notices = append(notices, Notice{What: "Dissent", Text: text, Link: "/releases/" + r.Release.String()})
		}
	}
	return notices
}

// took writes a duration for people: seconds only where they matter.
func took(s policy.Seconds) string {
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
