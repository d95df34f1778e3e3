//go:build long

package e2e_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestLongAnIndexIsSignedOnceWhereverCoordinatorsCrash(t *testing.T) {
	t.Parallel()
	left := &crashes{done: map[string]bool{}}
	a := newArchive(t, attest.IndexReport, houseOptions{coordinators: 2, store: func(s coordinator.Store) coordinator.Store { return crashing{s, left} }})
	x := written(0, packageNamed("hello"))
	a.wantSigned(t, x, a.awaitIndex(t, a.requestIndex(t, x), bus.IndexSigned))
	a.eventually(t, "crashes at 8 points", func() bool { // the last one comes after the index is stored
		left.mu.Lock()
		defer left.mu.Unlock()
		return len(left.done) == 8
	})
	if made := a.device.made.Load(); made != 2 {
		t.Errorf("the device made %d signatures, want 2", made)
	}
	var statements int
	a.eventually(t, "statement about the signatures in the log", func() bool {
		_, entries, err := a.writer.LogEntries(t.Context(), 0, 1000, bus.MaxLogBytes)
		if err != nil {
			t.Fatal(err)
		}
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

func TestLongIndexesWaitForTheSignerAndTheirTurn(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexReport, houseOptions{coordinators: 2, witnesses: 3})
	a.stopSigner()
	var requests []attest.Digest
	var indexes []index
	for i := range 3 {
		indexes = append(indexes, written(i, packageNamed("hello")))
		requests = append(requests, a.requestIndex(t, indexes[i]))
	}
	a.startSigner(t)
	for i, request := range requests {
		a.wantSigned(t, indexes[i], a.awaitIndex(t, request, bus.IndexSigned))
	}
}

func TestLongADecisionFromTheFutureIsNotLoggedAndBlocksNothing(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexReport, houseOptions{})
	a.signerAhead.Store(int64(time.Hour))
	x, next := written(0, packageNamed("hello")), written(1, packageNamed("hello"))
	request, behind := a.requestIndex(t, x), a.requestIndex(t, next)
	a.awaitReason(t, request, "the signer's clock is more than 5m0s ahead")
	a.awaitReason(t, behind, "an earlier request for this index, which is not signed yet: the signer's clock")
	a.signerAhead.Store(0)
	a.wantSigned(t, x, a.awaitIndex(t, request, bus.IndexSigned))
	a.wantSigned(t, next, a.awaitIndex(t, behind, bus.IndexSigned))
}
