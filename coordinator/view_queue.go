package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/release/search"
	"github.com/reprosign/reprosign/internal/service/health"
)

// viewOfRequest returns the newest release of request or, if it has no release, a view of
// the request itself.
func (c *Coordinator) viewOfRequest(ctx context.Context, request attest.Digest) (*View, error) {
	newest, err := c.reader.NewestOf(ctx, request)
	if errors.Is(err, ErrNotFound) {
		return c.viewOfUnopened(ctx, request)
	}
	if err != nil {
		return nil, err
	}
	return c.reader.View(ctx, newest)
}

func (c *Coordinator) viewOfUnopened(ctx context.Context, request attest.Digest) (*View, error) {
	found, err := c.reader.Queued(ctx, backlog.Filter{Digest: request}, 1)
	if err != nil {
		return nil, err
	}
	if len(found) > 0 {
		return c.viewOf(found[0]), nil
	}
	newest, err := c.reader.NewestOf(ctx, request) // it may have been opened a moment ago
	if err != nil {
		return nil, err
	}
	return c.reader.View(ctx, newest)
}

// viewOfSource returns a queued request for source, the last one that Queued returns. If
// none is queued, it returns the source's newest release.
func (c *Coordinator) viewOfSource(ctx context.Context, source string) (*View, error) {
	found, err := c.reader.Queued(ctx, backlog.Filter{Source: source}, bus.MaxList)
	if err != nil {
		return nil, err
	}
	if len(found) > 0 {
		return c.viewOf(found[len(found)-1]), nil
	}
	newest, err := c.reader.NewestOfSource(ctx, source)
	if err != nil {
		return nil, err
	}
	return c.reader.View(ctx, newest)
}

// viewOf presents the unopened request r as a release whose ID is the request's digest, so
// that clients can follow it like any release. Opened is the time at which r was stored,
// and there is no deadline.
func (c *Coordinator) viewOf(r backlog.Request) *View {
	version := c.trust.Newest()
	v := &View{
		Release: r.Digest, Request: r.Digest, Newest: r.Digest, Attempt: 1, Suite: r.Suite, Source: r.Source, Version: r.Version,
		Architecture: r.Architecture, Publisher: r.Publisher, State: r.State(), Final: !r.Waits, Reason: r.Reason(), Code: r.Code(),
		PolicySerial: version.Serial, Policy: version.Digest, Opened: r.Stored, LogIndex: -1,
	}
	if suite, err := version.Suite(r.Suite); err == nil {
		operators := map[string]bool{}
		for _, invited := range version.Invited(suite, r.Architecture) {
			operators[invited.Operator] = true
		}
		v.Threshold = suite.Threshold
		v.Operators = len(operators)
	}
	return v
}

// listQueued serves a list request for the state queued or [bus.ListEnded].
func (c *Coordinator) listQueued(ctx context.Context, r bus.ListRequest) ([]*bus.ReleaseStatus, error) {
	found, err := c.reader.Queued(ctx, backlog.Filter{Suite: r.Suite, Source: r.Source, After: r.Release, Ended: r.State == bus.ListEnded}, bus.MaxList)
	list := make([]*bus.ReleaseStatus, len(found))
	for i, request := range found {
		list[i] = releaseStatusOf(c.viewOf(request))
	}
	return list, err
}

// searchQueued returns the queued requests that match q by a prefix of their digest, or by
// source name and version.
func (c *Coordinator) searchQueued(ctx context.Context, q search.Query) ([]bus.Match, error) {
	// A query without a digest prefix needs a source name, and a package URL matches no
	// request.
	if q.Prefix == "" && (q.Name == "" || q.URL.Type != "") {
		return nil, nil
	}
	found, err := c.reader.Queued(ctx, backlog.Filter{Prefix: q.Prefix, Source: q.Name, Version: q.Version}, bus.MaxList)
	slices.Reverse(found) // within an architecture, the end of the queue comes first
	return c.matchesOf(q, found), err
}

// searchEnded is like [Coordinator.searchQueued] for requests that ended without a release.
// A name without a version matches none of them, because such a query means the highest
// version.
func (c *Coordinator) searchEnded(ctx context.Context, q search.Query) ([]bus.Match, error) {
	// A query without a digest prefix needs a version, and a package URL matches no
	// request.
	if q.Prefix == "" && (q.Version == "" || q.URL.Type != "") {
		return nil, nil
	}
	found, err := c.reader.Queued(ctx, backlog.Filter{Prefix: q.Prefix, Source: q.Name, Version: q.Version, Ended: true}, bus.MaxList)
	return c.matchesOf(q, found), err
}

func (c *Coordinator) matchesOf(q search.Query, found []backlog.Request) []bus.Match {
	matches := make([]bus.Match, len(found))
	for i, r := range found {
		m := bus.Match{
			By: bus.MatchedSource, Release: r.Digest, Request: r.Digest, Suite: r.Suite, Source: r.Source, Version: r.Version,
			Architecture: r.Architecture, Part: r.Part, State: r.State(), Opened: r.Stored, Insecure: c.trust.Newest().Insecure,
		}
		if q.Prefix != "" {
			m.By = bus.MatchedRequest
			m.Digest = r.Digest
		}
		matches[i] = m
	}
	return matches
}

// examineQueue reports the length of each architecture's queue.
func (e *Examiner) examineQueue(ctx context.Context) ([]health.Finding, error) {
	queues, err := e.config.Reader.Queues(ctx)
	if err != nil || len(queues) == 0 {
		return nil, err
	}
	remedy, err := e.remedyForQueue(ctx)
	if err != nil {
		return nil, err
	}
	var parts []string
	for _, q := range queues {
		parts = append(parts, fmt.Sprintf("%s for %s, the oldest since %v", words.Count(q.Length, "request"), q.Architecture, q.Oldest))
	}
	return []health.Finding{{
		Level: health.Note, Topic: health.Releases, Name: "queue", Text: "queued: " + strings.Join(parts, "; "),
		Advice: "`reprosign list --state queued` shows their positions; " + remedy,
	}}, nil
}

// remedyForQueue returns advice on shortening the queue: a higher quota if a publisher's
// limit on open releases holds a request back, and otherwise more build slots on the
// rebuilders.
func (e *Examiner) remedyForQueue(ctx context.Context) (string, error) {
	state, err := e.config.Store.Backlog(ctx)
	if err != nil {
		return "", err
	}
	atQuota := state.AtQuota(e.config.Trust.Newest())
	if len(atQuota) == 0 {
		return "they wait for the rebuilders, so more slots open them sooner", nil
	}
	return "the quota of " + strings.Join(atQuota, ", ") + " is full; if the rebuilders have room, a higher quota opens them sooner", nil
}
