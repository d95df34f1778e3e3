package monitor

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// Entries returns the entries for leaves, which start at index first, and fetches their
// bodies: the signed envelope that each leaf names by digest, and the envelopes that this
// envelope refers to. A body that is missing or malformed is left out, for the reader of
// the entry to report. Entries fails only if the log is unreachable ([ErrUnreachable]) or
// ctx has ended.
func (l *Log) Entries(ctx context.Context, first int64, leaves [][]byte) ([]translog.Entry, error) {
	entries := make([]translog.Entry, len(leaves))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, leaf := range leaves {
		entries[i] = translog.Entry{Index: first + int64(i), Leaf: leaf}
		group.Go(func() error { return l.fetchBodies(ctx, &entries[i]) })
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return entries, nil
}

// fetchBodies fetches the envelope of e, and the envelopes that it refers to.
func (l *Log) fetchBodies(ctx context.Context, e *translog.Entry) error {
	digest, err := translog.BodyOf(e.Leaf)
	if err != nil {
		return nil //nolint:nilerr // not a reprosign leaf; the follower reports it
	}
	e.Envelope, err = l.optionalBody(ctx, digest)
	if err != nil || e.Envelope == nil {
		return err
	}
	for _, named := range translog.BodiesOf(e.Envelope) {
		body, err := l.optionalBody(ctx, named)
		if err != nil {
			return err
		}
		if body != nil {
			e.Bodies = append(e.Bodies, body)
		}
	}
	return nil
}

// optionalBody is like [Log.Body], but returns nil and no error if the body is missing or
// malformed. It fails only if the log is unreachable or ctx has ended.
func (l *Log) optionalBody(ctx context.Context, digest attest.Digest) (*attest.Envelope, error) {
	e, err := l.Body(ctx, digest)
	switch {
	case err == nil:
		return e, nil
	case errors.Is(err, ErrUnreachable), ctx.Err() != nil:
		return nil, fmt.Errorf("body %s: %w", digest.Short(), err)
	}
	return nil, nil // treat a malformed body as missing
}
