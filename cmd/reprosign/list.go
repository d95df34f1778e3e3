package main

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/admin/usage"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// releaseStates are the values that --state accepts. See docs/design/states.md for their
// meanings.
var releaseStates = []bus.State{
	bus.StateBuilding, bus.StateHeld, bus.StateAgreed, bus.StateLogged, bus.StateSigned,
	bus.StateConflict, bus.StateExpired, bus.StateWithdrawn, bus.StateStolen, bus.StateQueued,
}

// stateNames converts states to the values of a flag.
func stateNames(states ...bus.State) []string {
	names := make([]string, len(states))
	for i, state := range states {
		names[i] = string(state)
	}
	return names
}

// listDocument is the JSON output of reprosign list.
type listDocument struct {
	Schema   string         `json:"schema"`
	Releases []query.Listed `json:"releases"`
}

func (a *app) listCommand() *cobra.Command {
	var filter query.Filter
	var keys []string
	var since, output string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List releases, newest first",
		Long: `List releases, newest first, with the time when each was opened, its state, its name and its id. The mark insecure
means that the release's policy is marked as insecure. If a dashboard is configured, the command asks the dashboard,
which needs no key. Otherwise it asks the coordinator over the message bus.

Requests that wait in the queue have no release yet. --state queued lists them with their positions, in the order
in which they will be opened.

Use --rests-on KEY to find everything that depends on a key, for example after the key was stolen. It lists
releases, approved files and tags, indexes, exempt files and lifted withdrawals, whether they are signed or still
waiting. It also lists the files without a decision that came into an index at the request of a publisher, or under
an admin's exemption by name, and the withdrawals that the key has signed. It leaves out items that have enough other
votes or approvers, items that an admin has withdrawn, and withdrawals that were lifted.

KEY is the NAME, ROLE:NAME or verifier key of a party, or the file or fingerprint of a certificate or a tag key.
With --rests-on, --since also accepts the number of a log entry. The command then always asks the coordinator, and
lists all results.

This command prints what the server answers. To verify the evidence, use reprosign wait or reprosign verify.`,
		Example: `  reprosign list --state building
  reprosign list --suite stable --source hello --since 7d
  reprosign list --dashboard https://releases.example.org --limit 0 -o json
  reprosign list --rests-on rebuilder:gamma --since 1200 -o ids`,
		Args: cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			if err := console.OneOf("state", string(filter.State), stateNames(releaseStates...)...); filter.State != "" && err != nil {
				return err
			}
			if len(keys) > 0 {
				return a.listDependents(ctx, statement.Reliance{Keys: keys, Suite: filter.Suite, Source: filter.Source, State: string(filter.State)}, since, output)
			}
			var err error
			if filter.Since, err = parseSince(since, time.Now()); err != nil {
				return err
			}
			return a.list(ctx, filter, output)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&filter.Suite, "suite", "", "only releases of this suite")
	f.StringVar(&filter.Source, "source", "", "only releases of this source")
	f.StringVar((*string)(&filter.State), "state", "", "only releases in this state, such as building, logged (shown as decided on the dashboard) or signed")
	f.StringVar(&since, "since", "", "only releases opened since a date such as 2027-03-01, a time in RFC 3339, or a duration such as 7d")
	f.IntVar(&filter.Limit, "limit", bus.MaxList, "how many releases to list; 0 lists all")
	f.StringArrayVar(&keys, "rests-on", nil, "list everything that depends on this `KEY`; may be given several times")
	cmd.MarkFlagsMutuallyExclusive("rests-on", "limit")
	console.Complete(cmd, "state", stateNames(releaseStates...)...)
	console.OutputFlag(cmd, &output, "text", "json", "ids")
	a.addSettingFlags(cmd, append(busSettings, "dashboard")...)
	return cmd
}

// parseSince parses the value of --since: a date, an RFC 3339 time, or a duration before
// now. It returns 0 for empty text.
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
		return 0, failure.Usagef("--since is %q, must be a date such as 2027-03-01, a time in RFC 3339, or a duration such as 7d", text)
	}
	return attest.At(now.Add(-ago)), nil
}

// list prints the releases that match filter. It queries the dashboard if one is
// configured, and otherwise a coordinator.
func (a *app) list(ctx context.Context, filter query.Filter, output string) error {
	if a.settings.Dashboard != "" {
		dashboard, err := query.OpenDashboard(a.settings.Dashboard)
		if err != nil {
			return err
		}
		return a.listFrom(ctx, dashboard.List, filter, output)
	}
	conn, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	overBus := func(ctx context.Context, f query.Filter) ([]query.Listed, error) { return query.List(ctx, conn, f) }
	return a.listFrom(ctx, overBus, filter, output)
}

func (a *app) listFrom(ctx context.Context, list query.Lister, filter query.Filter, output string) error {
	releases, err := list.WithEnded(ctx, filter)
	if err != nil {
		return err
	}
	if err := a.printList(releases, output); err != nil {
		return err
	}
	if len(releases) == 0 && filter.Suite != "" {
		a.hintAtSuites(filter.Suite)
	}
	if output == "text" && (filter.State == "" || filter.State == bus.StateBuilding) {
		a.hintAtQueue(ctx, list, filter)
	}
	return nil
}

// hintAtSuites prints the suites of the trust file's policy if suite is not among them.
func (a *app) hintAtSuites(suite string) {
	serial, suites := usage.Command{Trust: a.settings.Trust}.Suites()
	if len(suites) > 0 && !slices.Contains(suites, suite) {
		a.Notef("policy %d has these suites: %s", serial, strings.Join(suites, ", "))
	}
}

// hintAtQueue prints how many matching requests wait in the queue for their release to be
// opened. It ignores errors, because the list is complete without this hint.
func (a *app) hintAtQueue(ctx context.Context, list query.Lister, filter query.Filter) {
	filter.State = bus.StateQueued
	filter.Limit = bus.MaxList
	queued, err := list(ctx, filter)
	if err != nil || len(queued) == 0 {
		return
	}
	count := words.Count(len(queued), "request")
	if len(queued) == filter.Limit {
		count = "at least " + count
	}
	a.Notef("not shown: %s in the queue; see reprosign list --state queued", count)
}

func (a *app) printList(releases []query.Listed, output string) error {
	if output == "json" {
		return a.PrintJSON(listDocument{"reprosign/list/v1", releases})
	}
	for _, r := range releases {
		if output == "ids" {
			a.Printf("%v", r.Release)
			continue
		}
		mark := ""
		if r.Insecure {
			mark = " insecure"
		}
		if r.State == bus.StateQueued {
			// The reason reads "position 3 of 7 in the queue for amd64; it is opened when
			// …".
			position, _, _ := strings.Cut(r.Reason, ";")
			mark += ", " + position
		}
		if !r.Newest.IsZero() && r.Newest != r.Release {
			mark += ", superseded by attempt " + r.Newest.Short()
		}
		// A request that has no release is listed under its own digest.
		if r.Release == r.Request && r.Final {
			mark += ", never opened"
		}
		a.Printf("%v  %-9s  %s %s %s (%s)%s  %v", r.Opened, r.State, r.Source, r.Version, r.Architecture, r.Suite, mark, r.Release)
	}
	if len(releases) == 0 {
		a.Notef("no release matches")
	}
	return nil
}

// itemsDocument is the JSON output for items of any kind, such as releases, approvals,
// indexes and withdrawals.
type itemsDocument struct {
	Schema string     `json:"schema"`
	Items  []bus.Item `json:"items"`
}

// listDependents implements reprosign list --rests-on. It prints the items that depend on
// the keys in reliance.
func (a *app) listDependents(ctx context.Context, reliance statement.Reliance, since, output string) error {
	// A plain number is the index of a log entry. Anything else is a time or a duration.
	if entry, err := strconv.ParseInt(since, 10, 64); err == nil && entry >= 0 {
		reliance.SinceEntry = entry
	} else if reliance.Since, err = parseSince(since, time.Now()); err != nil {
		return err
	}
	items, err := a.adminClient().RestsOn(ctx, reliance)
	if err != nil {
		return err
	}
	if len(items) == 0 {
		a.Notef("nothing that matches still depends on these keys")
	}
	if err := a.printItems(items, output); err != nil {
		return err
	}
	a.hintAtLift(items)
	return nil
}

// hintAtLift prints how the admins can lift (undo) the withdrawals among items. It ignores
// a withdrawal that blocks no files, because there is nothing to lift.
func (a *app) hintAtLift(items []bus.Item) {
	liftable := slices.DeleteFunc(slices.Clone(items), func(item bus.Item) bool {
		return item.Kind != bus.ItemWithdrawal || item.State == bus.StateNoFiles
	})
	if len(liftable) == 0 {
		return
	}
	// WithdrawAs returns false for a withdrawal, but its digest is the argument for
	// withdraw lift.
	newest, _ := statement.WithdrawAs(liftable[0])
	a.Hintf("a withdrawal stays in force even if its key is declared stolen; the admins lift each withdrawal that a thief has signed, such as the newest of %s with `%s`",
		words.Count(len(liftable), "withdrawal"), a.invocation().Here("withdraw", "lift", newest.String(), "--reason", "withdrawn by a thief", "--key", "KEY"))
}

// printItems prints items in the format output. The format "ids" is meant as input for
// reprosign withdraw, so it leaves out the items that cannot be withdrawn, with a warning.
func (a *app) printItems(items []bus.Item, output string) error {
	if output == "json" {
		return a.PrintJSON(itemsDocument{"reprosign/items/v1", items})
	}
	omittedIndexes := 0
	for _, item := range items {
		id, withdrawable := statement.WithdrawAs(item)
		switch {
		case output == "text":
			entry := "-"
			if item.LogIndex != nil {
				entry = strconv.FormatInt(*item.LogIndex, 10)
			}
			a.Printf("%v  entry %-6s  %-9s  %s  %v", item.At, entry, words.Plain(item.State), query.Title(item), id)
		case withdrawable:
			a.Printf("%v", id)
		case item.Kind == bus.ItemWithdrawal:
			a.Warnf("left out: the %s, %v, which the key has signed", query.Title(item), id)
		// An exemption by name lets indexes list all versions of some packages without a
		// decision. The exemption of a file is withdrawable, and was handled above.
		case item.Kind == bus.ItemExemption:
			a.Warnf("left out: the exemption by name %s, which cannot be withdrawn; it ends when the policy declares its keys stolen, and the list has its files", id.Short())
		case item.Kind == bus.ItemRollback:
			a.Warnf("left out: the rollback %s, which cannot be withdrawn; it is void when the policy declares its keys stolen", id.Short())
		// The remaining items that cannot be withdrawn are indexes.
		default:
			omittedIndexes++
		}
	}
	if omittedIndexes > 0 {
		a.Warnf("left out: %s; an index cannot be withdrawn, so publish a newer one", words.Count(omittedIndexes, "index file"))
	}
	return nil
}
