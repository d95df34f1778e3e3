package store_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestASilentReplicaIsKeptUntilItHasASuccessorOrThePolicyChanges(t *testing.T) {
	t.Parallel()
	w := newPrivateFixture(t)
	conn := w.connect("")
	testkit.Must(conn.Exec(t.Context(), `ALTER TABLE policies DISABLE TRIGGER USER; UPDATE policies SET stored_at = now() - interval '1 day'`))
	report := func(host, want string) {
		t.Helper()
		testkit.Check(t, w.writer.NoteReport(t.Context(), health.Report{Role: health.RoleSigner, Name: "signer", Instance: health.Instance{Host: host, ID: host}}))
		var hosts []string
		for _, r := range testkit.Must(w.writer.Reports(t.Context())) {
			hosts = append(hosts, r.Host)
		}
		slices.Sort(hosts)
		if got := strings.Join(hosts, " "); got != want {
			t.Errorf("after the report of %s: got %q, want %q", host, got, want)
		}
	}
	anHourPasses := func() {
		testkit.Must(conn.Exec(t.Context(), `UPDATE reprosign.health_reports SET first_at = first_at - interval '1 hour', seen_at = seen_at - interval '1 hour'`))
	}
	report("a", "a")
	report("b", "a b")
	report("a", "a b")
	anHourPasses()
	report("b", "a b")
	report("c", "b c")
	report("b", "b c")
	anHourPasses()
	report("c", "b c")
	w.addPolicy(2)
	report("c", "c")
}

func TestOnlyFrequentHeartbeatsOfRunningRebuildersCountAsReports(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for name, state := range map[string]bus.AgentState{
		"new": {Frequent: true}, "old": {}, "stopped": {Frequent: true, Stopped: true}, bus.ScheduledAgent: {Frequent: true},
	} {
		testkit.Check(t, w.writer.NoteWork(t.Context(), "alpha", bus.Working{Agent: name, State: &state}))
	}
	if got := testkit.Must(w.writer.Reports(t.Context())); len(got) != 1 || got[0].ID != "new" || got[0].Role != health.RoleRebuilder {
		t.Errorf("got %+v", got)
	}
}

func TestEveryLongWaitIsFound(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.logged(2, fingerprint)
	w.closed("publisher-1", "3.0", build(t, "content", "agreed.deb"))
	w.decide(w.claim(0)[0].Release)
	w.closed("publisher-1", "4.0", build(t, "content", "closed.deb"))
	voted := w.open("hello", "5.0", rules{invited: operators("alpha"), threshold: 1})
	w.ingest(w.vote(voted.ID, "alpha", build(t, "content", "voted.deb")))
	w.request(randomFile(10))
	testkit.Check(t, w.deliverApproval(w.fileApproval("image", "monthly")))
	_, _, err := w.writer.Enqueue(t.Context(), w.submission("hello", "6.0", nil), 100, false)
	testkit.Check(t, err)

	if early := testkit.Must(w.writer.Waits(t.Context(), time.Hour)); len(early) > 0 {
		t.Errorf("short waits count: %+v", early)
	}
	got := map[string]int{}
	for _, wait := range testkit.Must(w.writer.Waits(t.Context(), 0)) {
		got[wait.Kind+": "+wait.For] = wait.Count
	}
	want := map[string]int{
		"release: its next attempt": 1, "release: its votes to be counted": 1, "release: a decision": 1, "release: the log": 1,
		"release: signatures": 2, "index: signatures": 1, "approval: a signature": 1,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
