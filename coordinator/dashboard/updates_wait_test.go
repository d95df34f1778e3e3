package dashboard_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// counted is a reader of a list that changes with a number.
type counted struct {
	blankReader
	n atomic.Int64
}

func (c *counted) Releases(context.Context, coordinator.Filter, int) ([]*coordinator.View, error) {
	return nil, nil
}

func (c *counted) Counts(context.Context) (map[string]map[bus.State]int, error) {
	return map[string]map[bus.State]int{"stable": {bus.StateSigned: int(c.n.Load())}}, nil
}

func (c *counted) Policies(context.Context) ([]*attest.Envelope, error) { return nil, nil }

// queue is a board whose time and changes are the test's.
type queue struct {
	t       *testing.T
	reader  *counted
	changes chan struct{}
	handler http.Handler
	stop    func()
}

// inQueue runs a test in which time passes as soon as everybody waits.
func inQueue(t *testing.T, test func(*testing.T, *queue)) {
	synctest.Test(t, func(t *testing.T) {
		q := &queue{t: t, reader: &counted{}, changes: make(chan struct{})}
		board, err := dashboard.New(dashboard.Config{Reader: q.reader, Changes: q.changes})
		testkit.Check(t, err)
		q.handler = board.Handler()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		q.stop = cancel
		go board.Run(ctx)
		test(t, q)
	})
}

// waiter is a request under way, and how long its answer took.
type waiter struct {
	*httptest.ResponseRecorder

	took time.Duration
	done chan struct{}
}

func (q *queue) ask(method, path string, headers ...string) *waiter {
	r := httptest.NewRequestWithContext(q.t.Context(), method, path, http.NoBody)
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	w := &waiter{ResponseRecorder: httptest.NewRecorder(), done: make(chan struct{})}
	go func() {
		defer close(w.done)
		from := time.Now()
		q.handler.ServeHTTP(w, r)
		w.took = time.Since(from)
	}()
	return w
}

const list = "/api/v1/releases"

// tag returns the ETag of the list as it is.
func (q *queue) tag() string {
	w := q.ask(http.MethodGet, list)
	<-w.done
	return w.Header().Get("ETag")
}

func (q *queue) want(w *waiter, status int, took time.Duration) {
	q.t.Helper()
	<-w.done
	if w.Code != status || w.took != took {
		q.t.Errorf("status %d after %v, want %d after %v", w.Code, w.took, status, took)
	}
}

func TestAChangedAnswerComesAtOnce(t *testing.T) {
	t.Parallel()
	for _, method := range []string{http.MethodGet, http.MethodHead} {
		inQueue(t, func(t *testing.T, q *queue) {
			w := q.ask(method, list, "If-None-Match", "W/"+q.tag(), "Prefer", "respond-async, Wait = 30")
			<-time.After(time.Second)
			q.changes <- struct{}{} // of something else
			<-time.After(time.Second)
			q.reader.n.Add(1)
			q.changes <- struct{}{}
			q.want(w, http.StatusOK, 2*time.Second)
			if (w.Body.Len() > 0) != (method == http.MethodGet) || w.Header().Get("ETag") != q.tag() {
				t.Errorf("%s: %d bytes, header %v", method, w.Body.Len(), w.Header())
			}
		})
	}
}

func TestAnUnchangedAnswerIsConfirmedWhenTheTimeIsOver(t *testing.T) {
	t.Parallel()
	inQueue(t, func(t *testing.T, q *queue) {
		tag := q.tag()
		for prefer, took := range map[string]time.Duration{"wait=7": 7 * time.Second, `wait="7"; x=1`: 7 * time.Second, "wait=3600": 50 * time.Second} {
			w := q.ask(http.MethodGet, list, "If-None-Match", tag, "Prefer", prefer)
			q.want(w, http.StatusNotModified, took)
			if w.Header().Get("Preference-Applied") == "" || w.Header().Get("Retry-After") != "" {
				t.Errorf("%s: header %v", prefer, w.Header())
			}
		}
		// A change that nobody told of.
		w := q.ask(http.MethodGet, list, "If-None-Match", tag, "Prefer", "wait=7")
		<-time.After(time.Second)
		q.reader.n.Add(1)
		q.want(w, http.StatusOK, 7*time.Second)
	})
}

func TestWhoeverDoesNotAskToWaitDoesNotWait(t *testing.T) {
	t.Parallel()
	inQueue(t, func(_ *testing.T, q *queue) {
		tag := q.tag()
		for _, prefer := range []string{"", "wait", "wait=", "wait=0", "wait=-1", "wait=x", "wait=99999999999", "waiting=5", "x=wait"} {
			q.want(q.ask(http.MethodGet, list, "If-None-Match", tag, "Prefer", prefer), http.StatusNotModified, 0)
		}
		q.want(q.ask(http.MethodGet, list, "Prefer", "wait=5"), http.StatusOK, 0)
		q.want(q.ask(http.MethodGet, list, "If-None-Match", `"another"`, "Prefer", "wait=5"), http.StatusOK, 0)
		q.want(q.ask(http.MethodGet, list+"?state=none", "If-None-Match", tag, "Prefer", "wait=5"), http.StatusBadRequest, 0)
		page := q.ask(http.MethodGet, "/releases")
		<-page.done
		q.want(q.ask(http.MethodGet, "/releases", "If-None-Match", page.Header().Get("ETag"), "Prefer", "wait=5"), http.StatusNotModified, 0)
	})
}

func TestWaitersAreBounded(t *testing.T) {
	t.Parallel()
	inQueue(t, func(t *testing.T, q *queue) {
		tag := q.tag()
		wait := func() *waiter { return q.ask(http.MethodGet, list, "If-None-Match", tag, "Prefer", "wait=20") }
		var all []*waiter
		for range 512 {
			all = append(all, wait())
		}
		synctest.Wait()
		further := wait()
		q.want(further, http.StatusNotModified, 0)
		if further.Header().Get("Retry-After") == "" || further.Header().Get("Preference-Applied") != "" {
			t.Errorf("header %v, want it to say when to ask again", further.Header())
		}
		for _, w := range all {
			q.want(w, http.StatusNotModified, 20*time.Second)
		}
		q.want(wait(), http.StatusNotModified, 20*time.Second) // there is room again
	})
}

func TestStoppingAnswersThoseWhoWait(t *testing.T) {
	t.Parallel()
	inQueue(t, func(_ *testing.T, q *queue) {
		tag := q.tag()
		w := q.ask(http.MethodGet, list, "If-None-Match", tag, "Prefer", "wait=20")
		<-time.After(time.Second)
		q.stop()
		q.want(w, http.StatusNotModified, time.Second)
		q.want(q.ask(http.MethodGet, list, "If-None-Match", tag, "Prefer", "wait=20"), http.StatusNotModified, 0)
	})
}

// Over a connection and a database, with a server whose time for an answer is over
// when the wait is.
func TestReleasesCanBeWaitedFor(t *testing.T) {
	h := newFixture(t)
	board, err := dashboard.New(dashboard.Config{Reader: h.reader, Changes: h.reader.Changes(t.Context())})
	testkit.Check(t, err)
	go board.Run(t.Context())
	server := httptest.NewServer(withoutTimeToWrite(t, board.Handler(), func(r *http.Request) bool { return r.Header.Get("Prefer") == "wait=1" }))
	t.Cleanup(server.Close)

	n := h.open("hello", "1.0")
	path := "/api/v1/releases/" + n.ID.String()
	tag := sendRequest(t, server, http.MethodGet, path).header.Get("ETag")
	if a := sendRequest(t, server, http.MethodGet, path, "If-None-Match", tag, "Prefer", "wait=1"); a.status != http.StatusNotModified {
		t.Fatalf("unchanged: status %d, want 304", a.status)
	}
	answered := make(chan httpResponse)
	go func() {
		answered <- sendRequest(t, server, http.MethodGet, path, "If-None-Match", tag, "Prefer", "wait=50")
	}()
	h.report(n.ID, 0, attest.BuildFailed)
	if a := <-answered; a.status != http.StatusOK || a.header.Get("ETag") == tag {
		t.Errorf("changed: status %d, want 200 with another ETag", a.status)
	}
}
