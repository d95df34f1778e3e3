// Package bustest gives a test a real bus, with the accounts and permissions that a policy prescribes.
package bustest

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/operate/box/natsbox"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Bus is a NATS server and the keys of its parties. With the zero value, enrol the parties, write
// their keys into a policy, and start the server.
type Bus struct {
	NATS  *natsbox.Server
	URL   string
	Seeds map[bus.Identity]string // the files of the keys

	// Optional settings of connections; see [bus.Config].
	ConnLogger   *slog.Logger
	ConnPatience time.Duration
}

// Enrol makes the key with which a party connects, and returns its public half.
func (b *Bus) Enrol(t testing.TB, role bus.Role, name string) string {
	t.Helper()
	seed, public, err := bus.GenerateNKey()
	testkit.Check(t, err)
	b.SetSeed(t, bus.Identity{Role: role, Name: name}, seed)
	return public
}

// SetSeed enrols a party that has a key already.
func (b *Bus) SetSeed(t testing.TB, id bus.Identity, seed []byte) {
	t.Helper()
	if b.Seeds == nil {
		b.Seeds = map[bus.Identity]string{}
	}
	b.Seeds[id] = filepath.Join(t.TempDir(), "nats.seed")
	testkit.Check(t, config.WriteSecretFile(b.Seeds[id], []byte(string(seed)+"\n")))
}

// ServerConfig is the configuration of a server for the parties of p.
func ServerConfig(t testing.TB, p *policy.Policy) string {
	t.Helper()
	text, err := bus.ServerConfig(p, bus.ServerOptions{})
	testkit.Check(t, err)
	return text
}

// NATS starts a NATS server for this test, which ends with the test. config is the text of a
// NATS configuration file. The server uses a free local port and a temporary directory.
func NATS(t testing.TB, config string) *natsbox.Server {
	t.Helper()
	nats, err := natsbox.Start(t.Context(), config, natsbox.Options{Dir: t.TempDir(), Listen: "127.0.0.1:0"})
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

// ConnConfig is what an enrolled party connects with.
func (b *Bus) ConnConfig(id bus.Identity) bus.Config {
	return bus.Config{URL: b.URL, SeedFile: b.Seeds[id], Identity: id, Logger: b.ConnLogger, Patience: b.ConnPatience}
}

// Connect connects an enrolled party until the test ends.
func (b *Bus) Connect(t testing.TB, id bus.Identity) *bus.Conn {
	t.Helper()
	conn, err := bus.Connect(t.Context(), b.ConnConfig(id))
	if err != nil {
		t.Fatalf("connecting as %v: %v", id, err)
	}
	t.Cleanup(conn.Close)
	return conn
}

// AwaitCoordinator returns when a coordinator has answered this party's request for policies.
func (b *Bus) AwaitCoordinator(t testing.TB, id bus.Identity) {
	t.Helper()
	conn := b.Connect(t, id)
	defer conn.Close()
	testkit.Await(t, "an answer of the coordinator", func() error {
		_, err := conn.Policies(t.Context(), bus.PolicyRequest{})
		return err
	})
}
