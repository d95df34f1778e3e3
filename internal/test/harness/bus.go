package harness

import (
	"context"
	"net/url"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/natsserver"
	"github.com/reprosign/reprosign/internal/test/bustest"
)

// StartNATS starts the bus at the address listen for the parties of p. It keeps any streams
// that already exist in h.Dir. If the server does not start, StartNATS marks the test as
// failed but does not stop it, because a coordinator's goroutine may be the caller. A policy
// that gives no valid configuration is fatal.
func (h *Installation) StartNATS(t *testing.T, listen string, p *policy.Policy) {
	t.Helper()
	nats, err := natsserver.Start(context.Background(), bustest.ServerConfig(t, p), natsserver.Options{Dir: h.Dir, Listen: listen})
	if err != nil {
		t.Error(err)
		return
	}
	t.Cleanup(nats.Shutdown)
	h.NATS = nats
	if h.URL == "" {
		h.URL = nats.ClientURL()
	}
}

// RestartNATS restarts the bus at the same address, configured for the parties of p.
func (h *Installation) RestartNATS(t *testing.T, p *policy.Policy) {
	t.Helper()
	address, err := url.Parse(h.URL)
	if err != nil {
		t.Error(err)
		return
	}
	h.NATS.Shutdown()
	h.StartNATS(t, address.Host, p)
}
