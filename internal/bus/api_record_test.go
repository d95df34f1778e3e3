package bus_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var anyRecord = bus.IndexRecordQuery{Index: bus.IndexName{Suite: "stable", Index: "main"}}

// signingBetweenPages is a coordinator whose index is signed again after the first page of its record.
type signingBetweenPages struct {
	bus.Coordinator

	pages atomic.Int32
}

func (c *signingBetweenPages) IndexRecord(_ context.Context, q bus.RecordRequest) (bus.RecordPage, *bus.Error) {
	if c.pages.Add(1) == 1 {
		return bus.RecordPage{Through: 1, Spans: slices.Repeat([]indexrecord.Span{spanUntil(0)}, bus.MaxSpans)}, nil
	}
	if q.Skip > 0 {
		return bus.RecordPage{Through: 2}, nil
	}
	return bus.RecordPage{Through: 2, Spans: []indexrecord.Span{spanUntil(2)}}, nil
}

func spanUntil(left int64) indexrecord.Span {
	s := indexrecord.Span{Entered: 1, Left: left}
	s.SHA256 = digestOf("file")
	s.Relations = digestOf("relations")
	return s
}

func TestARecordThatChangesBetweenPagesIsReadAgain(t *testing.T) {
	t.Parallel()
	h, ctx := startTestBus(t), timeoutContext(t)
	c, p := h.Connect(t, one), h.Connect(t, press)
	run(t, func(ctx context.Context) error { return c.ServeAPI(ctx, &signingBetweenPages{}) })
	deadline, _ := ctx.Deadline()
	p.RepeatUntil(deadline) // until the service is there
	got, err := p.IndexRecord(ctx, anyRecord)
	testkit.Check(t, err)
	if want := []indexrecord.Span{spanUntil(2)}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestTheRecordOfAnAbsentCoordinatorIsUnavailable(t *testing.T) {
	t.Parallel()
	_, err := startTestBus(t).Connect(t, press).IndexRecord(timeoutContext(t), anyRecord)
	if bus.KindOf(err) != bus.KindUnavailable {
		t.Errorf("got %v, want it unavailable", err)
	}
}
