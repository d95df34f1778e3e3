package dashboard

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

const (
	// mostCharts is how many suites have a chart on the first page. All have one on their own.
	mostCharts = 4
	// newestReleases is how many releases the first page lists.
	newestReleases = 10
)

// Home holds the contents of the first page.
type Home struct {
	Schema    string       `json:"schema"`
	Insecure  bool         `json:"insecure"`  // the newest policy is marked so
	Attention []Notice     `json:"attention"` // what somebody should look at
	Suites    []SuiteShare `json:"suites"`
	Charts    []Chart      `json:"charts"` // of the first suites
	Newest    []Summary    `json:"newest"`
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
	counts, err := b.counts(ctx, now)
	var unsigned []Notice
	if err == nil {
		unsigned, err = b.unsigned(ctx, attest.At(now))
	}
	if err == nil {
		h.Newest, err = b.listed(ctx, coordinator.Filter{LastTries: true}, newestReleases)
	}
	switch err = cmp.Or(err, parts.Wait()); {
	case errors.Is(err, errNoPolicyYet): // programs ask this page whether the dashboard works
		h.Attention = []Notice{{What: "Policy", Text: errNoPolicyYet.Text, Link: "/log"}}
	case err != nil:
		return nil, err
	default:
		h.Insecure, h.Attention = o.policy.Insecure, append(attention(o, c, b.findings(ctx), attest.At(now)), unsigned...)
	}
	h.Suites = sharesOf(counts)
	for _, s := range h.Suites[:min(mostCharts, len(h.Suites))] {
		h.Charts = append(h.Charts, chartOfDays(counts, s.Name, now))
	}
	return h, nil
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
