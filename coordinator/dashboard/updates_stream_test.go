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
