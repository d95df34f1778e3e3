//go:build e2e

package faults_test

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ETheLogGoesOnAfterAFailoverToAStandbyThatWasCutOff(t *testing.T) {
	t.Parallel()
	pair := storetest.NewPair(t)
	h := harness.Start(t, harness.Options{DSN: pair.DSN, Coordinators: 2, Witnesses: 2})
	first := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, first, harness.Build(t, "1.0", ""))
	h.AwaitState(t, first, bus.StateSigned)
	harness.Settle(t, h.DSN)
	_, sequencer, _ := h.NewCoordinator(t)
	const size = `SELECT size FROM reprosign.log_state`
	replicated := pair.Query(t, size)

	pair.CutOff(t)
	for range 2 {
		if _, err := h.PublisherConn.Submit(t.Context(), h.Publisher.Name(), h.Request(t, "2.0", nil)); bus.KindOf(err) != bus.KindUnavailable {
			t.Errorf("a request that the standby lacks: got %v, want unavailable", err)
		}
	}
	if _, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: first}); bus.KindOf(err) != bus.KindUnavailable {
		t.Errorf("signatures that the standby may lack: got %v, want unavailable", err)
	}
	testkit.Eventually(t, "a tree that only the primary has", func() bool { return pair.Query(t, size) != replicated })
	// While one replica has the lock for adding entries, the others only read the tree.
	holder := testkit.Must(pgx.Connect(t.Context(), pair.DSN))
	testkit.Must(holder.Exec(t.Context(), `SELECT pg_advisory_lock(x'726570726f6c6f67'::bigint)`))
	if err := sequencer.Drain(t.Context()); err == nil {
		t.Error("that tree was published")
	}
	testkit.Check(t, holder.Close(t.Context()))

	// If the witnesses have seen that tree, the log cannot go on.
	pair.FailOver(t)
	next := h.Submit(t, h.Request(t, "3.0", nil))
	h.VoteAll(t, next, harness.Build(t, "3.0", ""))
	h.AwaitState(t, next, bus.StateSigned)
}
