//go:build e2e

package cycle_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EAnIndexIsSignedOnceWhereverCoordinatorsCrash(t *testing.T) {
	t.Parallel()
	left := &crashes{done: map[string]bool{}}
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{Coordinators: 2, Store: func(s coordinator.Store) coordinator.Store { return crashing{s, left} }})
	x := harness.WriteIndex(0, harness.PackageNamed("hello"))
	a.WantSigned(t, x, a.AwaitIndex(t, a.RequestIndex(t, x), bus.IndexSigned))
	testkit.Eventually(t, "crashes at 8 points", func() bool { // the last one comes after the index is stored
		left.mu.Lock()
		defer left.mu.Unlock()
		return len(left.done) == 8
	})
	if made := a.IndexDevice.Made.Load(); made != 2 {
		t.Errorf("the device made %d signatures, want 2", made)
	}
	var statements int
	testkit.Eventually(t, "statement about the signatures in the log", func() bool {
		_, entries, err := a.Writer.LogEntries(t.Context(), 0, 1000, bus.MaxLogBytes)
		testkit.Check(t, err)
		statements = 0
		for _, e := range entries {
			if _, err := attest.ParseIndexSigned(e.Envelope.Payload); err == nil {
				statements++
			}
		}
		return statements > 0
	})
	if statements != 1 {
		t.Errorf("%d statements about the signatures are in the log, want 1", statements)
	}
}

func TestE2EIndexesWaitForTheSignerAndTheirTurn(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{Coordinators: 2, Witnesses: 3})
	a.StopSigner()
	var requests []attest.Digest
	var indexes []harness.Index
	for i := range 3 {
		indexes = append(indexes, harness.WriteIndex(i, harness.PackageNamed("hello")))
		requests = append(requests, a.RequestIndex(t, indexes[i]))
	}
	a.StartSigner(t)
	for i, request := range requests {
		a.WantSigned(t, indexes[i], a.AwaitIndex(t, request, bus.IndexSigned))
	}
}

func TestE2EADecisionFromTheFutureIsNotLoggedAndBlocksNothing(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	a.SignerAhead.Store(int64(time.Hour))
	x, next := harness.WriteIndex(0, harness.PackageNamed("hello")), harness.WriteIndex(1, harness.PackageNamed("hello"))
	request, behind := a.RequestIndex(t, x), a.RequestIndex(t, next)
	a.AwaitReason(t, request, "the signer's clock is more than 5m0s ahead")
	a.AwaitReason(t, behind, "an earlier request for this index, which is not signed yet: the signer's clock")
	a.SignerAhead.Store(0)
	a.WantSigned(t, x, a.AwaitIndex(t, request, bus.IndexSigned))
	a.WantSigned(t, next, a.AwaitIndex(t, behind, bus.IndexSigned))
}
