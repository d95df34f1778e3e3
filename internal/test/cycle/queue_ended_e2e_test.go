//go:build e2e

package cycle_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// showNamed does what reprosign status does, and also returns the notes.
func showNamed(t *testing.T, h *harness.Installation, name string) (s *bus.ReleaseStatus, notes string) {
	t.Helper()
	target, err := query.ParseName(name)
	testkit.Check(t, err)
	s, err = target.Show(t.Context(), h.PublisherConn, func(format string, args ...any) { notes += fmt.Sprintf(format, args...) })
	testkit.Check(t, err)
	return s, notes
}

func TestE2ERequestsThatThePolicyNoLongerAdmitsAreStillFoundAndListed(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{})
	ids, _ := h.SubmitSeveral(t, window+bus.MaxList+1)
	h.PublisherConn.RepeatUntil(time.Now().Add(10 * testkit.Patience)) // The bus drops the connection for the new policy.
	h.SubmitPolicy(t, h.Successor(t, func(p *policy.Policy) { p.Publishers[0].Sources = []string{"other"} }))
	h.Await(t, ids[len(ids)-1], "ended", func(s *bus.ReleaseStatus) bool { return s.Final })
	for _, name := range []string{"hello=3.0", ids[window].Short()} {
		s, _ := showNamed(t, h, name)
		wantReason(t, s, "it was never opened", "does not admit it")
	}
	board, err := dashboard.New(dashboard.Config{Reader: h.Reader})
	testkit.Check(t, err)
	server := httptest.NewServer(board.Handler())
	defer server.Close()
	client, err := query.OpenDashboard(server.URL)
	testkit.Check(t, err)
	overBus := func(ctx context.Context, f query.Filter) ([]query.Listed, error) {
		return query.List(ctx, h.PublisherConn, f)
	}
	for way, list := range map[string]query.Lister{"dashboard": client.List, "bus": overBus} {
		listed, err := list.WithEnded(t.Context(), query.Filter{State: "expired"})
		testkit.Check(t, err)
		if len(listed) != len(ids) {
			t.Errorf("the %s lists %d as expired, want %d", way, len(listed), len(ids))
		}
	}
}

func TestE2EPolicyEditsUseUpNoRetry(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].Retries = 1 }})
	id := h.Submit(t, h.Request(t, "1.0", nil))
	awaitNext := func() {
		t.Helper()
		id = h.Await(t, id, "opened again", func(s *bus.ReleaseStatus) bool { return s.Newest != id }).Newest
	}
	for range 3 {
		e := h.Successor(t, raiseQuota)
		h.SubmitPolicy(t, e)
		h.Use(t, e)
		awaitNext()
	}
	wantReason(t, statusNow(t, h, id), "0 of 3 operators", "then attempt 2 follows")
	expire := func() {
		t.Helper()
		execute(t, h, `UPDATE reprosign.releases SET due_at = now() WHERE due_at IS NOT NULL`)
		testkit.Must(h.Writer.EvaluateDue(t.Context(), 1, func(coordinator.Case, attest.Time) coordinator.Transition {
			return coordinator.Transition{State: bus.StateExpired, Reason: "the deadline has passed", Retry: true}
		}))
	}
	expired := func() bool {
		expire() // the coordinator may have judged the release first
		return statusNow(t, h, id).State == bus.StateExpired
	}
	testkit.Eventually(t, "the deadline", expired)
	awaitNext()
	wantReason(t, statusNow(t, h, id), "0 of 3 operators", "then it ends unsigned")
	h.VoteAll(t, id, harness.Build(t, "1.0", ""))
	h.AwaitState(t, id, bus.StateSigned)
}

func TestE2EStatusMentionsAnotherRequestForTheSameVersion(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	stuck := h.Submit(t, h.Request(t, "1.0", nil))
	request, err := attest.ParseRequest(h.Request(t, "1.0", nil).Request.Payload)
	testkit.Check(t, err)
	request.Recipe.Sources[0].SHA256[0]++
	sealed, err := request.Seal(h.Publisher)
	testkit.Check(t, err)
	conflict := h.Submit(t, bus.SubmitRequest{Request: sealed})
	for _, key := range h.Rebuilders {
		h.Publish(t, key.Name(), h.Statement(t, conflict, key, harness.Build(t, "1.0", key.Name())))
	}
	h.AwaitState(t, conflict, bus.StateConflict)
	s, notes := showNamed(t, h, "hello=1.0")
	other := slices.DeleteFunc([]attest.Digest{stuck, conflict}, func(id attest.Digest) bool { return id == s.Release })[0]
	if !strings.Contains(notes, "also matches release "+other.Short()) {
		t.Errorf("the notes are %q", notes)
	}
}
