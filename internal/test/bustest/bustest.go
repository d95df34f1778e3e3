// Package bustest runs a real NATS bus for a test, with the accounts and permissions that a
// policy prescribes.
package bustest

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/natsserver"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Bus is a NATS server and the keys of its parties. Start with the zero value, call
// [Bus.Enrol] for each party, put the keys into a policy, and then call [Bus.StartBus].
type Bus struct {
	NATS  *natsserver.Server
	URL   string
	Seeds map[bus.Identity]string // the path of each party's seed file

	// Optional settings of connections; see [bus.Config].
	ConnLogger   *slog.Logger
	ConnPatience time.Duration
}

// Enrol generates the NATS key pair with which a party connects, stores its seed (the
// private key), and returns its public key.
func (b *Bus) Enrol(t testing.TB, role bus.Role, name string) string {
	t.Helper()
	seed, public, err := bus.GenerateNKey()
	testkit.Check(t, err)
	b.SetSeed(t, bus.Identity{Role: role, Name: name}, seed)
	return public
}

// SetSeed registers a party with an existing seed.
func (b *Bus) SetSeed(t testing.TB, id bus.Identity, seed []byte) {
	t.Helper()
	if b.Seeds == nil {
		b.Seeds = map[bus.Identity]string{}
	}
	b.Seeds[id] = filepath.Join(t.TempDir(), "nats.seed")
	testkit.Check(t, config.WriteSecretFile(b.Seeds[id], []byte(string(seed)+"\n")))
}

// ServerConfig returns the NATS server configuration for the parties of p.
func ServerConfig(t testing.TB, p *policy.Policy) string {
	t.Helper()
	text, err := bus.ServerConfig(p, bus.ServerOptions{})
	testkit.Check(t, err)
	return text
}

// NATS starts a NATS server for this test, which ends with the test. config is the text of a
// NATS configuration file. The server uses a free local port and a temporary directory.
func NATS(t testing.TB, config string) *natsserver.Server {
	t.Helper()
	nats, err := natsserver.Start(t.Context(), config, natsserver.Options{Dir: t.TempDir(), Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatalf("starting NATS for the test: %v", err)
	}
	t.Cleanup(nats.Shutdown)
	return nats
}

// StartBus runs a server for the parties of p until the test ends.
func (b *Bus) StartBus(t testing.TB, p *policy.Policy) {
	t.Helper()
	b.NATS = NATS(t, ServerConfig(t, p))
	b.URL = b.NATS.ClientURL()
}

// ConnConfig returns the connection settings of an enrolled party.
func (b *Bus) ConnConfig(id bus.Identity) bus.Config {
	return bus.Config{URL: b.URL, SeedFile: b.Seeds[id], Identity: id, Logger: b.ConnLogger, Patience: b.ConnPatience}
}

// Connect connects to the bus as an enrolled party. The connection is closed when the test
// ends.
func (b *Bus) Connect(t testing.TB, id bus.Identity) *bus.Conn {
	t.Helper()
	conn, err := bus.Connect(t.Context(), b.ConnConfig(id))
	if err != nil {
		t.Fatalf("connecting as %v: %v", id, err)
	}
	t.Cleanup(conn.Close)
	return conn
}

// AwaitCoordinator waits until a coordinator responds to a policy request from the party
// id.
func (b *Bus) AwaitCoordinator(t testing.TB, id bus.Identity) {
	t.Helper()
	conn := b.Connect(t, id)
	defer conn.Close()
	testkit.Await(t, "an answer of the coordinator", func() error {
		_, err := conn.Policies(t.Context(), bus.PolicyRequest{})
		return err
	})
}
