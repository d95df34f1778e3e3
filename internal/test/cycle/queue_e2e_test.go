//go:build e2e

package cycle_test

import (
	"fmt"
	"io"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// window is how many releases a rebuilder with one slot gets under the tests' deadline of an hour.
const window = 2

// startFleet starts an installation whose rebuilders each report one slot.
func startFleet(t *testing.T, o harness.Options) *harness.Installation {
	t.Helper()
	h := harness.Start(t, o)
	reportOneSlot(t, h)
	return h
}

func reportOneSlot(t *testing.T, h *harness.Installation) {
	t.Helper()
	for _, key := range h.Rebuilders {
		testkit.Check(t, h.Writer.NoteWork(t.Context(), key.Name(), bus.Working{Agent: "a", State: &bus.AgentState{Slots: 1}}))
	}
}

func statusNow(t *testing.T, h *harness.Installation, id attest.Digest) *bus.ReleaseStatus {
	t.Helper()
	return h.Await(t, id, "known", func(*bus.ReleaseStatus) bool { return true })
}

func wantPosition(t *testing.T, h *harness.Installation, id attest.Digest, position string) {
	t.Helper()
	s := statusNow(t, h, id)
	if !strings.HasPrefix(s.Reason, "position "+position+" in the queue") {
		t.Fatalf("%s is %s: %s; want position %s", s.Version, s.State, s.Reason, position)
	}
}

// finish waits until a request is opened, and has every rebuilder build it.
func finish(t *testing.T, h *harness.Installation, id attest.Digest) {
	t.Helper()
	s := h.AwaitState(t, id, bus.StateBuilding)
	h.VoteAll(t, s.Release, harness.Build(t, s.Version, ""))
}

func urgently(r bus.SubmitRequest) bus.SubmitRequest {
	r.Urgent = true
	return r
}

func execute(t *testing.T, h *harness.Installation, sql string, result ...any) {
	t.Helper()
	(&scheduledRebuilder{Installation: h}).sql(t, sql, result...)
}

func TestE2EAQueuedRequestGetsItsDeadlineWhenItIsOpenedAndIsFollowedToItsSignature(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{})
	ids, _ := h.SubmitSeveral(t, window+2)
	if s := statusNow(t, h, ids[window-1]); s.Request == ids[window-1] {
		t.Error("a request for which there was room got no release in the reply")
	}
	last := ids[window+1]
	wantPosition(t, h, last, "2 of 2")
	if s := statusNow(t, h, last); !s.Deadline.IsZero() {
		t.Errorf("a queued request has the deadline %v", s.Deadline)
	}
	// The retry loop opens what a crash has left unopened, and must leave the queue alone.
	unopened, _, err := h.Writer.Unopened(t.Context(), 10, 0)
	testkit.Check(t, err)
	if len(unopened) != 0 {
		t.Errorf("%d queued requests are left to the retry loop", len(unopened))
	}
	waits, err := h.Writer.Waits(t.Context(), 0)
	testkit.Check(t, err)
	for _, w := range waits {
		if w.For == "its next attempt" {
			t.Errorf("doctor takes the queue for a fault: %+v", w)
		}
	}

	c := &submit.Client{Client: &publisher.Client{Conn: h.PublisherConn, Trust: evidence.Trust{Policy: h.Pinned}, Deadline: time.Now().Add(testkit.Patience)}}
	var results []submit.WaitResult
	var waiting sync.WaitGroup
	waiting.Go(func() {
		results = c.Wait(t.Context(), []query.Target{query.Submitted(last, last)}, submit.WaitOptions{Until: "signed"})
	})
	finish(t, h, ids[0])
	h.AwaitState(t, ids[window], bus.StateBuilding)
	wantPosition(t, h, last, "1 of 1")
	finish(t, h, ids[1])
	finish(t, h, last)
	waiting.Wait()
	testkit.Check(t, results[0].Err)
	if caveats := strings.Join(results[0].Caveats(), "; "); strings.Contains(caveats, "not verified") {
		t.Errorf("caveats: %s", caveats)
	}
}

func TestE2ESuitesTakeTurnsInTheQueue(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Certificates[0].Shared = true
		other := p.Suites[0]
		other.Name = "updates"
		p.Suites = append(p.Suites, other)
		p.Publishers[0].Suites = append(p.Publishers[0].Suites, other.Name)
	}})
	ids, _ := h.SubmitSeveral(t, window+3)
	request, err := attest.ParseRequest(h.Request(t, "9.0", nil).Request.Payload)
	testkit.Check(t, err)
	request.Suite = "updates"
	sealed, err := request.Seal(h.Publisher)
	testkit.Check(t, err)
	fix := h.Submit(t, bus.SubmitRequest{Request: sealed})
	wantPosition(t, h, fix, "1 of 4")
	finish(t, h, ids[0])
	h.AwaitState(t, fix, bus.StateBuilding)
	wantPosition(t, h, ids[window], "1 of 3")
}

func TestE2ECoordinatorsTogetherOpenNoMoreThanTheRebuildersHaveRoomFor(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{Coordinators: 2})
	var publishers sync.WaitGroup
	for i := range 12 {
		r := h.Request(t, fmt.Sprintf("%d.0", i), nil)
		publishers.Go(func() {
			if _, err := h.PublisherConn.Submit(t.Context(), h.Publisher.Name(), r); err != nil {
				t.Error(err)
			}
		})
	}
	publishers.Wait()
	var queued int
	execute(t, h, `SELECT count(*) FROM reprosign.queue`, &queued)
	if queued != 12-window {
		t.Errorf("%d requests are queued, want %d", queued, 12-window)
	}
}

func TestE2EReleasesThatWaitForSomethingElseLeaveRoomInTheQueue(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{Rebuilders: 3, Threshold: 2, Change: func(p *policy.Policy) {
		p.Suites[0].Settle = 1800
		p.Publishers[0].Quota = window
	}})
	offline := bus.Working{Agent: "a", State: &bus.AgentState{Slots: 1, Stopped: true}}
	testkit.Check(t, h.Writer.NoteWork(t.Context(), h.Rebuilders[2].Name(), offline))
	ids, _ := h.SubmitSeveral(t, 2*window+1)
	for i, id := range ids {
		s := h.AwaitState(t, id, bus.StateBuilding)
		for _, key := range h.Rebuilders[:2] {
			salt := "" // the release settles
			if i%2 == 1 {
				salt = key.Name() // it waits for the third operator
			}
			h.Publish(t, key.Name(), h.Statement(t, s.Release, key, harness.Build(t, s.Version, salt)))
		}
	}
}

func TestE2ETasksThatIdleRebuildersHaveRefusedLeaveRoomInTheQueue(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{})
	ids, _ := h.SubmitSeveral(t, window+1)
	wantPosition(t, h, ids[window], "1 of 1")
	execute(t, h, `
		SET session_replication_role = replica;
		UPDATE reprosign.openings SET opened_at = opened_at - interval '5 minutes';
		UPDATE reprosign.agents SET idle_since = idle_since - interval '5 minutes'`)
	reportOneSlot(t, h)
	h.AwaitState(t, ids[window], bus.StateBuilding)
}

func TestE2EAfterAPolicyEditOpenReleasesStayInFrontAndRefusedRequestsEnd(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{})
	ids, _ := h.SubmitSeveral(t, window+1)
	h.SubmitPolicy(t, h.Successor(t, func(p *policy.Policy) { p.Publishers[0].Quota++ }))
	for _, id := range ids[:window] {
		h.Await(t, id, "opened again", func(s *bus.ReleaseStatus) bool { return s.Newest != id })
	}
	wantPosition(t, h, ids[window], "1 of 1")

	h = startFleet(t, harness.Options{})
	ids, _ = h.SubmitSeveral(t, window+1)
	h.SubmitPolicy(t, h.Successor(t, func(p *policy.Policy) { p.Publishers[0].Sources = []string{"other"} }))
	s := h.Await(t, ids[window], "ended", func(s *bus.ReleaseStatus) bool { return s.Final })
	wantReason(t, s, "it was never opened", "does not admit it")
}

func TestE2EARestorePausesTheQueue(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{})
	ids, _ := h.SubmitSeveral(t, window+1)
	testkit.Check(t, h.Writer.Pause(t.Context(), 2))
	finish(t, h, ids[0])
	h.AwaitState(t, ids[0], bus.StateSigned)
	_, err := h.PublisherConn.Submit(t.Context(), h.Publisher.Name(), urgently(h.Request(t, "3.0", nil)))
	if bus.KindOf(err) != bus.KindConflict {
		t.Errorf("making a paused request urgent: %v", err)
	}
	wantReason(t, statusNow(t, h, ids[window]), "after the restore", "--resume")
	if advice := query.Describe(statusNow(t, h, ids[window])).Advice(); !strings.Contains(advice, "--resume") {
		t.Errorf("the advice is: %s", advice)
	}
	execute(t, h, `UPDATE reprosign.request_progress SET paused = false`)
	h.AwaitState(t, ids[window], bus.StateBuilding)
}

func TestE2EAFloodIsRefusedAndAnUrgentFixIsNot(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Publishers[0].Quota = 1 }})
	ids, _ := h.SubmitSeveral(t, 1+backlog.PerQuota)
	wantRefusal := func(r bus.SubmitRequest, says string) {
		t.Helper()
		_, err := h.PublisherConn.Submit(t.Context(), h.Publisher.Name(), r)
		if bus.KindOf(err) != bus.KindDenied || !strings.Contains(err.Error(), says) {
			t.Fatalf("got %v, want a denial that says %q", err, says)
		}
		_, err = h.PublisherConn.Status(t.Context(), bus.StatusRequest{Request: r.Request.Digest()})
		if bus.KindOf(err) != bus.KindNotFound {
			t.Errorf("the refused request is stored: %v", err)
		}
	}
	wantRefusal(h.Request(t, "0.1", nil), "the queue is full")
	listed, err := query.List(t.Context(), h.PublisherConn, query.Filter{State: bus.StateQueued})
	testkit.Check(t, err)
	if !slices.EqualFunc(listed, ids[1:], func(l query.Listed, id attest.Digest) bool { return l.Release == id }) {
		t.Errorf("the list has %d requests, want all %d in their order", len(listed), backlog.PerQuota)
	}

	fix := urgently(h.Request(t, "0.2", nil))
	if s := statusNow(t, h, h.Submit(t, fix)); s.State != "building" {
		t.Errorf("the urgent fix is %s", s.State)
	}
	for i := range backlog.MaxUrgent - 1 { // these are queued already
		h.Submit(t, urgently(h.Request(t, fmt.Sprintf("%d.0", i+2), nil)))
	}
	wantPosition(t, h, ids[backlog.MaxUrgent], "1 of 69")
	wantRefusal(urgently(h.Request(t, "0.3", nil)), "too many urgent requests")
	h.Submit(t, fix) // it counts once
}

func TestE2ETheWithdrawalOfAQueuedRequestIsLoggedAndNothingIsBuilt(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{})
	ids, _ := h.SubmitSeveral(t, window+3)
	c := newAdminClient(t, h)
	for i, name := range []string{ids[window].String(), "hello=4.0", ids[window+2].Short()} {
		q := statement.Withdrawal{Role: attest.RoleAdmin, Key: c.keys[0], Reason: "wrong source"}
		testkit.Check(t, q.SetTarget(name))
		w, err := c.Withdraw(t.Context(), q)
		testkit.Check(t, err)
		if !w.Unopened {
			t.Errorf("the withdrawal of %s does not say that nothing was decided", name)
		}
		s := h.AwaitState(t, ids[window+i], bus.StateWithdrawn)
		if w.Release != s.Release || s.Release == s.Request {
			t.Errorf("the withdrawal of %s names %v, want its release %v", name, w.Release, s.Release)
		}
	}
	var logged, published int
	execute(t, h, `SELECT (SELECT count(*) FROM reprosign.withdrawals), count(announced_at) FROM reprosign.releases WHERE state = 'withdrawn'`, &logged, &published)
	if logged != 3 {
		t.Errorf("%d withdrawals are logged, want 3", logged)
	}
	if published != 0 {
		t.Errorf("%d tasks of withdrawn requests were published", published)
	}
	finish(t, h, ids[0])
	h.AwaitState(t, ids[0], bus.StateSigned) // the signer still follows the log
}

func TestE2EAReleasedProgramWithdrawsWhatSubmitHasPrinted(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{})
	ids, _ := h.SubmitSeveral(t, window+2)
	finish(t, h, ids[0])
	h.AwaitState(t, ids[window], bus.StateBuilding)
	for _, id := range []attest.Digest{ids[window+1], ids[window]} { // one is queued, and one is open by now
		w := attest.Withdrawal{Role: attest.RolePublisher, By: h.Publisher.Name(), Release: id, Reason: "wrong source", At: attest.At(time.Now())}
		sealed, err := w.Seal(h.Publisher)
		testkit.Check(t, err)
		_, err = h.PublisherConn.Withdraw(t.Context(), bus.WithdrawRequest{Withdrawal: sealed})
		testkit.Check(t, err)
		if s := statusNow(t, h, id); s.State != "withdrawn" {
			t.Errorf("%s is %s", s.Version, s.State)
		}
	}
}

func TestE2ETheDashboardShowsThePositionInTheQueue(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{})
	ids, _ := h.SubmitSeveral(t, window+2)
	board, err := dashboard.New(dashboard.Config{Reader: h.Reader})
	testkit.Check(t, err)
	server := httptest.NewServer(board.Handler())
	defer server.Close()
	last := ids[window+1].String()
	for path, want := range map[string]string{
		"/queue": "1 of 2", "/releases/" + last: "2 of 2", "/search?q=" + last: "2 of 2", "/api/v1/requests?limit=1": `"?after=` + ids[window].String(),
	} {
		answer, err := server.Client().Get(server.URL + path)
		testkit.Check(t, err)
		body, err := io.ReadAll(answer.Body)
		testkit.Check(t, err)
		if !strings.Contains(string(body), want) {
			t.Errorf("%s lacks %q:\n%s", path, want, body)
		}
	}
	client, err := query.OpenDashboard(server.URL)
	testkit.Check(t, err)
	listed, err := client.List(t.Context(), query.Filter{State: bus.StateQueued})
	testkit.Check(t, err)
	if len(listed) != 2 {
		t.Errorf("the dashboard lists %d queued requests, want 2", len(listed))
	}
}

func TestE2EAnUrgentFixIsBuiltBeforeTasksThatWerePublishedEarlier(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	begun := make(chan string, 8)
	proceed := make(chan struct{})
	s.backend.onBuild = func(job backend.Job, _ io.Writer) error {
		begun <- job.Version
		select {
		case <-proceed:
		case <-t.Context().Done():
		}
		return nil
	}
	for _, version := range []string{"1.0", "2.0", "3.0"} {
		s.open(t, version)
	}
	spool, err := rebuilder.OpenSpool(t.TempDir())
	testkit.Check(t, err)
	agent, err := rebuilder.New(rebuilder.Config{
		Name: s.name, Key: s.Rebuilders[0], Trust: s.Trust(t), Bus: s.Agents[s.name], Spool: spool, Slots: 1, Patience: testkit.Patience, Drain: testkit.Patience,
		Backends: []backend.Backend{&s.backend}, Sandbox: s.sandbox, Log: harness.Logger(t),
	})
	testkit.Check(t, err)
	testkit.Background(t, agent.Run)
	<-begun
	s.Submit(t, urgently(s.Request(t, "9.0", nil)))
	testkit.Eventually(t, "the urgent task on the bus", func() bool { return s.backlog(t).New == 3 })
	close(proceed)
	if next := <-begun; next != "9.0" {
		t.Errorf("version %s was built before the urgent fix", next)
	}
	<-begun
	<-begun // the tasks that made way come back
}

func TestE2ECommandsFollowAQueuedTagAndMakeItUrgent(t *testing.T) {
	t.Parallel()
	u := newTagSubmitter(t)
	reportOneSlot(t, u.Installation)
	u.SubmitSeveral(t, window)
	const position = "position 1 of 1 in the queue"
	repository := newTaggedRepository(t, "name: late\n")
	id := u.submit(t, 0, position, repository.Dir)
	u.updateArchive(t, "2")
	if again := u.submit(t, 0, "continuing with that release", repository.Dir); again != id {
		t.Errorf("the same tag is queued as %v and as %v", id, again)
	}
	for _, c := range []struct {
		status int
		args   []string
	}{
		{0, []string{"status", id.String()}},
		{0, []string{"status", "late"}},
		{0, []string{"explain", "late=1.0"}},
		{0, []string{"list", "--state", "queued"}},
		{failure.Timeout, []string{"wait", id.Short(), "--timeout=0"}},
		{failure.Timeout, []string{"fetch", id.String(), "--timeout=0"}},
	} {
		out := u.workspace.Run(t, c.status, append([]string{"reprosign"}, c.args...)...)
		if !strings.Contains(out, position) {
			t.Errorf("%q does not show the position:\n%s", c.args, out)
		}
	}
	if out := u.workspace.Run(t, 0, "reprosign", "list"); !strings.Contains(out, "not shown: 1 request in the queue") {
		t.Errorf("list does not mention the queue:\n%s", out)
	}
	u.submit(t, 0, "is open", repository.Dir, "--urgent")

	other := u.submit(t, 0, position, newTaggedRepository(t, "name: later\n").Dir)
	u.workspace.Run(t, 0, "reprosign", "retry", other.String(), "--urgent")
	u.AwaitState(t, other, bus.StateBuilding)
}
