package anchor_test

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-json-experiment/json"
	"go.uber.org/goleak"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/anchor"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, testkit.IgnoreFinalizers()) }

const origin = "rekor.example.org"

// fakeRekor is an in-memory Rekor v2 server into which tests can inject faults. The tests
// in cmd use a real server.
type fakeRekor struct {
	t     testing.TB
	log   evidencetest.Log
	world *evidencetest.World

	mu          sync.Mutex
	known       map[string]*attest.Envelope // decisions that may be submitted, by the digest of their PAE
	index       map[string]int64            // log index of each logged decision, by the same digest
	addRequests int                         // requests to add an entry
	// tamper, if set, may change a response before it is returned.
	tamper func(*http.Request, *httptest.ResponseRecorder)
}

func newRekor(t testing.TB) *fakeRekor { return newRekorOf(t, "log", origin) }

func newRekorOf(t testing.TB, role, origin string) *fakeRekor {
	return &fakeRekor{
		t: t, world: evidencetest.New(t, evidencetest.Options{}), known: map[string]*attest.Envelope{}, index: map[string]int64{},
		log: evidencetest.Log{Key: evidencetest.Ed25519Key(t, role, origin)},
	}
}

// decision returns the decision of the i-th release with its leaf in the installation's own
// log, and registers it with the server.
func (r *fakeRekor) decision(i int) coordinator.Unanchored {
	r.t.Helper()
	release := r.world.Release(r.t, i)
	leaf, err := translog.Leaf(release.Decision, r.world.Signer.VerifierKey)
	if err != nil {
		r.t.Fatal(err)
	}
	d := translog.BodyDigest(release.Decision)
	r.known[string(d[:])] = release.Decision
	return coordinator.Unanchored{Release: release.ID, Decision: release.Decision, Leaf: leaf}
}

// fill appends n unrelated entries, so that inclusion proofs are not trivial.
func (r *fakeRekor) fill(n int) {
	for i := range n {
		e, err := attest.Seal(attest.StatementType, []byte("entry of others "+strconv.Itoa(i)), r.world.Signer)
		if err != nil {
			r.t.Fatal(err)
		}
		r.log.Append(r.t, e, r.world.Signer.VerifierKey)
	}
}

func (r *fakeRekor) setTamper(f func(*http.Request, *httptest.ResponseRecorder)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tamper = f
}

// requests returns the number of requests to add an entry.
func (r *fakeRekor) requests() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.addRequests
}

// RoundTrip serves a request without a network, so that tests can use a fake clock.
func (r *fakeRekor) RoundTrip(q *http.Request) (*http.Response, error) {
	if err := q.Context().Err(); err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	r.mu.Lock()
	r.serve(w, q)
	tamper := r.tamper
	r.mu.Unlock()
	if tamper != nil {
		tamper(q, w)
	}
	if w.Code == statusHang {
		<-q.Context().Done()
		return nil, q.Context().Err()
	}
	// w.Result would return the header as it was before tampering.
	return &http.Response{StatusCode: w.Code, Header: w.Header(), Body: io.NopCloser(w.Body), Request: q}, nil
}

// ServeHTTP serves the same responses as RoundTrip over a real connection.
func (r *fakeRekor) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	a, err := r.RoundTrip(q)
	if err != nil {
		r.t.Error(err)
		return
	}
	maps.Copy(w.Header(), a.Header)
	w.WriteHeader(a.StatusCode)
	_, _ = io.Copy(w, a.Body)
}

// statusHang is a fake status code that makes RoundTrip block until the request is
// canceled.
const statusHang = 999

func (r *fakeRekor) serve(w *httptest.ResponseRecorder, q *http.Request) {
	path := strings.TrimPrefix(q.URL.Path, "/api/v2/")
	switch {
	case path == "log/entries":
		r.add(w, q)
	case path == "checkpoint":
		_, _ = w.Write(r.log.Checkpoint(r.t))
	default:
		t, err := translog.ParseTilePath(path)
		if err != nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		data, err := tlog.ReadTileData(t, tlog.HashReaderFunc(r.hashes))
		if err != nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		_, _ = w.Write(data)
	}
}

// hashes implements [tlog.HashReader] by recomputing the tree from its leaves on every
// call.
func (r *fakeRekor) hashes(indexes []int64) ([]tlog.Hash, error) {
	var stored []tlog.Hash
	for i, leaf := range r.log.Leaves {
		more, err := tlog.StoredHashes(int64(i), leaf, tlog.HashReaderFunc(func(at []int64) ([]tlog.Hash, error) { return pick(stored, at), nil }))
		if err != nil {
			return nil, err
		}
		stored = append(stored, more...)
	}
	return pick(stored, indexes), nil
}

func pick(all []tlog.Hash, indexes []int64) []tlog.Hash {
	out := make([]tlog.Hash, len(indexes))
	for i, x := range indexes {
		out[i] = all[x]
	}
	return out
}

func (r *fakeRekor) add(w *httptest.ResponseRecorder, q *http.Request) {
	r.addRequests++
	var body struct {
		Entry struct {
			Digest []byte `json:"digest"`
		} `json:"hashedRekordRequestV002"`
	}
	if err := json.UnmarshalRead(q.Body, &body); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	d := string(body.Entry.Digest)
	if at, logged := r.index[d]; logged {
		w.Header().Set("X-Log-Index", strconv.FormatInt(at, 10))
		w.WriteHeader(http.StatusConflict)
		return
	}
	r.index[d] = r.log.Append(r.t, r.known[d], r.world.Signer.VerifierKey)
	w.WriteHeader(http.StatusCreated)
	r.writeEntry(w, r.index[d])
}

// writeEntry writes the entry at index and its inclusion proof in Rekor's response format.
func (r *fakeRekor) writeEntry(w *httptest.ResponseRecorder, index int64) {
	proof := r.log.Prove(r.t, index)
	hashes := [][]byte{}
	for _, h := range proof.Hashes {
		hashes = append(hashes, h[:])
	}
	data, err := json.Marshal(map[string]any{
		"logIndex": strconv.FormatInt(index, 10), "integratedTime": "0", "inclusionPromise": nil, "canonicalizedBody": r.log.Leaves[index],
		"inclusionProof": map[string]any{"hashes": hashes, "checkpoint": map[string]any{"envelope": string(proof.Checkpoint)}},
	})
	if err != nil {
		r.t.Error(err)
	}
	_, _ = w.Write(data)
}

// fakeQueue is an in-memory store of the decisions that wait to be anchored. It follows the
// test's clock. The database's implementation is tested in coordinator/store.
type fakeQueue struct {
	mu      sync.Mutex
	waiting []*item
	stored  map[attest.Digest]coordinator.Anchor
	topics  chan coordinator.Topic
	changed chan struct{} // signals a change to await; capacity 1
}

type item struct {
	coordinator.Unanchored

	at         time.Time // earliest time at which it can be claimed
	reason     string    // reason of the last retry
	retryDelay time.Duration
}

func newQueue(decisions ...coordinator.Unanchored) *fakeQueue {
	q := &fakeQueue{stored: map[attest.Digest]coordinator.Anchor{}, topics: make(chan coordinator.Topic), changed: make(chan struct{}, 1)}
	for _, d := range decisions {
		q.waiting = append(q.waiting, &item{Unanchored: d})
	}
	return q
}

func (q *fakeQueue) Listen(context.Context) (<-chan coordinator.Topic, error) { return q.topics, nil }

func (q *fakeQueue) ClaimAnchors(_ context.Context, limit int, lease time.Duration) ([]coordinator.Unanchored, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	slices.SortStableFunc(q.waiting, func(a, b *item) int { return cmp.Compare(a.at.UnixNano(), b.at.UnixNano()) })
	var out []coordinator.Unanchored
	for _, i := range q.waiting {
		if len(out) < limit && !i.at.After(time.Now()) {
			i.at = time.Now().Add(lease)
			i.Attempts++
			out = append(out, i.Unanchored)
		}
	}
	return out, nil
}

func (q *fakeQueue) Anchored(_ context.Context, a coordinator.Anchor) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stored[a.Release] = a
	q.waiting = slices.DeleteFunc(q.waiting, func(i *item) bool { return i.Release == a.Release })
	q.notify()
	return nil
}

func (q *fakeQueue) RetryAnchor(_ context.Context, release attest.Digest, reason string, pause time.Duration) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, i := range q.waiting {
		if i.Release == release {
			i.at, i.reason, i.retryDelay = time.Now().Add(pause), reason, pause
		}
	}
	q.notify()
	return nil
}

func (q *fakeQueue) notify() {
	select {
	case q.changed <- struct{}{}:
	default:
	}
}

// recall imitates [store.Writer.RecallAnchors]: it makes all waiting items due now and
// resets their attempts.
func (q *fakeQueue) recall(context.Context) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, i := range q.waiting {
		i.at, i.Attempts = time.Now(), 0
	}
	return nil
}

// await blocks until done returns true, and fails the test after a minute. It calls done
// with q.mu held, at first and after each stored anchor or retry.
func (q *fakeQueue) await(t *testing.T, what string, done func() bool) {
	t.Helper()
	deadline := time.After(time.Minute)
	for {
		q.mu.Lock()
		ok := done()
		q.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-q.changed:
		case <-deadline:
			t.Fatalf("%s: not after a minute", what)
		}
	}
}

func (q *fakeQueue) AnchorsWaiting(context.Context) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting), nil
}

func (q *fakeQueue) anchored() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.stored)
}

// start runs an anchorer until the returned function is called.
func start(t *testing.T, q *fakeQueue, r *fakeRekor) (stop func()) {
	t.Helper()
	a, err := anchor.New(anchor.Config{Store: q, URL: "https://" + origin, Key: r.log.Key.VerifierKey})
	if err != nil {
		t.Fatal(err)
	}
	a.SetTransport(r)
	ctx, cancel := context.WithCancel(t.Context())
	var ended sync.WaitGroup
	ended.Go(func() { _ = a.Run(ctx) })
	return func() { cancel(); ended.Wait() }
}

// replaceBody replaces the body of the recorded response with the result of change.
func replaceBody(w *httptest.ResponseRecorder, change func([]byte) []byte) {
	body := change(bytes.Clone(w.Body.Bytes()))
	w.Body.Reset()
	_, _ = w.Body.Write(body)
}
