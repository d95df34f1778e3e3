package harness

import (
	"context"
	"net/url"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/operate/box/natsbox"
	"github.com/reprosign/reprosign/internal/test/bustest"
)

// StartNATS starts the bus on the streams that are there.
func (h *Installation) StartNATS(t *testing.T, listen string, p *policy.Policy) {
	t.Helper()
	nats, err := natsbox.Start(context.Background(), bustest.ServerConfig(t, p), natsbox.Options{Dir: h.Dir, Listen: listen})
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

// RestartNATS starts the bus again, where it was, for the parties of a policy.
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
