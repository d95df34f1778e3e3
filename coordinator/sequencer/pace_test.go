package sequencer_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newPaced returns a log whose policy allows a checkpoint every five minutes.
func newPaced(t *testing.T) *witnessedLog {
	t.Helper()
	w := newWitnessedLog(t, 2)
	w.Policy.CheckpointInterval = 300
	w.Envelope = w.Seal(t, w.Policy)
	w.pin(t)
	return w
}

// passAnHour ends the pauses in the database.
func (w *witnessedLog) passAnHour(t *testing.T) {
	t.Helper()
	_, err := connect(t, w.dsn).Exec(t.Context(), `
		UPDATE reprosign.witness_round SET begun = begun - interval '1 hour';
		UPDATE reprosign.witness_pauses SET until = until - interval '1 hour'`)
	testkit.Check(t, err)
}

// requests returns how many all witnesses have got since the last call.
func (w *witnessedLog) requests() (n int64) {
	for _, o := range w.servers {
		n += o.requests.Swap(0)
	}
	return n
}

func wantDelay(t *testing.T, q *sequencer.Sequencer, why string) {
	t.Helper()
	if err := q.Drain(t.Context()); err == nil || !strings.Contains(q.Delay(), why) {
		t.Fatalf("got %v and the delay %q, want %q", err, q.Delay(), why)
	}
}

func TestReplicasTogetherAskEachWitnessOnceInAnInterval(t *testing.T) {
	t.Parallel()
	w := newPaced(t)
	c := connect(t, w.dsn)
	replicas := []*sequencer.Sequencer{w.open(t, w.writer), w.open(t, w.writer)}
	addLeaves(t, c, "first", 1)
	testkit.Check(t, replicas[0].Drain(t.Context()), replicas[1].Drain(t.Context()))
	w.requests()
	for size := int64(2); size < 5; size++ {
		addLeaves(t, c, "later", 1)
		for _, q := range replicas {
			wantDelay(t, q, "one every 5m")
			for _, f := range q.Findings() {
				if f.Level != health.OK {
					t.Errorf("the interval is no fault, but: %+v", f)
				}
			}
		}
		w.passAnHour(t)
		testkit.Check(t, replicas[size%2].Drain(t.Context()))
		got, _ := w.cosigners(t, w.writer)
		if n := w.requests(); got != size || n != 2 {
			t.Fatalf("size %d after %d requests, want %d after 2", got, n, size)
		}
	}
}

func TestAFailedRoundIsNotRepeatedWithinTheInterval(t *testing.T) {
	t.Parallel()
	w := newPaced(t)
	w.servers[0].setFault(func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(http.StatusForbidden) })
	q := w.open(t, w.writer)
	wantDelay(t, q, "does not know this log")
	w.requests()
	w.passAnHour(t) // the turn is free, and left to another replica
	wantDelay(t, q, "does not know this log")
	if n := w.requests(); n != 0 {
		t.Errorf("%d more requests", n)
	}
}

func TestNoReplicaAsksAWitnessBeforeItsRetryAfter(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]struct {
		status int
		header string
	}{
		"seconds":     {http.StatusTooManyRequests, "3000"},
		"a date":      {http.StatusServiceUnavailable, time.Now().Add(time.Hour).UTC().Format(http.TimeFormat)},
		"a year":      {http.StatusTooManyRequests, "31536000"},
		"not a pause": {http.StatusTooManyRequests, "soon"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWitnessedLog(t, 2)
			q := w.open(t, w.writer)
			drain(t, q)
			limited := w.servers[0]
			limited.setFault(func(rw http.ResponseWriter, _ *http.Request) {
				rw.Header().Set("Retry-After", answer.header)
				rw.WriteHeader(answer.status)
			})
			addLeaves(t, connect(t, w.dsn), "first", 1)
			why := limited.name + " limits requests until"
			wantDelay(t, q, why)
			limited.setFault(nil)
			w.requests()
			wantDelay(t, q, why)
			wantDelay(t, w.open(t, w.writer), why)
			if n := w.requests(); n != 1 {
				t.Errorf("%d requests, want only the new replica's question to the other witness", n)
			}
			w.passAnHour(t)
			testkit.Check(t, w.open(t, w.writer).Drain(t.Context()))
		})
	}
}
