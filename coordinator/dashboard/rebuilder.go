package dashboard

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/words"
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

// silentAfter is how long a rebuilder may leave a release unanswered before it is shown as
// silent. This applies only if another rebuilder has answered that release, and this one
// has answered no newer release. Heartbeats can overrule the result; see addAgents.
const silentAfter = time.Hour

// RebuilderSummary holds a rebuilder's status, and statistics about its answers to the
// newest releases of all suites.
type RebuilderSummary struct {
	Name          string          `json:"name"`
	Operator      string          `json:"operator"`
	Architectures []string        `json:"architectures,omitzero"`
	Status        RebuilderStatus `json:"status"`
	LastAnswer    attest.Time     `json:"lastAnswer,omitzero"`
	Waiting       int             `json:"waiting"`               // open releases that it has not answered
	WaitingSince  attest.Time     `json:"waitingSince,omitzero"` // when the oldest of them was opened
	Building      int             `json:"building"`              // releases that it is building now
	Seen          attest.Time     `json:"seen,omitzero"`         // time of the latest heartbeat of any agent
	Agents        []Agent         `json:"agents"`                // its processes that were seen recently, or else the last one
	Answers       int             `json:"answers"`               // how many of the newest releases it has answered
	// Agrees, Differs, Failed and Trouble divide the answers by their result. A result that
	// the embargo still keeps secret is not counted.
	Agrees  int            `json:"agrees"`
	Differs int            `json:"differs"`                // including answers of an operator that cast two different votes
	Failed  int            `json:"failed"`                 // the source did not build
	Trouble int            `json:"trouble"`                // faults of its machine or network
	Median  policy.Seconds `json:"medianSeconds,omitzero"` // from the opening to the answer
	Slow    policy.Seconds `json:"slowSeconds,omitzero"`   // the 95th percentile of that time
}

// Agent is the last heartbeat of one of a rebuilder's processes. None of it is signed.
type Agent struct {
	Name     string                  `json:"name"`
	Status   coordinator.AgentStatus `json:"status"`
	Seen     attest.Time             `json:"seen"`
	Next     attest.Time             `json:"next,omitzero"` // the next run of a scheduled agent
	Building int                     `json:"building"`      // number of releases
	// Older agents do not report the following fields.
	Version string `json:"version,omitzero"`
	// how many builds it can run at once
	Slots     int    `json:"slots,omitzero"`
	FreeBytes *int64 `json:"freeBytes,omitzero"` // on the fullest of its disks
}

func agentsOf(w coordinator.WorkView, now attest.Time) []Agent {
	agents := make([]Agent, len(w.Agents))
	for i, a := range w.Agents {
		agents[i] = Agent{Name: a.Name, Status: a.Status(now), Seen: a.Seen, Next: a.Next, Building: a.Building, Version: a.Version, Slots: a.Slots}
		// An agent that reports no slots is too old to report its free space, or has the
		// wrong key.
		if a.Slots > 0 {
			agents[i].FreeBytes = &a.FreeBytes
		}
	}
	return agents
}

// Look returns how the agent's status is shown.
func (a Agent) Look() look { //nolint:revive // only templates call it
	switch a.Status {
	case coordinator.AgentRunning:
		return look{"check", "running", "good"}
	case coordinator.AgentScheduled:
		return look{"clock", "scheduled", "calm"}
	case coordinator.AgentStopped:
		return look{"gap", "stopped", "calm"}
	case coordinator.AgentWrongKey:
		return look{"gap", "wrong key", "notice"}
	case coordinator.AgentMissing:
	}
	return look{"gap", "missing", "notice"}
}

// Ago says how long ago the agent was seen.
func (a Agent) Ago() string { return ago(a.Seen) }

// Free returns the agent's free disk space for display, or "" if the agent does not report
// it.
func (a Agent) Free() string {
	if a.FreeBytes == nil {
		return ""
	}
	return words.Size(*a.FreeBytes)
}

// RebuilderStatus says whether a rebuilder works.
type RebuilderStatus string

// The statuses of a rebuilder.
const (
	StatusAnswers RebuilderStatus = "answers" // it is in the newest policy, and is not silent
	StatusSilent  RebuilderStatus = "silent"  // no agent is online, or it leaves a release unanswered; see silentAfter
	StatusLeft    RebuilderStatus = "left"    // it is not in the newest policy
)

// summarizeRebuilders returns a summary for each rebuilder that is in the newest policy or
// was asked to build a release in o, sorted by operator and name.
//
// The status is found in two steps. A rebuilder is silent at first if it has left a release
// unanswered for too long. [RebuilderSummary.addAgents] then lets heartbeats overrule that.
func summarizeRebuilders(o *overview, now attest.Time) []RebuilderSummary {
	byName := map[string]*RebuilderSummary{}
	for i := range o.policy.Rebuilders {
		r := &o.policy.Rebuilders[i]
		byName[r.Key.Name()] = &RebuilderSummary{Name: r.Key.Name(), Operator: r.Operator, Architectures: r.Architectures, Status: StatusAnswers}
	}
	took := map[string][]policy.Seconds{}
	for _, r := range o.releases { // newest first
		// o.votes has an entry for each rebuilder that was asked. Its time is zero until
		// the rebuilder answers.
		anyAnswered := slices.ContainsFunc(o.votes[r.Release], func(v coordinator.VoteView) bool { return !v.At.IsZero() })
		for _, v := range o.votes[r.Release] {
			s := byName[v.Rebuilder]
			if s == nil {
				s = &RebuilderSummary{Name: v.Rebuilder, Operator: v.Operator, Status: StatusLeft}
				byName[v.Rebuilder] = s
			}
			// The rebuilder has not answered this release. The releases come newest
			// first, so WaitingSince ends as the opening of the oldest one that waits.
			if v.At.IsZero() {
				if r.State == bus.StateBuilding || r.State == bus.StateHeld {
					s.Waiting, s.WaitingSince = s.Waiting+1, r.Opened
				}
				// A rebuilder of the newest policy is silent if another rebuilder has
				// answered this release, this one has answered no newer release, and
				// silentAfter has passed since the opening.
				if anyAnswered && s.Status == StatusAnswers && s.LastAnswer < r.Opened && now > r.Opened.Add(silentAfter) {
					s.Status = StatusSilent
				}
				continue
			}
			s.countAnswer(v)
			took[v.Rebuilder] = append(took[v.Rebuilder], policy.Seconds(v.At-min(v.At, r.Opened)))
		}
	}
	all := make([]RebuilderSummary, 0, len(byName))
	for name, s := range byName {
		s.addAgents(o.work[name], now)
		s.Median, s.Slow = percentiles(took[name])
		all = append(all, *s)
	}
	slices.SortFunc(all, func(a, b RebuilderSummary) int {
		return cmp.Or(cmp.Compare(a.Operator, b.Operator), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// addAgents adds the heartbeats in w to s, and uses them to correct the status that was
// derived from the answers.
func (s *RebuilderSummary) addAgents(w coordinator.WorkView, now attest.Time) {
	s.Building = len(w.Building)
	s.Seen = w.Seen
	s.Agents = agentsOf(w, now)
	switch {
	// Keep the status of a rebuilder that has left, or whose heartbeats tell nothing.
	case s.Status == StatusLeft, !s.sendsHeartbeats():
	case !w.Online(now):
		s.Status = StatusSilent
	case s.Building > 0, w.OnSchedule(now): // slow, but working
		s.Status = StatusAnswers
	}
}

// sendsHeartbeats reports whether the rebuilder's agents send heartbeats. The oldest
// versions of the agent send none, so an answer that came long after the last heartbeat
// shows that the rebuilder now runs such a version.
func (s *RebuilderSummary) sendsHeartbeats() bool {
	return !s.Seen.IsZero() && s.LastAnswer <= s.Seen.Add(coordinator.MissingAfter)
}

func (s *RebuilderSummary) countAnswer(v coordinator.VoteView) {
	s.Answers++
	s.LastAnswer = max(s.LastAnswer, v.At)
	switch v.View {
	case policy.ViewAgrees:
		s.Agrees++
	case policy.ViewDiffers, policy.ViewEquivocated:
		s.Differs++
	case policy.ViewBuildFailed:
		s.Failed++
	case policy.ViewInfraError:
		s.Trouble++
	default: // not disclosed yet
	}
}

// percentiles sorts values in place, and returns their median and 95th percentile. Both are
// 0 if values is empty.
func percentiles(values []policy.Seconds) (median, slow policy.Seconds) {
	if len(values) == 0 {
		return 0, 0
	}
	slices.Sort(values)
	const per = 100
	return values[(len(values)-1)/2], values[(len(values)-1)*95/per]
}

// title returns the rebuilder's name with its operator, or just the name if both are the
// same, as they are after reprosign init.
func (s RebuilderSummary) title() string {
	if s.Name == s.Operator {
		return s.Name
	}
	return "Rebuilder " + s.Name + " of " + s.Operator
}

// Sentence says what a rebuilder does at the moment, without naming it, for example "has
// nothing to build".
func (s RebuilderSummary) Sentence() string {
	switch {
	case s.Status == StatusLeft:
		return "is not in the newest policy"
	case s.Status == StatusSilent:
		return s.silence()
	case s.Waiting >= recentReleases: // older releases are not counted
		return fmt.Sprintf("has at least %d releases in its queue", s.Waiting)
	case s.Building > 0:
		return fmt.Sprintf("builds %s now, and has %d in its queue", words.Count(s.Building, "release"), max(0, s.Waiting-s.Building))
	case s.Waiting > 0:
		return fmt.Sprintf("has %s in its queue, the oldest for %s", words.Count(s.Waiting, "release"), since(s.WaitingSince))
	case s.Answers == 0 && s.Seen.IsZero():
		return "has not been seen yet"
	case s.Answers == 0:
		return "has nothing to build"
	}
	return "has answered all open releases"
}

// silence returns the result of Sentence for a silent rebuilder.
func (s RebuilderSummary) silence() string {
	online := func(a Agent) bool { return a.Status.Online() }
	stopped := func(a Agent) bool { return a.Status == coordinator.AgentStopped && a.Seen == s.Seen }
	wrongKey := func(a Agent) bool { return a.Status == coordinator.AgentWrongKey }
	switch offline := s.sendsHeartbeats() && !slices.ContainsFunc(s.Agents, online); {
	case offline && slices.ContainsFunc(s.Agents, wrongKey):
		return "does not run with the policy's key"
	case offline && slices.ContainsFunc(s.Agents, stopped):
		return "was stopped " + ago(s.Seen)
	case offline:
		return "was last seen " + ago(s.Seen)
	case s.LastAnswer.IsZero():
		return "has not answered any of the newest releases"
	}
	return "has not answered for " + since(s.LastAnswer)
}

// since returns the time that has passed since t, formatted for display.
func since(t attest.Time) string {
	now := attest.At(time.Now())
	return formatDuration(policy.Seconds(now - min(now, t)))
}

func ago(t attest.Time) string { return since(t) + " ago" }
