package dashboard

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// rebuilderReleases is how many releases the page of a rebuilder looks at.
	rebuilderReleases = 100
	// maxListedAnswers limits the lists [Rebuilder].Apart and [Rebuilder].Newest.
	maxListedAnswers = 30
)

// Rebuilders holds the contents of the page about all rebuilders.
type Rebuilders struct {
	Schema     string             `json:"schema"`
	Releases   int                `json:"releases"` // how many of the newest releases the statistics cover
	Rebuilders []RebuilderSummary `json:"rebuilders"`
}

// agentRow is a row in the table of agents, the processes of rebuilders.
type agentRow struct {
	Agent

	Of string // its rebuilder; empty on that rebuilder's own page
}

func appendAgents(rows []agentRow, agents []Agent, rebuilder string) []agentRow {
	for _, a := range agents {
		rows = append(rows, agentRow{a, rebuilder})
	}
	return rows
}

// AgentRows returns the agents of all rebuilders.
func (r Rebuilders) AgentRows() []agentRow { //nolint:revive // only templates call it
	var rows []agentRow
	for _, s := range r.Rebuilders {
		rows = appendAgents(rows, s.Agents, s.Name)
	}
	return rows
}

// Rebuilder holds the contents of the page about one rebuilder.
type Rebuilder struct {
	Schema string `json:"schema"`
	RebuilderSummary

	Key      attest.VerifierKey `json:"key,omitzero"`
	Releases int                `json:"releases"` // how many releases the statistics below cover
	// how often it agrees with each other rebuilder
	Others []Agreement `json:"agreement"`
	Open   []Answer    `json:"open"`  // releases that wait for it
	Apart  []Answer    `json:"apart"` // its newest builds that failed or differ
	// its results for the newest releases, including pending ones
	Newest []Answer `json:"newest"`
	Chart  Chart    `json:"chart"` // its answers by day
	Times  Chart    `json:"times"` // how long they took
}

// AgentRows returns the agents of the rebuilder.
func (s RebuilderSummary) AgentRows() []agentRow { //nolint:revive // only templates call it
	return appendAgents(nil, s.Agents, "")
}

// Agreement counts the releases for which both the page's rebuilder and Rebuilder built
// files (Compared), and those for which the files were the same (Equal).
type Agreement struct {
	Rebuilder string `json:"rebuilder"`
	Operator  string `json:"operator"`
	Equal     int    `json:"equal"`
	Compared  int    `json:"compared"`
}

// Answer is a rebuilder's result for one release, or the lack of one.
type Answer struct {
	Release      attest.Digest  `json:"release"`
	Source       string         `json:"source"`
	Version      string         `json:"version"`
	Architecture string         `json:"architecture"`
	Suite        string         `json:"suite"`
	View         policy.View    `json:"view"`
	Opened       attest.Time    `json:"opened"`
	At           attest.Time    `json:"at,omitzero"`
	Took         policy.Seconds `json:"tookSeconds,omitzero"`
	Now          Doing          `json:"now,omitzero"`   // its activity, while the release waits for it
	Cause        attest.Cause   `json:"cause,omitzero"` // of a fault of its machine or a failed download
	Compared     bool           `json:"-"`              // its statement is public, and so is the page that compares the builds

	ended bool // the release is no longer being built
	alone bool // no other rebuilder built the same files
}

// Look returns how the answer is shown.
func (a Answer) Look() look { //nolint:revive // only templates call it
	if a.View == policy.ViewPending && a.ended {
		return look{"gap", "no answer", "calm"}
	}
	if a.View == policy.ViewAgrees && a.alone {
		return lookOfOnlyBuild
	}
	return lookOfVote(Vote{View: a.View, Cause: a.Cause, Now: a.Now})
}

func rebuilderURL(name string) string { return "/rebuilders/" + url.PathEscape(name) }

func (b *Board) rebuilders(r *http.Request) (any, error) {
	o, err := b.overview(r.Context())
	if err != nil {
		return nil, err
	}
	return Rebuilders{Schema: "reprosign.rebuilders.v1", Releases: len(o.releases), Rebuilders: o.rebuilders}, nil
}

func (b *Board) rebuilder(r *http.Request) (any, error) {
	name := r.PathValue("rebuilder")
	o, err := b.overview(r.Context())
	if err != nil {
		return nil, err
	}
	releases, err := b.reader.Listing(r.Context(), coordinator.Filter{Rebuilder: name}, rebuilderReleases)
	if err != nil {
		return nil, err
	}
	out := Rebuilder{Schema: "reprosign.rebuilder.v1", Releases: len(releases), Others: []Agreement{}, Open: []Answer{}, Apart: []Answer{}, Newest: []Answer{}}
	i := slices.IndexFunc(o.rebuilders, func(s RebuilderSummary) bool { return s.Name == name })
	switch {
	case i >= 0:
		out.RebuilderSummary = o.rebuilders[i]
	// The rebuilder is neither in the newest policy nor in a recent release, but older
	// releases invited it.
	case len(releases) > 0:
		out.RebuilderSummary = RebuilderSummary{Name: name, Status: StatusLeft, Agents: []Agent{}}
	default:
		return nil, errNoRebuilder
	}
	for _, known := range o.policy.Rebuilders {
		if known.Key.Name() == name {
			out.Key = known.Key
		}
	}
	votes, err := o.votesOf(r.Context(), b.reader, releases)
	if err != nil {
		return nil, err
	}
	out.addAnswers(releases, votes, o.work, time.Now())
	return out, nil
}

// addAnswers fills in the lists, the agreement and the charts of p from its votes on
// releases, which must be sorted newest first. work holds the rebuilders' current activity.
func (p *Rebuilder) addAnswers(releases []coordinator.Listed, votes map[attest.Digest][]coordinator.VoteView, work map[string]coordinator.WorkView, now time.Time) {
	others := map[string]*Agreement{}
	byDay := map[string][]Answer{}
	for _, r := range releases {
		i := slices.IndexFunc(votes[r.Release], func(v coordinator.VoteView) bool { return v.Rebuilder == p.Name })
		if i < 0 {
			continue
		}
		own := votes[r.Release][i]
		p.Operator = cmp.Or(p.Operator, own.Operator)
		a := Answer{
			Release: r.Release, Source: r.Source, Version: r.Version, Architecture: r.Architecture, Suite: r.Suite,
			View: own.View, Cause: own.Cause, Opened: r.Opened, At: own.At, Compared: !own.Statement.IsZero(),
		}
		a.ended = r.State != bus.StateBuilding && r.State != bus.StateHeld
		a.alone = !slices.ContainsFunc(votes[r.Release], func(v coordinator.VoteView) bool { return v.Rebuilder != p.Name && v.Set == own.Set })
		if !own.At.IsZero() {
			a.Took = policy.Seconds(own.At - min(own.At, r.Opened))
			day := own.At.Time().Format(time.DateOnly)
			byDay[day] = append(byDay[day], a)
		}

		// Add the answer to the lists.
		switch a.View {
		case policy.ViewPending:
			if !a.ended {
				a.Now = doingOf(r.Release, p.Name, work)
				p.Open = append(p.Open, a)
			}
		case policy.ViewDiffers, policy.ViewEquivocated, policy.ViewBuildFailed, policy.ViewInfraError:
			if len(p.Apart) < maxListedAnswers {
				p.Apart = append(p.Apart, a)
			}
		default: // nothing that its operator must look at
		}
		if len(p.Newest) < maxListedAnswers {
			p.Newest = append(p.Newest, a)
		}

		// Compare its files with those of each other rebuilder. A zero Set means that a
		// rebuilder built no files, or that they are still secret.
		for _, v := range votes[r.Release] {
			if v.Rebuilder == p.Name || v.Set.IsZero() || own.Set.IsZero() {
				continue
			}
			if others[v.Rebuilder] == nil {
				others[v.Rebuilder] = &Agreement{Rebuilder: v.Rebuilder, Operator: v.Operator}
			}
			others[v.Rebuilder].Compared++
			if v.Set == own.Set {
				others[v.Rebuilder].Equal++
			}
		}
	}
	for _, o := range others {
		p.Others = append(p.Others, *o)
	}
	slices.SortFunc(p.Others, func(a, b Agreement) int { return cmp.Compare(a.Rebuilder, b.Rebuilder) })
	p.addCharts(byDay, now)
}

// addCharts sets the charts of the last 30 days: the number of answers, and how long they
// took.
func (p *Rebuilder) addCharts(byDay map[string][]Answer, now time.Time) {
	seriesViews := []policy.View{policy.ViewAgrees, policy.ViewDiffers, policy.ViewBuildFailed, policy.ViewInfraError, coordinator.Reported}
	p.Chart, p.Times = Chart{Title: "Answers by day"}, Chart{Title: "Minutes from the opening of a release to the answer, by day"}
	for i, tone := range []string{"good", "notice", "calm", "dim", "near"} {
		p.Chart.Series = append(p.Chart.Series, ChartSeries{lookOfView(seriesViews[i]).Word, tone})
	}
	p.Times.Series = []ChartSeries{{"median", "near"}, {"added by the 95th percentile", "calm"}}
	const days = 30
	for i := range days {
		day := now.UTC().AddDate(0, 0, i+1-days).Format(time.DateOnly)
		values := make([]int, len(seriesViews))
		var took []policy.Seconds
		for _, a := range byDay[day] {
			took = append(took, a.Took)
			if at := slices.Index(seriesViews, a.View); at >= 0 {
				values[at]++
			} else {
				values[1]++ // count an equivocation as differing
			}
		}
		median, p95 := percentiles(took)
		minutes := func(s policy.Seconds) int { return int((s.Duration() + time.Minute - 1) / time.Minute) }
		p.Chart.Columns = append(p.Chart.Columns, ChartColumn{day, values})
		p.Times.Columns = append(p.Times.Columns, ChartColumn{day, []int{minutes(median), minutes(p95) - minutes(median)}})
	}
}

var errNoRebuilder = &problem{
	http.StatusNotFound, "No such rebuilder", "No policy or release names this rebuilder. The page Rebuilders lists all rebuilders.",
}
