//go:build e2e

package bushost_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/bushost"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// site has the policies and keys of an installation, and answers as its coordinator.
type site struct {
	bus.API
	bustest.Bus

	world                  *evidencetest.World
	ca                     *bustest.CA
	coordinator, rebuilder bus.Identity
	first                  *attest.Envelope
	offered                atomic.Pointer[attest.Envelope]
}

func newSite(t *testing.T) *site {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{})
	s := &site{
		world: w, ca: bustest.NewCA(t),
		coordinator: bus.Identity{Role: bus.RoleCoordinator, Name: w.Coordinator.Name()},
		rebuilder:   bus.Identity{Role: bus.RoleRebuilder, Name: w.Rebuilders[0].Name()},
	}
	s.first = s.next(t, func(p *policy.Policy) {
		p.Coordinators[0].NATS = s.Enrol(t, s.coordinator.Role, s.coordinator.Name)
		p.Rebuilders[0].NATS = s.Enrol(t, s.rebuilder.Role, s.rebuilder.Name)
	})
	s.offered.Store(s.first)
	return s
}

func (s *site) Policies(context.Context, bus.PolicyRequest) bus.PolicyReply {
	return bus.PolicyReply{Policies: []*attest.Envelope{s.offered.Load()}}
}

func (s *site) next(t *testing.T, change func(*policy.Policy)) *attest.Envelope {
	t.Helper()
	w := s.world
	w.Policy.Serial++
	w.Policy.Previous = w.Envelope.Digest()
	change(&w.Policy)
	w.Envelope = w.Seal(t, w.Policy)
	return w.Envelope
}

type host struct {
	settings.BusHost

	site *site
	stop func() // ends the follower
}

// start starts a server with its follower. routes has its own address first, or is empty.
func (s *site) start(t *testing.T, routes ...string) *host {
	t.Helper()
	dir := t.TempDir()
	h := &host{BusHost: bushost.Defaults(), site: s}
	s.Enrol(t, bus.RoleBus, bus.Follower.Name)
	s.Enrol(t, bus.RoleBus, bus.Reloader.Name)
	o := bus.HostOptions{Name: filepath.Base(dir), Accounts: bushost.AccountsFile, CAFile: s.ca.File}
	o.Listen = postgrestest.Address(t)
	o.StoreDir = dir
	o.TLSCert, o.TLSKey = s.ca.Issue(t, "localhost")
	if routes != nil {
		o.Route = routes[0]
		o.Routes = routes[1:]
	}
	h.State = dir
	h.Policy = filepath.Join(dir, "pinned.json")
	h.Listen = postgrestest.Address(t)
	h.ReloadSeed = s.Seeds[bus.Reloader]
	h.NATS = settings.Bus{URL: "tls://" + named(o.Listen), Seed: s.Seeds[bus.Follower], CA: s.ca.File}
	h.follow(t, s.first)
	file := filepath.Join(dir, "nats.conf")
	testkit.Check(t, os.WriteFile(file, []byte(testkit.Must(bus.HostConfig(o))), 0o600), os.Mkdir(filepath.Join(dir, "bin"), 0o700))
	harness.BuildNATS(t, filepath.Join(dir, "bin"))
	harness.StartUnit(t, dir, "nats", "nats-server", "--config", file)
	h.awaitReadiness(t, "policy: ok")
	return h
}

func named(address string) string { return strings.Replace(address, "127.0.0.1", "localhost", 1) }

func (h *host) follow(t *testing.T, pinned *attest.Envelope) {
	t.Helper()
	testkit.Check(t, os.WriteFile(h.Policy, testkit.Must(pinned.Encode()), 0o600))
	h.stop = testkit.Background(t, func(ctx context.Context) error { return bushost.Run(ctx, h.BusHost) })
}

func (h *host) awaitReadiness(t *testing.T, text string) {
	t.Helper()
	testkit.Await(t, text, func() error {
		r, err := new(http.Client).Get("http://" + h.Listen + "/readyz?verbose")
		if err != nil {
			return err
		}
		defer r.Body.Close()
		if said, _ := io.ReadAll(r.Body); !strings.Contains(string(said), text) {
			return errors.New(string(said))
		}
		return nil
	})
}

// awaitAdmission connects a party as soon as the host lets it.
func (h *host) awaitAdmission(t *testing.T, id bus.Identity) (c *bus.Conn) {
	t.Helper()
	testkit.Await(t, "the admission of "+id.String(), func() (err error) {
		c, err = h.connect(t, id)
		return err
	})
	t.Cleanup(c.Close)
	return c
}

func (h *host) connect(t *testing.T, id bus.Identity) (*bus.Conn, error) {
	return bus.Connect(t.Context(), bus.Config{URL: h.NATS.URL, CAFile: h.NATS.CA, SeedFile: h.site.Seeds[id], Identity: id, Patience: testkit.Patience})
}

func (h *host) coordinate(t *testing.T) (c *bus.Conn, stop func()) {
	t.Helper()
	c = h.awaitAdmission(t, h.site.coordinator)
	return c, testkit.Background(t, func(ctx context.Context) error { return c.ServeAPI(ctx, h.site) })
}

func awaitRemoval(t *testing.T, c *bus.Conn) {
	t.Helper()
	testkit.Eventually(t, "the removal of "+c.Identity().String(), func() bool { return errors.Is(c.Down(), bus.ErrNotAdded) })
}

func TestE2EAServerAdmitsOnlyThePartiesOfTheNewestSignedPolicy(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	h := s.start(t)
	_, stopCoordinator := h.coordinate(t)
	removed := h.awaitAdmission(t, s.rebuilder)
	added := bus.Identity{Role: bus.RoleRebuilder, Name: "rebuilder-0"}
	next := s.next(t, func(p *policy.Policy) {
		p.Serial = 20260101120000 // as after a restore
		p.Rebuilders[0].Key = evidencetest.Ed25519Key(t, "rebuilder", added.Name).VerifierKey
		p.Suites[0].Rebuilders[0] = added.Name
		p.Rebuilders[0].NATS = s.Enrol(t, added.Role, added.Name)
	})
	halfSigned := *next
	halfSigned.Signatures = slices.Clone(next.Signatures[:1])
	s.offered.Store(&halfSigned)
	h.awaitReadiness(t, policy.ErrNotSigned.Error())
	if _, err := h.connect(t, added); !errors.Is(err, bus.ErrNotAdded) {
		t.Fatalf("with too few signatures: %v", err)
	}

	s.offered.Store(next)
	awaitRemoval(t, removed)
	_, err := h.awaitAdmission(t, added).Policies(t.Context(), bus.PolicyRequest{})
	testkit.Check(t, err)

	stopCoordinator()
	h.stop()
	h.follow(t, s.first)
	h.awaitReadiness(t, "policy: ok")
	if _, err := h.connect(t, s.rebuilder); !errors.Is(err, bus.ErrNotAdded) {
		t.Errorf("after a restart: %v", err)
	}
}

func TestE2EAPolicyPinnedOnOneHostReplacesTheCoordinatorOnAll(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	routeA := named(postgrestest.Address(t))
	routeB := named(postgrestest.Address(t))
	a := s.start(t, routeA, routeB)
	b := s.start(t, routeB, routeA)
	former, _ := b.coordinate(t) // it never tells of the next policy
	a.stop()
	a.follow(t, s.next(t, func(p *policy.Policy) { p.Coordinators[0].NATS = s.Enrol(t, s.coordinator.Role, s.coordinator.Name) }))
	awaitRemoval(t, former)
	b.awaitAdmission(t, s.coordinator)
}
