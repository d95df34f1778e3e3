package harness

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
)

// EvidenceOf waits until the evidence of release is public, and returns it.
func (h *Installation) EvidenceOf(t *testing.T, release attest.Digest) *evidence.Bundle {
	t.Helper()
	var data []byte
	testkit.Eventually(t, "the evidence is public", func() bool {
		var err error
		data, err = h.Reader.Evidence(t.Context(), release)
		if err != nil && !errors.Is(err, coordinator.ErrNotFound) {
			t.Fatal(err)
		}
		return err == nil
	})
	b, err := evidence.Parse(data)
	testkit.Check(t, err)
	return b
}

// Page requests path from a dashboard on the installation's database, and returns the body.
// It fails the test unless the status is 200.
func (h *Installation) Page(t *testing.T, path string) string {
	t.Helper()
	response := httptest.NewRecorder()
	h.dashboard(t).ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
	if response.Code != http.StatusOK {
		t.Fatalf("%s: status %d: %s", path, response.Code, response.Body)
	}
	return response.Body.String()
}

// StartMonitor returns a reader for the log, a monitor that watches the installation from
// outside, and the trust that the monitor uses. The monitor reads the dashboard, and a fake
// of the signer's metrics that reports only the device's signature count.
func (h *Installation) StartMonitor(t *testing.T) (*monitor.Log, *monitor.Monitor, evidence.Trust) {
	t.Helper()
	count := func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "reprosign_hsm_signatures{certificate=%q,key=\"stable\"} %d\n", h.Certificate.Fingerprint(), h.Device.Made.Load())
	}
	// sources[0] serves the dashboard, and sources[1] the signer's metrics.
	var sources []monitor.Source
	for _, handler := range []http.Handler{h.dashboard(t), http.HandlerFunc(count)} {
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		source, err := monitor.Open(server.URL)
		testkit.Check(t, err)
		sources = append(sources, source)
	}
	trust := evidence.Trust{Policy: h.Pinned}
	m, err := monitor.New(monitor.Config{
		Dir: t.TempDir(), Logs: []monitor.Watched{{Source: sources[0], Trust: trust, Device: sources[1]}},
		// Certificates and policies of tests are short-lived.
		Patience: monitor.Patience{Device: time.Nanosecond, Expiry: time.Second},
	})
	testkit.Check(t, err)
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return monitor.NewLog(sources[0]), m, trust
}

// Verify verifies the evidence bundle in data offline, and checks that it covers every
// artifact of b.
func (h *Installation) Verify(t *testing.T, data []byte, b Built) {
	t.Helper()
	bundle, err := evidence.Parse(data)
	testkit.Check(t, err)
	report, err := evidence.Verify(bundle, evidence.Trust{Policy: h.Pinned})
	testkit.Check(t, err)
	for _, a := range b.Artifacts {
		if err := report.Covers(a); err != nil {
			t.Error(err)
		}
	}
}

// StartDashboard serves the dashboard until the test ends.
func (h *Installation) StartDashboard(t *testing.T) *httptest.Server {
	t.Helper()
	server := httptest.NewServer(h.dashboard(t))
	t.Cleanup(server.Close)
	return server
}

func (h *Installation) dashboard(t *testing.T) http.Handler {
	t.Helper()
	board, err := dashboard.New(dashboard.Config{Reader: h.Reader, Logger: Logger(t)})
	testkit.Check(t, err)
	return board.Handler()
}
