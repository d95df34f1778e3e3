package sequencer_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/witness"
)

// witnessedLog is a log whose policy names real witnesses, which run behind test servers.
type witnessedLog struct {
	*evidencetest.World

	dsn       string
	writer    *store.Writer
	trust     *policy.Chain
	set       translog.Witnesses
	servers   []*testWitness
	endpoints []sequencer.Endpoint
}

// testWitness is a real witness with an adjustable clock and an HTTP handler that a test
// can override.
type testWitness struct {
	*witness.Witness

	key      attest.SigningKey
	name     string
	skew     atomic.Int64 // offset of its clock, in nanoseconds
	override atomic.Pointer[http.HandlerFunc]
	requests atomic.Int64
}

// setFault makes h handle requests instead of the witness. A nil h restores the witness.
func (o *testWitness) setFault(h http.HandlerFunc) {
	if h == nil {
		o.override.Store(nil)
		return
	}
	o.override.Store(&h)
}

func (o *testWitness) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	o.requests.Add(1)
	if h := o.override.Load(); h != nil {
		(*h)(rw, r)
		return
	}
	o.Handler().ServeHTTP(rw, r)
}

func newWitnessedLog(t testing.TB, witnesses int) *witnessedLog {
	t.Helper()
	db := storetest.Borrow(t)
	w := &witnessedLog{dsn: db.DSN, writer: db.Writer}
	w.World = evidencetest.New(t, evidencetest.Options{Witnesses: witnesses, Rebuilders: 3})
	w.pin(t)
	for _, k := range w.Witnesses {
		w.servers = append(w.servers, w.serve(t, k))
	}
	return w
}

// pin pins the current policy, and updates w.trust and w.set from it.
func (w *witnessedLog) pin(t testing.TB) {
	t.Helper()
	var err error
	w.trust, err = policy.Pin(w.Envelope)
	testkit.Check(t, err)
	w.set = translog.WitnessesOf(w.trust.Newest().Witnesses)
}

// serve starts a witness with key, for this log and any further logs, and adds it to
// w.endpoints.
func (w *witnessedLog) serve(t testing.TB, key attest.SigningKey, logs ...attest.SigningKey) *testWitness {
	t.Helper()
	o := &testWitness{key: key, name: key.Name()}
	dir := filepath.Join(t.TempDir(), "memory")
	testkit.Check(t, witness.Create(dir, key.VerifierKey))
	config := witness.Config{
		Key: key, Dir: dir, Logs: []attest.VerifierKey{w.Log.Key.VerifierKey},
		Now: func() time.Time { return time.Now().Add(time.Duration(o.skew.Load())) },
	}
	for _, k := range logs {
		config.Logs = append(config.Logs, k.VerifierKey)
	}
	var err error
	o.Witness, err = witness.Open(config)
	testkit.Check(t, err)
	server := httptest.NewServer(o)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		testkit.Check(t, o.Close())
	})
	w.endpoints = append(w.endpoints, sequencer.Endpoint{Name: key.Name(), URL: server.URL + "/"})
	return o
}

// open returns a new sequencer on s, as after a restart of the process.
func (w *witnessedLog) open(t testing.TB, s sequencer.Store) *sequencer.Sequencer {
	t.Helper()
	q, err := sequencer.Open(sequencer.Config{
		Store: s, Key: w.Log.Key, Trust: w.trust, Witnesses: w.endpoints,
		Timeout: time.Hour, // a sequencer that waits for a hanging witness must hang the test
	})
	testkit.Check(t, err)
	return q
}

// cosigners returns the size and the cosignatures of the newest published checkpoint. It
// fails the test unless the checkpoint is valid and has enough cosignatures.
func (w *witnessedLog) cosigners(t testing.TB, s sequencer.Store) (int64, []translog.Cosignature) {
	t.Helper()
	tree, note, err := s.Checkpoint(t.Context())
	testkit.Check(t, err)
	c, err := translog.OpenCheckpoint(note, w.Log.Key.VerifierKey)
	testkit.Check(t, err)
	if c.Size != tree.Size || c.Root != tree.Root {
		t.Fatalf("checkpoint %v is stored as %v", c, tree)
	}
	if _, _, err := w.set.Time(note); err != nil {
		t.Fatalf("size %d is public: %v", c.Size, err)
	}
	by, err := w.set.Cosignatures(note)
	testkit.Check(t, err)
	return c.Size, by
}

// wantUnpublished fails the test if a checkpoint larger than above has been published.
func wantUnpublished(t testing.TB, s sequencer.Store, above int64) {
	t.Helper()
	tree, _, err := s.Checkpoint(t.Context())
	if err == nil && tree.Size > above {
		t.Errorf("checkpoint of size %d is public", tree.Size)
	}
	if err != nil && !errors.Is(err, coordinator.ErrNotFound) {
		t.Error(err)
	}
}

// drain retries q.Drain until it succeeds, because the sequencer backs off from a witness
// that has failed.
func drain(t testing.TB, q *sequencer.Sequencer) {
	t.Helper()
	testkit.Await(t, "a published checkpoint", func() error { return q.Drain(t.Context()) })
}

// abortConnection is a handler that simulates an unreachable witness.
func abortConnection(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// hanging is a handler that reads the request and never responds.
func hanging(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // the server detects a closed connection only after the body
	<-r.Context().Done()
}
