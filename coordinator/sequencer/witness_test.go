package sequencer_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestNothingIsPublicBeforeAQuorumHasCosigned(t *testing.T) {
	t.Parallel()
	w := newWitnessedLog(t, 3)
	writer, c := w.writer, connect(t, w.dsn)
	q := w.open(t, writer)
	addLeaves(t, c, "first", 3)
	testkit.Check(t, q.Drain(t.Context()))
	if size, _ := w.cosigners(t, writer); size != 3 {
		t.Fatalf("size %d is public, want 3", size)
	}
	for _, o := range w.servers[1:] {
		o.setFault(abortConnection)
	}
	addLeaves(t, c, "second", 2)
	for range 2 {
		err := q.Drain(t.Context())
		if err == nil || !strings.Contains(err.Error(), "waiting for cosignatures: 1 of 2 witnesses, "+w.servers[1].name+" unreachable, "+w.servers[2].name+" unreachable") {
			if err == nil || !strings.Contains(err.Error(), "0 of 2") { // the first may be left alone as well: it cosigned this size
				t.Fatalf("with one witness: %v", err)
			}
		}
		wantUnpublished(t, writer, 3)
	}
	w.servers[1].setFault(nil)
	drain(t, q)
	if size, by := w.cosigners(t, writer); size != 5 || len(by) != 2 {
		t.Errorf("size %d is public, by %v", size, by)
	}
	// The one that was away is told what it missed, from where it was.
	w.servers[2].setFault(nil)
	want := int64(5)
	testkit.Eventually(t, "a cosignature of the witness that was away", func() bool {
		addLeaves(t, c, "later", 1)
		want++
		drain(t, q)
		size, by := w.cosigners(t, writer)
		if size != want {
			t.Fatalf("size %d is public, want %d", size, want)
		}
		return len(by) == 3
	})
	verifyLog(t, w.dsn, w.Log.Key, q)
}

func TestAFaultyWitnessDoesNoHarm(t *testing.T) {
	t.Parallel()
	stranger := evidencetest.WitnessKey(t, "stranger")
	reply := func(status int, kind, body string) http.HandlerFunc {
		return func(rw http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				http.NotFound(rw, r)
				return
			}
			rw.Header().Set("Content-Type", kind)
			rw.WriteHeader(status)
			_, _ = rw.Write([]byte(body))
		}
	}
	const size = "text/x.tlog.size"
	for name, fault := range map[string]http.HandlerFunc{
		"never answers":             hanging,
		"closes the connection":     abortConnection,
		"answers garbage":           reply(http.StatusOK, "text/plain", "\xff\x00<html>\n\n"),
		"answers nothing":           reply(http.StatusOK, "text/plain", ""),
		"answers without end":       reply(http.StatusOK, "text/plain", strings.Repeat("x", translog.MaxCosignatures+1)),
		"cosigns with another key":  cosigning(t, stranger),
		"cosigns in the far future": nil, // its own clock, below
		"fails":                     reply(http.StatusInternalServerError, "text/plain", "no"),
		"does not know the log":     reply(http.StatusNotFound, "text/plain", "no"),
		"sends elsewhere":           reply(http.StatusTemporaryRedirect, "text/plain", ""),
		"lies that it saw more":     reply(http.StatusConflict, size, "9007199254740991\n"),
		"says a size of no number":  reply(http.StatusConflict, size, "-1\n"),
		"says a size without end":   reply(http.StatusConflict, size, strings.Repeat("9", 1000)),
		"says less every time":      reply(http.StatusConflict, size, "1\n"),
		"says that we forked":       reply(http.StatusUnprocessableEntity, "text/plain", "no"),
		"shows a forged checkpoint": forging(t),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWitnessedLog(t, 3)
			bad := w.servers[1]
			if fault == nil {
				bad.skew.Store(int64(24 * time.Hour))
			} else {
				bad.setFault(fault)
			}
			writer, c := w.writer, connect(t, w.dsn)
			q := w.open(t, writer)
			for round := int64(1); round <= 3; round++ {
				addLeaves(t, c, "writer", 2)
				testkit.Check(t, q.Drain(t.Context()))
				size, by := w.cosigners(t, writer)
				if size != 2*round {
					t.Fatalf("size %d is public, want %d", size, 2*round)
				}
				for _, c := range by {
					if c.Witness == bad.name {
						t.Errorf("the faulty witness counts: %v", by)
					}
				}
			}
			verifyLog(t, w.dsn, w.Log.Key, q)
			// And it is well again as soon as it behaves.
			bad.setFault(nil)
			bad.skew.Store(0)
			if fault == nil {
				return // it remembers a time that is still to come
			}
			if name == "never answers" {
				return // it has an hour left
			}
			testkit.Eventually(t, "a cosignature of the witness that was faulty", func() bool {
				addLeaves(t, c, "later", 1)
				testkit.Check(t, q.Drain(t.Context()))
				_, by := w.cosigners(t, writer)
				return len(by) == 3
			})
		})
	}
}

// cosigning is a witness that cosigns whatever it is asked with a key.
func cosigning(t *testing.T, key attest.SigningKey) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		var body bytes.Buffer
		if _, err := body.ReadFrom(r.Body); err != nil || r.Method != http.MethodPost {
			http.NotFound(rw, r)
			return
		}
		request, err := translog.ParseAddCheckpoint(body.Bytes())
		if err != nil {
			t.Errorf("request: %v", err)
			return
		}
		line, err := translog.Cosign(request.Checkpoint, key, attest.At(time.Now()))
		if err != nil {
			t.Error(err)
		}
		_, _ = rw.Write(line)
	}
}

// forging is a witness that claims a larger tree and shows a checkpoint for it
// that the log's key did not sign.
func forging(t *testing.T) http.HandlerFunc {
	key := evidencetest.Ed25519Key(t, "forger", evidencetest.Origin)
	note, err := translog.Checkpoint{Origin: evidencetest.Origin, Size: 1 << 40}.Sign(key)
	testkit.Check(t, err)
	return func(rw http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			_, _ = rw.Write(note)
			return
		}
		rw.Header().Set("Content-Type", "text/x.tlog.size")
		rw.WriteHeader(http.StatusConflict)
		fmt.Fprintln(rw, 1<<40)
	}
}

func TestTwoReplicasPublishOneWitnessedHistory(t *testing.T) {
	t.Parallel()
	const rounds = 15
	w := newWitnessedLog(t, 3)
	c := connect(t, w.dsn)
	var replicas []*sequencer.Sequencer
	for range 2 {
		replicas = append(replicas, w.open(t, openWriter(t, w.dsn)))
	}
	for range rounds {
		addLeaves(t, c, "writer", 3)
		var both sync.WaitGroup
		for _, q := range replicas {
			both.Go(func() {
				// Only one of them may be in time; it must never be a fork.
				if err := q.Drain(t.Context()); errors.Is(err, coordinator.ErrForked) {
					t.Errorf("drain: %v", err)
				}
			})
		}
		both.Wait()
	}
	drain(t, replicas[0])
	drain(t, replicas[1])
	writer := openWriter(t, w.dsn)
	if size, _ := w.cosigners(t, writer); size != 3*rounds {
		t.Errorf("size %d is public, want %d", size, 3*rounds)
	}
	rows, err := c.Query(t.Context(), `SELECT note FROM log_checkpoints`)
	testkit.Check(t, err)
	for rows.Next() {
		var note []byte
		testkit.Check(t, rows.Scan(&note))
		if _, _, err := w.set.Time(note); err != nil {
			t.Errorf("public: %v\n%s", err, note)
		}
	}
	testkit.Check(t, rows.Err())
}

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
