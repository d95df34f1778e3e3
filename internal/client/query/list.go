package query

import (
	"cmp"
	"context"
	"net/url"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// Filter selects releases. A zero field does not restrict the selection.
type Filter struct {
	Suite, Source string
	State         bus.State
	Since         attest.Time // earliest time of opening
	Limit         int         // the maximum number of releases to return
}

// Listed is a release in a list, or a request that has no release. A dashboard's JSON has
// the same members.
type Listed struct {
	Release attest.Digest `json:"release"`
	Request attest.Digest `json:"request"`
	// which attempt at the request this release is
	Attempt int `json:"attempt"`
	// the id of the request's newest attempt
	Newest       attest.Digest `json:"newest"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        bus.State     `json:"state"`
	// the release has ended
	Final    bool        `json:"final"`
	Reason   string      `json:"reason"`
	Opened   attest.Time `json:"opened"`
	Deadline attest.Time `json:"deadline"`
	Insecure bool        `json:"insecure,omitzero"` // its policy is marked insecure
}

func (r *Listed) clean() {
	clean(&r.Suite, &r.Source, &r.Version, &r.Architecture, (*string)(&r.State), &r.Reason)
}

// List queries a coordinator for the releases that match f, newest first. Queued requests
// come in the order of the queue instead.
func List(ctx context.Context, conn *bus.Conn, f Filter) ([]Listed, error) {
	q := bus.ListRequest{Suite: f.Suite, Source: f.Source, State: f.State}
	insecure := map[attest.Digest]bool{} // by policy
	return f.collect(func() (page []Listed, more bool, err error) {
		releases, err := conn.ListReleases(ctx, q)
		if err != nil {
			return nil, false, err
		}
		for _, r := range releases {
			if _, known := insecure[r.Policy]; !known {
				rules, err := policyOf(ctx, conn, r)
				if err != nil {
					return nil, false, err
				}
				insecure[r.Policy] = rules != nil && rules.Insecure
			}
			page = append(page, Listed{
				Release: r.Release, Request: r.Request, Attempt: r.Attempt, Newest: r.Newest, Suite: r.Suite, Source: r.Source, Version: r.Version,
				Architecture: r.Architecture, State: r.State, Final: r.Final, Reason: r.Reason, Opened: r.Opened, Deadline: r.Deadline,
				Insecure: insecure[r.Policy],
			})
			// The next page continues after the last release of this page.
			q.Opened = r.Opened
			q.Release = r.Release
		}
		return page, len(page) >= bus.MaxList, nil
	})
}

// List is like the function [List], but queries the dashboard.
func (d Dashboard) List(ctx context.Context, f Filter) ([]Listed, error) {
	path := "api/v1/releases"
	values := url.Values{"suite": {f.Suite}, "source": {f.Source}, "state": {string(f.State)}}
	if f.State == bus.StateQueued || f.State == bus.ListEnded {
		path = "api/v1/requests"
	}
	next := "?" + values.Encode()
	return f.collect(func() ([]Listed, bool, error) {
		var page struct {
			Releases []Listed `json:"releases"`
			Next     string   `json:"next"`
		}
		err := d.get(ctx, path+next, maxPage, &page)
		next = page.Next
		return page.Releases, next != "", err
	})
}

// Lister is [Dashboard.List], or [List] on a connection.
type Lister func(context.Context, Filter) ([]Listed, error)

// WithEnded calls list, and merges into the result the matching requests that have expired
// or been withdrawn before a release was opened for them.
func (list Lister) WithEnded(ctx context.Context, f Filter) ([]Listed, error) {
	all, err := list(ctx, f)
	if err != nil || !slices.Contains([]bus.State{"", bus.StateExpired, bus.StateWithdrawn}, f.State) {
		return all, err
	}
	// The server lists expired and withdrawn requests together. If f selects only one of
	// these states, the limit can only be applied after filtering.
	endedFilter := Filter{Suite: f.Suite, Source: f.Source, State: bus.ListEnded, Since: f.Since}
	if f.State == "" {
		endedFilter.Limit = f.Limit
	}
	ended, err := list(ctx, endedFilter)
	if err != nil {
		return nil, err
	}
	for _, r := range ended {
		// A request without a release has its own digest in the place of the release id.
		if r.Release == r.Request && (f.State == "" || r.State == f.State) {
			all = append(all, r)
		}
	}
	slices.SortStableFunc(all, func(a, b Listed) int { return cmp.Compare(b.Opened, a.Opened) })
	if f.Limit > 0 {
		all = all[:min(len(all), f.Limit)]
	}
	return all, nil
}

// collect calls nextPage until the list ends, or f.Since or f.Limit is reached, and returns
// the releases.
func (f Filter) collect(nextPage func() (page []Listed, more bool, err error)) ([]Listed, error) {
	var all []Listed
	for {
		page, more, err := nextPage()
		if err != nil {
			return nil, err
		}
		for _, r := range page {
			if r.Opened < f.Since && f.State == bus.StateQueued { // the queue is not in the order of time
				continue
			}
			if r.Opened < f.Since {
				return all, nil
			}
			r.clean()
			all = append(all, r)
			if len(all) == f.Limit {
				return all, nil
			}
		}
		if !more || len(page) == 0 {
			return all, nil
		}
	}
}
