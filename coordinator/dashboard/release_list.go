package dashboard

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// pageSize is the default number of items in a list.
const pageSize = 50

// listParameters are the parameters of the list of releases.
var listParameters = parameters{
	"suite":        "only releases of this suite",
	"source":       "only releases of this source",
	"version":      "only releases of this version",
	"architecture": "only releases for this architecture",
	"rebuilder":    "only releases to which this rebuilder was invited",
	"state":        "only releases in this state",
	"result":       "only the release that counts for each package whose newest version has this result: reproduced, not-reproduced, built-once, failed, waiting, equal or differs",
	"published":    "only the release that counts for each package whose published version has this result: reproduced, not-reproduced, publisher-differs, failed, built-once or withdrawn; refused lists the refused releases",
	"tries":        "last leaves out the releases that another try replaced; all if absent",
	"since":        "only releases that were opened since this day or time",
	"until":        "only releases that were opened until the end of this day, or before this time",
	"limit":        "how many releases to list, 1 to 200; 50 if absent",
	"votes":        "true adds to each release what every invited rebuilder did",
	"before":       "continues a list; take the value from the field next of the previous response",
}

// states are all states of a release, in the order pages show them.
var states = []bus.State{
	bus.StateSigned, bus.StateLogged, bus.StateAgreed, bus.StateBuilding,
	bus.StateHeld, bus.StateConflict, bus.StateExpired, bus.StateWithdrawn, bus.StateStolen,
}

// List holds the contents of the page that lists releases, which the API also serves as
// JSON.
//
// A version can be built several times, for example with different recipes. Each of these
// releases is called a try, and the list can hide the tries that a later one has replaced.
type List struct {
	Schema   string    `json:"schema"`
	Suites   []string  `json:"suites"`
	Counts   []Count   `json:"counts"` // for Suite, or for all suites if it is empty
	Releases []Summary `json:"releases"`
	// Next is the query part of the URL of the next page, empty on the last page.
	Next string `json:"next,omitzero"`
	// The filters of the list. Empty fields have no effect.
	Suite        string    `json:"suite,omitzero"`
	State        bus.State `json:"state,omitzero"`
	Source       string    `json:"source,omitzero"`
	Version      string    `json:"version,omitzero"`
	Architecture string    `json:"architecture,omitzero"`
	Rebuilder    string    `json:"rebuilder,omitzero"`
	// Result filters by the outcome of a package's newest version, and Published by the
	// outcome of its published version.
	Result    coordinator.Result `json:"result,omitzero"`
	Published pkgstatus.Rating   `json:"published,omitzero"`
	LastTries bool               `json:"lastTries,omitzero"` // hide undecided tries that a later try follows
	Since     attest.Time        `json:"since,omitzero"`
	Until     attest.Time        `json:"until,omitzero"`
	Later     bool               `json:"-"` // not the first page

	params query // the request's parameters, for the URLs of other pages
}

// Count is the number of releases in a state.
type Count struct {
	State bus.State `json:"state"`
	N     int       `json:"n"`
}

// list serves one page of the releases that match the request's [listParameters].
func (b *Board) list(r *http.Request) (any, error) {
	q, err := listParameters.read(r)
	if err != nil {
		return nil, err
	}
	q, _ = q.lower("state", "suite", "rebuilder", "result", "published", "tries") // these are always lower case
	limit, err := q.limit()
	if err != nil {
		return nil, err
	}
	f, err := filterOf(q)
	if err != nil {
		return nil, err
	}
	// By default, the HTML page hides replaced tries. The JSON lists every release, for
	// compatibility.
	f.LastTries = q["tries"] == "last" || q["tries"] == "" && kindOf(r.URL.Path) == kindPage
	// Read one extra release to learn whether there is a next page.
	found, err := b.reader.Releases(r.Context(), f, limit+1)
	// Sources and architectures are case-sensitive, so try them in lower case only if
	// nothing matched as typed.
	if lowered, changed := q.lower("source", "architecture"); err == nil && len(found) == 0 && changed {
		q = lowered
		f.Source = lowered["source"]
		f.Architecture = lowered["architecture"]
		found, err = b.reader.Releases(r.Context(), f, limit+1)
	}
	if err != nil {
		return nil, err
	}
	count := b.reader.Counts
	if f.LastTries {
		count = b.reader.LastTryCounts
	}
	counts, err := count(r.Context())
	if err != nil {
		return nil, err
	}
	l := List{
		Schema: "reprosign.releases.v1", Suite: f.Suite, State: f.State, Source: f.Source, Version: f.Version, Architecture: f.Architecture,
		Rebuilder: f.Rebuilder, Since: f.Since, Until: f.Until, Later: !f.Before.Opened.IsZero(),
		Result: f.Result, Published: f.Published, LastTries: f.LastTries, Suites: []string{}, params: q.with("before", ""),
	}
	l.setCounts(counts)
	more := len(found) > limit
	if l.Releases, err = b.summaries(r.Context(), found[:min(len(found), limit)]); err != nil {
		return nil, err
	}
	if more {
		last := found[limit-1]
		l.Next = l.params.with("before", formatPosition(coordinator.Position{Opened: last.Opened, Release: last.Release})).encode()
	}
	// Add the votes only if the parameter "votes" asks for them.
	if votes, err := q.flag("votes"); !votes || err != nil {
		return l, err
	}
	return l, b.addVotes(r.Context(), l.Releases)
}

func filterOf(q query) (f coordinator.Filter, err error) {
	f = coordinator.Filter{
		Suite: q["suite"], Source: q["source"], Version: q["version"], Architecture: q["architecture"],
		State: bus.State(q["state"]), Rebuilder: q["rebuilder"], Result: coordinator.Result(q["result"]), Published: pkgstatus.Rating(q["published"]),
	}
	if f.Published != "" && f.Published != pkgstatus.Refused && !slices.Contains(pkgstatus.Ratings, f.Published) {
		return f, badRequest("The parameter published must be reproduced, not-reproduced, publisher-differs, failed, built-once, withdrawn or refused.")
	}
	if f.Published != "" && f.Result != "" {
		return f, badRequest("The parameters published and result cannot be combined.")
	}
	// Both lists hold valid values of Result; ratings also tells whether two builds were
	// compared.
	if f.Result != "" && !slices.Contains(results, f.Result) && !slices.Contains(ratings, f.Result) {
		return f, badRequest("The parameter result must be reproduced, not-reproduced, built-once, failed, waiting, equal or differs.")
	}
	if !slices.Contains([]string{"", "all", "last"}, q["tries"]) {
		return f, badRequest("The parameter tries must be all or last.")
	}
	if f.State != "" && !slices.Contains(states, f.State) {
		return f, badRequest("There is no such state of a release.")
	}
	if f.Since, err = q.parseTime("since", false); err != nil {
		return f, err
	}
	if f.Until, err = q.parseTime("until", true); err != nil {
		return f, err
	}
	if q["before"] != "" {
		f.Before, err = parsePosition(q["before"])
	}
	return f, err
}

// addVotes sets the Votes field of each of releases. The reader has already removed the
// digests that are still secret.
func (b *Board) addVotes(ctx context.Context, releases []Summary) error {
	ids := make([]attest.Digest, len(releases))
	for i, r := range releases {
		ids[i] = r.Release
	}
	votes, err := b.reader.VotesOf(ctx, ids)
	for i, id := range ids {
		// Without the sets of files, voteMatrix returns rows that have no cells.
		rows, _, _ := voteMatrix(&coordinator.View{Votes: votes[id]}, nil)
		releases[i].Votes = &rows
	}
	return err
}

// setCounts sets l.Suites and l.Counts from the numbers of releases by suite and state.
func (l *List) setCounts(counts map[string]map[bus.State]int) {
	sum := map[bus.State]int{}
	for suite, byState := range counts {
		l.Suites = append(l.Suites, suite)
		if l.Suite != "" && l.Suite != suite {
			continue
		}
		for state, n := range byState {
			sum[state] += n
		}
	}
	slices.Sort(l.Suites)
	for _, s := range states {
		l.Counts = append(l.Counts, Count{s, sum[s]})
	}
}

// Only returns the query part of the URL that shows only releases in this state. If the
// list shows only this state already, the URL shows all states. Either way, the URL drops
// the filters "result" and "published".
func (l List) Only(state bus.State) string {
	if state == l.State {
		state = ""
	}
	return l.params.with("state", string(state)).with("result", "").with("published", "").encode()
}

// WithTries returns the query string of the first page with the parameter "tries" set to
// which: "all" or "last".
func (l List) WithTries(which string) string { return l.params.with("tries", which).encode() }

// Newest returns the query part of the URL of the first page.
func (l List) Newest() string { return l.params.encode() }

// ResultWords returns the result by which the list is filtered, as pages call it.
func (l List) ResultWords() string {
	if slices.Contains(ratings, l.Result) {
		return lookOfResult(l.Result).Word
	}
	return string(l.Result)
}

// Filtered reports whether the list has a filter other than LastTries.
func (l List) Filtered() bool {
	return l.Suite != "" || l.Source != "" || l.State != "" || l.Version != "" || l.Architecture != "" || l.Rebuilder != "" ||
		l.Result != "" || l.Published != "" || !l.Since.IsZero() || !l.Until.IsZero()
}

// formatPosition encodes p as a paging cursor: the time in Unix seconds, a dot, and the
// release ID.
func formatPosition(p coordinator.Position) string {
	return fmt.Sprintf("%d.%v", int64(p.Opened), p.Release)
}

// parsePosition parses a cursor. It accepts only the exact form that [formatPosition]
// writes.
func parsePosition(text string) (coordinator.Position, error) {
	const decimal, bits = 10, 40
	seconds, id, _ := strings.Cut(text, ".")
	opened, err := strconv.ParseUint(seconds, decimal, bits)
	if err != nil || opened == 0 {
		return coordinator.Position{}, badRequest("The list cannot be continued from there.")
	}
	p := coordinator.Position{Opened: attest.Time(opened)}
	p.Release, err = attest.ParseDigest(id)
	if err != nil || formatPosition(p) != text {
		return coordinator.Position{}, badRequest("The list cannot be continued from there.")
	}
	return p, nil
}
