package main

import (
	"context"
	"errors"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
)

// inquiryTimeout bounds the questions beside the wait for a comparison: the result of the command is known already.
const inquiryTimeout = 20 * time.Second

func (a *app) inquiry(conn *bus.Conn) query.Inquiry {
	return query.Inquiry{Conn: conn, Dashboard: a.settings.Dashboard}
}

// explainResults adds cause and page to the results of releases that will not be signed. It waits
// for their comparisons for at most [query.ComparisonWait], and not beyond the client's deadline.
func (a *app) explainResults(ctx context.Context, c *publisher.Client, results []publisher.WaitResult) []publisher.WaitResult {
	timeout := max(0, min(query.ComparisonWait, time.Until(c.Deadline)))
	ctx, cancel := context.WithTimeout(ctx, timeout+inquiryTimeout)
	defer cancel()
	q := a.inquiry(c.Conn)
	q.Until = time.Now().Add(timeout)
	q.Waiting = func(d *query.Release) {
		a.waitingOn(d.Title(), "it will not be signed; waiting at most "+timeout.Round(time.Second).String()+" for the comparison of its files")
	}
	for i := range results {
		r := &results[i]
		r.Err = explainError(ctx, q, r.Err)
		if ended, ok := errors.AsType[*query.NotSignedError](r.Err); ok {
			r.Release = ended.Release
		}
	}
	return results
}

// explainError adds cause and page to the error about a release that will not be signed, and
// returns other errors as they are.
func explainError(ctx context.Context, q query.Inquiry, err error) error {
	ended, ok := errors.AsType[*query.NotSignedError](err)
	if !ok {
		return err
	}
	// A failure takes only the explanation away, and the hint then names reprosign explain.
	if d, _ := q.Release(ctx, ended.Release); d != nil && d.EndedUnsigned() {
		return d.NotSigned()
	}
	return err
}

// printOutcome prints the likely cause and the page of a release, if they are known.
func (a *app) printOutcome(d *query.Release) {
	switch {
	case d.Cause != "":
		a.print("  cause     %s", d.Cause)
	case d.Differences != nil && d.Differences.NotCompared != "":
		a.print("  cause     unknown. %s", d.Differences.NotCompared)
	}
	if d.Page != "" {
		a.print("  page      %s", d.Page)
	}
}
