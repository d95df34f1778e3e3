package dashboard_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// updates returns what happened after a number, and the number to go on from.
func (h *fixture) updates(after int64) ([]coordinator.Update, int64) {
	h.t.Helper()
	found, err := h.reader.UpdatesAfter(h.t.Context(), after, 100)
	testkit.Check(h.t, err)
	last, err := h.reader.LastUpdate(h.t.Context())
	testkit.Check(h.t, err)
	if len(found) > 0 && found[len(found)-1].Sequence != last {
		h.t.Errorf("the newest update has number %d, LastUpdate says %d", found[len(found)-1].Sequence, last)
	}
	return found, last
}

func TestEachAnswerOfARebuilderIsAnUpdate(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	r := h.open("hello", "1.0")
	h.evaluate()
	h.announce()
	found, last := h.updates(0)
	if len(found) == 0 || found[0].Source != "hello" || found[0].State != bus.StateBuilding {
		t.Fatalf("after the opening: %+v", found)
	}
	for i, answer := range []func(i int){
		func(i int) { h.vote(r.ID, i, build(t, "one", "hello_1.0_amd64.deb")) },
		func(i int) { h.report(r.ID, i, attest.BuildFailed) },
		func(i int) { h.vote(r.ID, i, build(t, "one", "hello_1.0_amd64.deb")) },
	} {
		answer(i)
		h.evaluate()
		found, last = h.updates(last)
		if len(found) != 1 || !found[0].Progress || found[0].Release != r.ID || found[0].State != bus.StateBuilding {
			t.Errorf("after answer %d: %+v, want one update with the same state", i+1, found)
		}
	}
	h.evaluate()
	if found, _ := h.updates(last); len(found) != 0 {
		t.Errorf("nothing happened, and %+v was told", found)
	}
}

func TestUnderTheEmbargoNoUpdateTellsWhetherBuildsAreEqual(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	r := h.open("hello", "1.0")
	h.vote(r.ID, 0, build(t, "one", "hello_1.0_amd64.deb"))
	h.evaluate()
	_, last := h.updates(0)
	h.vote(r.ID, 0, build(t, "other", "hello_1.0_amd64.deb")) // the same rebuilder says something else
	h.evaluate()
	if found, _ := h.updates(last); len(found) != 0 {
		t.Errorf("%+v was told, but nothing that the page shows has changed", found)
	}
}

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

// follower reads a stream of updates.
type follower struct {
	t    testing.TB
	body io.ReadCloser
	in   *bufio.Reader
	last string // the newest id
}

// follow opens a stream, which goes on from the last id unless that is empty.
func follow(t testing.TB, client *http.Client, url, last string) *follower {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	testkit.Check(t, err)
	r.Header.Set("Accept", "text/event-stream") // as a browser does
	if last != "" {
		r.Header.Set("Last-Event-ID", last)
	}
	response, err := client.Do(r)
	testkit.Check(t, err)
	t.Cleanup(func() { response.Body.Close() })
	if response.StatusCode != http.StatusOK || response.Header.Get("Content-Type") != "text/event-stream" {
		body, _ := io.ReadAll(response.Body)
		t.Fatalf("%s: status %d, %s", url, response.StatusCode, body)
	}
	f := &follower{t: t, body: response.Body, in: bufio.NewReader(response.Body)}
	f.block() // the server has it among those who listen
	return f
}

// block reads up to the next empty line.
func (f *follower) block() (data string) {
	f.t.Helper()
	for {
		line, err := f.in.ReadString('\n')
		testkit.Check(f.t, err)
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		switch name {
		case "id":
			f.last = value
		case "data":
			data = value
		case "":
			return data
		}
	}
}

// next returns the next update.
func (f *follower) next() dashboard.Update {
	f.t.Helper()
	var u dashboard.Update
	data := f.block()
	for data == "" { // only a sign of life
		data = f.block()
	}
	testkit.Check(f.t, json.Unmarshal([]byte(data), &u))
	if fmt.Sprint(u.Number) != f.last {
		f.t.Errorf("update %d has the id %s", u.Number, f.last)
	}
	return u
}

// withoutTimeToWrite acts for some requests like a server whose WriteTimeout is over, so their
// handler must set its own deadline. A short timeout for all would fail on a busy machine.
func withoutTimeToWrite(t testing.TB, next http.Handler, some func(*http.Request) bool) http.Handler {
	t.Helper()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if some(r) {
			if err := http.NewResponseController(w).SetWriteDeadline(time.Now()); err != nil {
				t.Error(err)
			}
		}
		next.ServeHTTP(w, r)
	})
}

// live serves a fixture's board that hears of changes.
func (h *fixture) live() *httptest.Server {
	h.t.Helper()
	board, err := dashboard.New(dashboard.Config{Reader: h.reader, Changes: h.reader.Changes(h.t.Context())})
	testkit.Check(h.t, err)
	go board.Run(h.t.Context())
	server := httptest.NewServer(withoutTimeToWrite(h.t, board.Handler(), func(r *http.Request) bool {
		return r.Header.Get("Accept") == "text/event-stream"
	}))
	h.t.Cleanup(server.Close)
	testkit.Eventually(h.t, "the dashboard to read the newest number", func() bool {
		return sendRequest(h.t, server, http.MethodHead, "/api/v1/events").status != http.StatusServiceUnavailable
	})
	return server
}

func TestReleasesCanBeFollowedAndNothingIsMissedInBetween(t *testing.T) {
	h := newFixture(t)
	server := h.live()
	hello, world := h.open("hello", "1.0"), h.open("world", "1.0")
	about := server.URL + "/events?topic=release/" + hello.ID.String()
	one, all := follow(t, server.Client(), about, ""), follow(t, server.Client(), server.URL+"/api/v1/events", "0")
	suite := follow(t, server.Client(), server.URL+"/events?topic=suite/stable", "0")
	h.announce()
	for _, f := range []*follower{all, suite} {
		for _, source := range []string{"hello", "world"} {
			if u := f.next(); u.Source != source || u.Change != "state" || u.State != bus.StateBuilding || u.Suite != "stable" {
				t.Errorf("got %+v, want the opening of %s", u, source)
			}
		}
	}
	if u := one.next(); u.Release != hello.ID {
		t.Errorf("got %+v, want the opening of hello", u)
	}
	testkit.Check(t, one.body.Close())

	b := build(t, "x", "hello_1.0_amd64.deb")
	answer := func(release attest.Digest, i int) {
		h.vote(release, i, b)
		h.evaluate()
	}
	answer(hello.ID, 0)
	answer(world.ID, 0)
	answer(hello.ID, 1)
	for range 3 {
		if u := all.next(); u.Change != "progress" || u.State != bus.StateBuilding {
			t.Errorf("got %+v, want an answer of a rebuilder", u)
		}
	}
	again := follow(t, server.Client(), about, one.last)
	for range 2 {
		if u := again.next(); u.Release != hello.ID || u.Change != "progress" {
			t.Errorf("after coming back: %+v, want an answer about hello", u)
		}
	}
	answer(hello.ID, 2)
	if u := again.next(); u.Release != hello.ID {
		t.Errorf("got %+v, want the third answer about hello", u)
	}
}

func TestStreamsSayWhatIsWrongWithAQuestion(t *testing.T) {
	h := newFixture(t)
	server := h.live()
	for path, want := range map[string]string{
		"/events": "Give one topic", "/events?topic=": "Give one topic", "/events?topic=suite/": "Give one topic", "/events?topic=x": "Give one topic",
		"/events?topic=release/1": "64 lower-case", "/api/v1/events?topic=x": "Give one topic",
	} {
		if a := sendRequest(t, server, http.MethodGet, path); a.status != http.StatusBadRequest || !strings.Contains(a.body, want) {
			t.Errorf("%s: status %d, %s", path, a.status, a.body)
		}
	}
	if a := sendRequest(t, server, http.MethodGet, "/api/v1/events", "Last-Event-ID", "-1"); a.status != http.StatusBadRequest {
		t.Errorf("a wrong number: status %d, want 400", a.status)
	}
}

// told is a reader of one open release and its updates, which counts the questions.
type told struct {
	blankReader

	mu            sync.Mutex
	updates       []coordinator.Update
	asked, listed int
	sources       string
	changes       chan struct{}
}

func (r *told) happen(source string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sources = source
	r.updates = append(r.updates, coordinator.Update{Sequence: int64(len(r.updates) + 1), Source: source})
}

func (r *told) UpdatesAfter(_ context.Context, sequence int64, limit int) ([]coordinator.Update, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked++
	after := r.updates[min(int(sequence), len(r.updates)):]
	return after[:min(limit, len(after))], nil
}

func (r *told) LastUpdate(context.Context) (int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int64(len(r.updates)), nil
}

func (r *told) Releases(context.Context, coordinator.Filter, int) ([]*coordinator.View, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.listed++
	return []*coordinator.View{{Source: r.sources, State: bus.StateBuilding}}, nil
}

func (r *told) Counts(context.Context) (map[string]map[bus.State]int, error) { return nil, nil }

func (r *told) Parts(context.Context, []attest.Digest) (map[attest.Digest]string, error) {
	return nil, nil
}

func (r *told) Exemptions(context.Context) ([]coordinator.Exemption, error) { return nil, nil }

func (r *told) Policies(context.Context) ([]*attest.Envelope, error) { return nil, nil }

// wire connects clients to a server without a network, in a test whose time passes as soon as
// everybody waits.
type wire struct {
	calls  chan net.Conn
	closed chan struct{}
}

func (w wire) Accept() (net.Conn, error) {
	select {
	case c := <-w.calls:
		return c, nil
	case <-w.closed:
		return nil, net.ErrClosed
	}
}

func (w wire) Close() error { close(w.closed); return nil }

func (w wire) Addr() net.Addr { return &net.UnixAddr{Name: "wire", Net: "unix"} }

func (w wire) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	w.calls <- theirs
	return ours, nil
}

// withClients runs a test against a real server whose time and changes are the test's.
func withClients(t *testing.T, test func(t *testing.T, r *told, client *http.Client)) {
	synctest.Test(t, func(t *testing.T) {
		r := &told{changes: make(chan struct{})}
		board, err := dashboard.New(dashboard.Config{Reader: r, Changes: r.changes})
		testkit.Check(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go board.Run(ctx)
		synctest.Wait()
		w := wire{make(chan net.Conn), make(chan struct{})}
		server := &http.Server{Handler: board.Handler(), ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute}
		go func() { _ = server.Serve(w) }()
		defer server.Close()
		transport := &http.Transport{DialContext: w.dial}
		defer transport.CloseIdleConnections()
		test(t, r, &http.Client{Transport: transport})
	})
}

const wired = "http://wire"

func TestWhoeverReadsTooSlowlyIsLeftOutAndCanGoOn(t *testing.T) {
	t.Parallel()
	withClients(t, func(t *testing.T, r *told, client *http.Client) {
		slow, other := follow(t, client, wired+"/events?topic=all", ""), follow(t, client, wired+"/events?topic=all", "")
		const updates = 2000 // more than the buffers between the two hold
		for i := range updates {
			r.happen(fmt.Sprint(i))
		}
		r.changes <- struct{}{}
		for i := range updates {
			if u := other.next(); u.Source != fmt.Sprint(i) {
				t.Fatalf("update %d: %+v", i, u)
			}
		}
		<-time.After(time.Minute)
		n := 0
		for {
			line, err := slow.in.ReadString('\n')
			if err != nil {
				break
			}
			if id, ok := strings.CutPrefix(line, "id: "); ok {
				n++
				slow.last = strings.TrimSpace(id)
			}
		}
		if n >= updates {
			t.Fatal("the slow reader got everything")
		}
		again := follow(t, client, wired+"/events?topic=all", slow.last)
		for want := slow.last; want != fmt.Sprint(updates); {
			u := again.next()
			if fmt.Sprint(u.Number-1) != want {
				t.Fatalf("after %s came %d", want, u.Number)
			}
			want = fmt.Sprint(u.Number)
		}
		again.body.Close()
		other.body.Close()
	})
}

func TestQuietStreamsStayAliveAndTellHowFarTheyAre(t *testing.T) {
	t.Parallel()
	withClients(t, func(t *testing.T, r *told, client *http.Client) {
		f := follow(t, client, wired+"/events?topic=suite/none", "")
		r.happen("elsewhere")
		r.changes <- struct{}{}
		from := time.Now()
		if data := f.block(); data != "" || f.last != "1" {
			t.Errorf("got %q and the id %s, want no update and the id 1", data, f.last)
		}
		if waited := time.Since(from); waited > 30*time.Second {
			t.Errorf("no sign of life for %v, which proxies do not wait for", waited)
		}
		f.body.Close()
	})
}
