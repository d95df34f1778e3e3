package main

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/monitor"
)

// maxListAnswer bounds one answer of a dashboard, in bytes; 50 releases have some 50 KB.
const maxListAnswer = 4 << 20

// releaseStates are the states that docs/design/states.md describes.
var releaseStates = []string{"building", "held", "agreed", "logged", "signed", "conflict", "expired", "withdrawn"}

// listing is what the flags of list say.
type listing struct {
	filter        bus.ListRequest
	since, output string
	limit         int
}

type listDocument struct {
	Schema   string           `json:"schema"`
	Releases []listedDocument `json:"releases"`
}

// listedDocument is a release in a list. The dashboard's JSON has the same members.
type listedDocument struct {
	Release      attest.Digest `json:"release"`
	Request      attest.Digest `json:"request"`
	Attempt      int           `json:"attempt"`
	Newest       attest.Digest `json:"newest"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        string        `json:"state"`
	Final        bool          `json:"final"`
	Reason       string        `json:"reason"`
	Opened       attest.Time   `json:"opened"`
	Deadline     attest.Time   `json:"deadline"`
}

func (a *app) listCommand() *cobra.Command {
	var l listing
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List releases, newest first",
		Long: `List releases, newest first: when each was opened, its state, what it is, and its id. If the setting dashboard is
set, the dashboard is asked, which needs no key. Otherwise the coordinator is asked over the bus.

This command prints what the server answers. To verify the evidence, use reprosign wait or reprosign verify.`,
		Example: `  reprosign list --state building
  reprosign list --suite stable --source hello --since 7d
  reprosign list --dashboard https://releases.example.org --limit 0 -o json`,
		Args: cobra.NoArgs,
		RunE: a.do(func(ctx context.Context, _ []string) error {
			if err := oneOf("output", l.output, "text", "json"); err != nil {
				return err
			}
			if err := oneOf("state", l.filter.State, releaseStates...); l.filter.State != "" && err != nil {
				return err
			}
			since, err := parseSince(l.since, time.Now())
			if err != nil {
				return err
			}
			if a.settings.Dashboard != "" {
				return a.list(l, since, func(next string) ([]listedDocument, string, error) { return a.listOverHTTP(ctx, l.filter, next) })
			}
			conn, err := a.connect(ctx)
			if err != nil {
				return err
			}
			defer conn.Close()
			q := l.filter
			return a.list(l, since, func(string) ([]listedDocument, string, error) { return listOverBus(ctx, conn, &q) })
		}),
	}
	f := cmd.Flags()
	f.StringVar(&l.filter.Suite, "suite", "", "only releases of this suite")
	f.StringVar(&l.filter.Source, "source", "", "only releases of this source")
	f.StringVar(&l.filter.State, "state", "", "only releases in this state, such as building or signed")
	f.StringVar(&l.since, "since", "", "only releases that were opened since then: a day such as 2027-03-01, a time in RFC 3339, or a duration such as 7d")
	f.IntVar(&l.limit, "limit", bus.MaxList, "how many releases to list; 0 lists all")
	complete(cmd, "state", releaseStates...)
	outputFlag(cmd, &l.output, "text", "json")
	a.takes(cmd, append(connection, "dashboard")...)
	return cmd
}

// parseSince reads a moment: a day, a time or how long ago it was.
func parseSince(text string, now time.Time) (attest.Time, error) {
	if text == "" {
		return 0, nil
	}
	for _, form := range []string{time.DateOnly, time.RFC3339} {
		if at, err := time.Parse(form, text); err == nil {
			return attest.At(at), nil
		}
	}
	ago, err := policy.ParseDuration(text)
	if err != nil || ago < 0 {
		return 0, failure.Usagef("--since is %q, must be a day such as 2027-03-01, a time in RFC 3339, or a duration such as 7d", text)
	}
	return attest.At(now.Add(-ago)), nil
}

// list asks for one page after the other until there are enough releases. The first page has
// no name, and behind the last one there is none.
func (a *app) list(l listing, since attest.Time, page func(next string) (found []listedDocument, more string, err error)) error {
	doc := listDocument{Schema: "reprosign/list/v1", Releases: []listedDocument{}}
	for next, more := "", true; more; more = next != "" {
		found, following, err := page(next)
		if err != nil {
			return err
		}
		if next = following; len(found) == 0 {
			break
		}
		for _, r := range found {
			if r.Opened < since || l.limit > 0 && len(doc.Releases) == l.limit {
				next = ""
				break
			}
			doc.Releases = append(doc.Releases, r.plain())
		}
	}
	if l.output == "json" {
		return a.printJSON(doc)
	}
	for _, r := range doc.Releases {
		a.print("%v  %-9s  %s %s %s (%s)  %v", r.Opened, r.State, r.Source, r.Version, r.Architecture, r.Suite, r.Release)
	}
	if len(doc.Releases) == 0 {
		a.hint("no release matches")
	}
	return nil
}

// plain takes out of a server's words what would rewrite a terminal.
func (d listedDocument) plain() listedDocument {
	for _, text := range []*string{&d.Suite, &d.Source, &d.Version, &d.Architecture, &d.State, &d.Reason} {
		*text = plain(*text)
	}
	return d
}

// listOverBus asks for the page behind the last one.
func listOverBus(ctx context.Context, conn *bus.Conn, q *bus.ListRequest) ([]listedDocument, string, error) {
	reply, err := conn.Status(ctx, bus.StatusRequest{List: q})
	if bus.KindOf(err) == bus.KindInvalid {
		return nil, "", failure.Advise(err, "a coordinator that is older than this program cannot list releases; set dashboard to the URL of the dashboard")
	}
	if err != nil {
		return nil, "", err
	}
	docs := make([]listedDocument, len(reply.List))
	for i, r := range reply.List {
		docs[i] = listedDocument{
			Release: r.Release, Request: r.Request, Attempt: r.Attempt, Newest: r.Newest, Suite: r.Suite, Source: r.Source, Version: r.Version,
			Architecture: r.Architecture, State: r.State, Final: r.Final, Reason: r.Reason, Opened: r.Opened, Deadline: r.Deadline,
		}
	}
	if len(docs) < bus.MaxList {
		return docs, "", nil
	}
	last := docs[len(docs)-1]
	q.Opened, q.Release = last.Opened, last.Release
	return docs, "more", nil
}

// listOverHTTP asks a dashboard for a page; next is the query of one that is not the first.
func (a *app) listOverHTTP(ctx context.Context, q bus.ListRequest, next string) ([]listedDocument, string, error) {
	source, err := monitor.Open(a.settings.Dashboard)
	if err != nil {
		return nil, "", failure.New(failure.Usage, fmt.Errorf("setting dashboard: %w", err))
	}
	if next == "" {
		next = "?" + url.Values{"suite": {q.Suite}, "source": {q.Source}, "state": {q.State}}.Encode()
	}
	data, err := source.Get(ctx, "api/v1/releases"+next, maxListAnswer)
	if err != nil {
		return nil, "", err
	}
	var answer struct { // among others
		Releases []listedDocument `json:"releases"`
		Next     string           `json:"next"`
	}
	if err := json.Unmarshal(data, &answer); err != nil {
		return nil, "", fmt.Errorf("%s answered with something else than releases; is it the URL of a dashboard: %w", source, err)
	}
	return answer.Releases, answer.Next, nil
}
