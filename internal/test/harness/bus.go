package harness

import (
	"context"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/box"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
)

// StartNATS starts the bus on the streams that are there.
func (h *Installation) StartNATS(t *testing.T, listen string, p *policy.Policy) {
	t.Helper()
	nats, err := box.StartNATS(context.Background(), h.natsConfig(t, p), box.NATSOptions{Dir: h.Dir, Listen: listen})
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

func (h *Installation) natsConfig(t *testing.T, p *policy.Policy) string {
	t.Helper()
	text, err := bus.ServerConfig(p, bus.ServerOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// Enrol makes the key with which a party connects to the bus, and returns its public half.
func (h *Installation) Enrol(t *testing.T, role bus.Role, name string) string {
	t.Helper()
	seed, public, err := bus.GenerateNKey()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "seed")
	if err := config.WriteSecretFile(path, append(seed, '\n')); err != nil {
		t.Fatal(err)
	}
	h.Seeds[bus.Identity{Role: role, Name: name}] = path
	return public
}

// Connect connects an enrolled party to the bus until the test ends.
func (h *Installation) Connect(t *testing.T, id bus.Identity) *bus.Conn {
	t.Helper()
	conn, err := bus.Connect(t.Context(), bus.Config{URL: h.URL, SeedFile: h.Seeds[id], Identity: id, Logger: Logger(t)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return conn
}
