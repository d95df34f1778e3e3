package harness

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/witness"
)

// Witness is a real witness that is served over HTTP. A test can make it unreachable, and
// skew its clock.
type Witness struct {
	Name, URL string
	// Away makes the witness abort all requests.
	Away atomic.Bool
	Skew atomic.Int64 // offset of its clock, in nanoseconds
}

// StartWitness starts a witness that accepts three log keys: the log's current key, the
// [LaterKey] for the log's name, and the LaterKey for [NextOrigin].
func (h *Installation) StartWitness(t *testing.T, key attest.SigningKey) *Witness {
	t.Helper()
	server := &Witness{Name: key.Name()}
	dir := filepath.Join(t.TempDir(), "memory")
	testkit.Check(t, witness.Create(dir, key.VerifierKey))
	logs := []attest.VerifierKey{h.Log.Key.VerifierKey}
	for _, name := range []string{h.Log.Key.Name(), NextOrigin} {
		later, err := LaterKey(name)
		testkit.Check(t, err)
		logs = append(logs, later.VerifierKey)
	}
	w, err := witness.Open(witness.Config{
		Key: key, Logs: logs, Dir: dir,
		Now: func() time.Time { return time.Now().Add(time.Duration(server.Skew.Load())) },
	})
	testkit.Check(t, err)
	handler := w.Handler()
	httpServer := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if server.Away.Load() {
			panic(http.ErrAbortHandler)
		}
		handler.ServeHTTP(rw, r)
	}))
	t.Cleanup(func() {
		httpServer.CloseClientConnections()
		httpServer.Close()
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	})
	server.URL = httpServer.URL
	return server
}

// LaterKey returns the deterministic key that the log with the given name uses after a key
// change.
func LaterKey(name string) (attest.SigningKey, error) {
	return attest.NewSigningKey(name, evidencetest.Ed25519("later log "+name))
}

// NextOrigin is the name of the new log in tests that end the installation's log and
// continue it in another.
const NextOrigin = "next.example.org"

// logConfig returns the sequencer's configuration for the installation's log. The sequencer
// can also sign with the keys from [LaterKey].
func (h *Installation) logConfig(s sequencer.Store, trust *policy.Chain, log *slog.Logger) sequencer.Config {
	c := sequencer.Config{Store: s, Key: h.Log.Key, Trust: trust, Log: log, KeyOf: func(want attest.VerifierKey) (attest.SigningKey, error) {
		key, err := LaterKey(want.Name())
		if err == nil && key.String() != want.String() {
			err = errors.New("no such log key here")
		}
		return key, err
	}}
	for _, w := range h.WitnessServers {
		c.Witnesses = append(c.Witnesses, sequencer.Endpoint{Name: w.Name, URL: w.URL})
	}
	return c
}
