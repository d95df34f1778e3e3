package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// FinishPending publishes each index that an interrupted run has left pending, or discards it
// if it is refused. It then brings s up to date. Call it before you plan.
func (s *State) FinishPending(ctx context.Context) error {
	hasChanged := false
	for _, x := range s.Indexes {
		if x.damage != nil {
			continue
		}
		if _, isPending := x.repo.Pending(); isPending {
			if err := x.finishPending(ctx); err != nil {
				return err
			}
			hasChanged = true
		}
	}
	if !hasChanged {
		return nil
	}
	return s.read(ctx)
}

// finishAlone is like [IndexState.finishPending] for an opened index that is in no [State].
func (x *IndexState) finishAlone(ctx context.Context) (err error) {
	if x.evidence, err = signindex.OpenEvidence(ctx, x.client, x.site.Place().Dir, x.Suite.Name, x.site.Fetch); err != nil {
		return err
	}
	if err := x.readSite(); err != nil {
		return err
	}
	if err := x.compare(ctx); err != nil {
		return err
	}
	return x.finishPending(ctx)
}

func (x *IndexState) finishPending(ctx context.Context) error {
	progress := x.client.Progress
	pending, _ := x.repo.Pending()
	index, err := x.readWritten(pending.Path)
	if errors.Is(err, fs.ErrNotExist) {
		progress.Warnf("the index of an interrupted run was deleted from %v, and is not published", x.site.Place())
		return x.repo.Discard()
	}
	if err != nil {
		return err
	}
	// The note is the payload of the request, which another publisher may have made.
	request, err := attest.ParseIndexRequest(pending.Note)
	if err != nil {
		return fmt.Errorf("reading the request for %s: %w", pending.Path, err)
	}
	q, err := (&Edit{IndexState: x, place: x.site.Place()}).newRequest(index, signindex.NameOf(request))
	if err != nil {
		return err
	}
	q.ResumeAs(attest.SHA256(pending.Note))
	// If the request must be sent again, the coordinators take it only if it undoes nothing.
	q.Continues = &bus.IndexBase{}
	if x.Standing == served.Current || x.Standing == served.Ahead {
		q.Continues.Request = x.Last.Request
	}

	prepared := x.prepareAhead()
	result, err := q.Sign(ctx)
	prepared()
	err = x.settle(ctx, result, err, true)
	switch {
	case errors.Is(err, publisher.ErrRefused):
		progress.Warnf("the index of an interrupted run is not published: %v", err)
		return nil
	case errors.Is(err, evidence.ErrNotVerified):
		return failure.Advise(fmt.Errorf("finishing an interrupted run: %w", err), "check the setting trust; to abandon that run, delete %s", pending.Path)
	case err != nil:
		return fmt.Errorf("finishing an interrupted run, before anything else is changed: %w", err)
	}
	progress.Warnf("the index of an interrupted run is published now")
	published, err := x.repo.Packages()
	difference := history.Between(x.Format, x.Served.Entries(), published)
	result.Changes = append([]history.Update{}, difference.Updates()...) // Nil would mean unknown.
	x.warnOfHiddenFiles(difference, nil)
	x.resumed = result
	return err
}

// withResumed returns result, which may be nil, with the changes of the pending index that was
// published before it.
func (x *IndexState) withResumed(result *signindex.Result) *signindex.Result {
	resumed := x.resumed
	x.resumed = nil
	if resumed != nil && result != nil {
		result.Changes = append(resumed.Changes, result.Changes...)
	}
	return cmp.Or(result, resumed)
}
