package bus_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMain(m *testing.M) { postgrestest.Main(m) }

// The parties of the tests.
var (
	one   = bus.Identity{Role: bus.RoleCoordinator, Name: "one"}
	two   = bus.Identity{Role: bus.RoleCoordinator, Name: "two"}
	hsm   = bus.Identity{Role: bus.RoleSigner, Name: "hsm"}
	alpha = bus.Identity{Role: bus.RoleRebuilder, Name: "alpha"}
	beta  = bus.Identity{Role: bus.RoleRebuilder, Name: "beta"}
	press = bus.Identity{Role: bus.RolePublisher, Name: "press"}
	other = bus.Identity{Role: bus.RolePublisher, Name: "other"}
)

// testBus is a NATS server that is configured from a policy.
type testBus struct {
	bustest.Bus

	conf string
}

// startTestBus starts a server that accepts all test parties, and creates the streams.
func startTestBus(t *testing.T) *testBus {
	t.Helper()
	h := newTestBus(t)
	h.NATS = bustest.NATS(t, h.conf)
	h.URL = h.NATS.ClientURL()
	c := h.Connect(t, one)
	if err := c.EnsureStreams(t.Context(), bus.StreamOptions{Replicas: 1}); err != nil {
		t.Fatal(err)
	}
	for _, r := range []bus.Identity{alpha, beta} {
		if err := c.EnsureRebuilder(t.Context(), r.Name); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

// newTestBus generates the keys of all parties and the server configuration, but starts no
// server.
func newTestBus(t *testing.T) *testBus {
	t.Helper()
	h := &testBus{}
	p := &policy.Policy{Serial: 7}
	enrol := func(id bus.Identity) (attest.VerifierKey, string) {
		return verifierKey(t, id.Name), h.Enrol(t, id.Role, id.Name)
	}
	for _, id := range []bus.Identity{one, two} {
		key, public := enrol(id)
		p.Coordinators = append(p.Coordinators, policy.Party{Key: key, NATS: public})
	}
	key, public := enrol(hsm)
	p.Signers = []policy.Party{{Key: key, NATS: public}}
	for _, id := range []bus.Identity{alpha, beta} {
		key, public := enrol(id)
		p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{Key: key, NATS: public, Operator: id.Name})
	}
	for _, id := range []bus.Identity{press, other} {
		key, public := enrol(id)
		p.Publishers = append(p.Publishers, policy.Publisher{Key: key, NATS: public})
	}
	h.conf = bustest.ServerConfig(t, p)
	return h
}

func verifierKey(t *testing.T, name string) attest.VerifierKey {
	t.Helper()
	return signingKey(t, name).VerifierKey
}

func signingKey(t *testing.T, name string) attest.SigningKey {
	t.Helper()
	seed := attest.SHA256([]byte(name))
	key, err := attest.NewSigningKey(name, ed25519.NewKeyFromSeed(seed[:]))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// envelope returns a signed envelope whose payload is text.
func envelope(t *testing.T, text string) *attest.Envelope {
	t.Helper()
	e, err := attest.Seal(attest.StatementType, []byte(text), signingKey(t, "author"))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// run calls serve in the background until the test ends or stop is called. It fails the
// test if serve returns an error.
func run(t *testing.T, serve func(ctx context.Context) error) (stop func()) {
	t.Helper()
	return testkit.Background(t, func(ctx context.Context) error {
		if err := serve(ctx); err != nil {
			t.Errorf("serving: %v", err)
		}
		return nil
	})
}

// timeoutContext returns a context that expires after waitTimeout.
func timeoutContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

// receive waits for a value.
func receive[T any](t *testing.T, from <-chan T) T {
	t.Helper()
	select {
	case v := <-from:
		return v
	case <-timeoutContext(t).Done():
		t.Fatal("nothing came")
		panic("unreachable")
	}
}

// retryUnavailable repeats call while it fails with [bus.KindUnavailable], for at most
// waitTimeout.
func retryUnavailable[R any](t *testing.T, call func() (R, error)) (R, error) {
	t.Helper()
	ctx := timeoutContext(t)
	for {
		r, err := call()
		if bus.KindOf(err) != bus.KindUnavailable || ctx.Err() != nil {
			return r, err
		}
	}
}

// wantKind fails the test unless err has the kind and all the words.
func wantKind(t *testing.T, err error, kind bus.Kind, words ...string) {
	t.Helper()
	if got := bus.KindOf(err); got != kind {
		t.Errorf("got error %v of kind %q, want kind %q", err, got, kind)
		return
	}
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("error lacks %q: %v", w, err)
		}
	}
}

// waitTimeout is longer than AckWait, after which the messages that a dying server had in
// flight are redelivered.
const waitTimeout = testkit.Patience

var errAway = errors.New("database away")

var quiet = slog.New(slog.DiscardHandler)
