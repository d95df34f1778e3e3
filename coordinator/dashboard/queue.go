package dashboard

import (
	"context"
	"net/http"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
)

var queueParameters = parameters{
	"suite":   "only requests of this suite",
	"source":  "only requests of this source",
	"request": "only the request with this digest, even if it has ended without a release",
	"state":   "ended lists the requests that have ended without a release, newest first; queued if absent",
	"limit":   "how many requests to list, 1 to 200; 50 if absent",
	"after":   "continues a list; take the value from the field next of the previous response",
}

// queuePage lists requests that have no release: those that wait in the queue to be opened
// or, if Ended is true, those that ended there. Its JSON members have the same names as in
// [List], the list of releases.
type queuePage struct {
	Schema   string          `json:"schema"`
	Releases []queuedRequest `json:"releases"`
	Next     string          `json:"next,omitzero"`
	Filtered bool            `json:"-"`
	Ended    bool            `json:"-"`
}

// queuedRequest is a row of a queuePage.
type queuedRequest struct {
	Release      attest.Digest `json:"release"` // the request's digest, because there is no release ID yet
	Request      attest.Digest `json:"request"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Publisher    string        `json:"publisher"`
	State        bus.State     `json:"state"`
	// Final is true if the request has left the queue without a release.
	Final     bool        `json:"final"`
	Reason    string      `json:"reason"`
	Submitted attest.Time `json:"opened"`
	Position  int         `json:"position,omitzero"` // from 1, among the Length queued requests for its architecture
	Length    int         `json:"length,omitzero"`
	InLine    bool        `json:"-"` // it simply waits its turn, so the page shows Position without Reason
}

// queue lists the requests in the queue, or those that ended without a release. If a
// browser asks for one request that has been opened meanwhile, it is redirected to the
// release.
func (b *Board) queue(r *http.Request) (any, error) {
	q, err := queueParameters.read(r)
	if err != nil {
		return nil, err
	}
	limit, err := q.limit()
	if err != nil {
		return nil, err
	}
	state := bus.State(q["state"])
	f := backlog.Filter{Suite: q["suite"], Source: q["source"], Ended: state == bus.ListEnded}
	if !f.Ended && state != "" && state != bus.StateQueued {
		return nil, badRequest("The parameter state must be queued or ended.")
	}
	for name, digest := range map[string]*attest.Digest{"request": &f.Digest, "after": &f.After} {
		if q[name] != "" && digest.UnmarshalText([]byte(q[name])) != nil {
			return nil, badRequest("The parameter %s must be the digest of a request.", name)
		}
	}
	// Read one extra request to learn whether there is a next page.
	found, err := b.reader.Queued(r.Context(), f, limit+1)
	if err != nil {
		return nil, err
	}
	// A browser has asked for one request, and the queue does not have it. It may have
	// been opened as a release.
	if len(found) == 0 && !f.Digest.IsZero() && kindOf(r.URL.Path) == kindPage {
		return b.releaseOfRequest(r.Context(), f.Digest)
	}
	page := queuePage{Schema: "reprosign.queue.v1", Releases: []queuedRequest{}, Filtered: f != backlog.Filter{}, Ended: f.Ended}
	for _, request := range found[:min(len(found), limit)] {
		page.Releases = append(page.Releases, queuedRequestOf(request))
	}
	if len(found) > limit {
		page.Next = q.with("after", found[limit-1].Digest.String()).encode()
	}
	return page, nil
}

func queuedRequestOf(r backlog.Request) queuedRequest {
	return queuedRequest{
		Release: r.Digest, Request: r.Digest, Suite: r.Suite, Source: r.Source, Version: r.Version, Architecture: r.Architecture,
		Publisher: r.Publisher, State: r.State(), Final: !r.Waits, Reason: r.Reason(), Submitted: r.Stored, Position: r.Position, Length: r.Length,
		InLine: r.State() == bus.StateQueued && !r.Paused && r.Position > 0,
	}
}

// pageOfRequest returns a redirect for a request's digest, which the command submit prints
// as the ID of a queued request. It leads to the request's row in the queue, or else to its
// newest release.
func (b *Board) pageOfRequest(ctx context.Context, request attest.Digest) (any, error) {
	found, err := b.reader.Queued(ctx, backlog.Filter{Digest: request}, 1)
	if err != nil {
		return nil, err
	}
	if len(found) > 0 {
		return link("/queue?request=" + request.String()), nil
	}
	return b.releaseOfRequest(ctx, request)
}

func (b *Board) releaseOfRequest(ctx context.Context, request attest.Digest) (any, error) {
	newest, err := b.reader.NewestOf(ctx, request)
	if err != nil {
		return nil, err
	}
	return link("/releases/" + newest.String()), nil
}
