package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// waitForHeld waits for request, for which the coordinator reports the fixture's first
// release as held. It returns the withdrawals that the coordinator has received.
func waitForHeld(t *testing.T, w *fixture, request attest.Digest) []*attest.Envelope {
	t.Helper()
	server := startCoordinator(t, w)
	testkit.Check(t, server.set(t, "held"))
	seed := filepath.Join(t.TempDir(), "seed")
	testkit.Check(t, os.WriteFile(seed, w.seeds["publisher"], 0o600))
	conn, err := bus.Connect(t.Context(), bus.Config{URL: server.url, SeedFile: seed, Identity: bus.Identity{Role: bus.RolePublisher, Name: "publisher"}})
	testkit.Check(t, err)
	defer conn.Close()

	ended := make(chan struct{})
	c := submit.Client{Client: &publisher.Client{Conn: conn, Name: "publisher", Key: w.Publisher, Deadline: time.Now().Add(waitTimeout)}}
	go func() {
		defer close(ended)
		c.Wait(t.Context(), []query.Target{query.Submitted(w.first.ID, request)}, submit.WaitOptions{Until: "signed", WithdrawHeld: true})
	}()
	<-server.waits // The client waits only after it has dealt with the dissent.
	testkit.Check(t, server.set(t, "withdrawn"))
	<-ended

	server.mu.Lock()
	defer server.mu.Unlock()
	return server.withdrawn
}

func TestTheWithdrawalOfAHeldReleaseBlocksNoFiles(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	withdrawals := waitForHeld(t, w, w.first.Request.Digest())
	if len(withdrawals) != 1 {
		t.Fatalf("got %d withdrawals, want 1", len(withdrawals))
	}
	if !testkit.Must(attest.ParseWithdrawal(withdrawals[0].Payload)).OnlyRelease {
		t.Error("the withdrawal also covers the files")
	}
}

func TestACoordinatorCannotHaveTheReleaseOfAnotherRequestWithdrawn(t *testing.T) {
	t.Parallel()
	if withdrawals := waitForHeld(t, newFixture(t), attest.Digest{1}); len(withdrawals) > 0 {
		t.Errorf("got %d withdrawals, want none", len(withdrawals))
	}
}
