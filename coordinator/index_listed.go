package coordinator

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// listedStore is what a [Store] implements to answer [bus.ListedAPI].
type listedStore interface {
	FileDecisions(ctx context.Context, suites []string, files []attest.Digest) ([]bus.FileDecision, error)
	ChangedFiles(ctx context.Context, suites []string, since int64) (bus.Changes, error)
	Notices(ctx context.Context, suites []string, after int64) ([]bus.Notice, error)
}

var _ bus.ListedAPI = api{}

func askListed[T any](s Store, ask func(listedStore) (T, error)) (none T, _ *bus.Error) {
	listed, ok := s.(listedStore)
	if !ok {
		return none, bus.Errorf(bus.KindInvalid, "this coordinator cannot look up the files of a repository")
	}
	found, err := ask(listed)
	return found, answer(err)
}

// FileDecisions implements [bus.ListedAPI].
func (c api) FileDecisions(ctx context.Context, suites []string, files []attest.Digest) ([]bus.FileDecision, *bus.Error) {
	return askListed(c.store, func(s listedStore) ([]bus.FileDecision, error) { return s.FileDecisions(ctx, suites, files) })
}

// ChangedFiles implements [bus.ListedAPI].
func (c api) ChangedFiles(ctx context.Context, suites []string, since int64) (bus.Changes, *bus.Error) {
	return askListed(c.store, func(s listedStore) (bus.Changes, error) { return s.ChangedFiles(ctx, suites, since) })
}

// Notices implements [bus.ListedAPI].
func (c api) Notices(ctx context.Context, suites []string, after int64) ([]bus.Notice, *bus.Error) {
	notices, err := askListed(c.store, func(s listedStore) ([]bus.Notice, error) { return s.Notices(ctx, suites, after) })
	return notices[:countFitting(notices, encodedNotice, bus.MaxMessage/2)], err
}

func encodedNotice(n bus.Notice) (size int) {
	for _, e := range slices.Concat(n.Decisions, []*attest.Envelope{n.Approval, n.Withdrawal, n.Opening}) {
		if e != nil {
			size += envelopeSize(e)
		}
	}
	return size
}
