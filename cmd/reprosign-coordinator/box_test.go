package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// newSingle starts the bus of a single box, and connects to it as the coordinator.
func newSingle(t *testing.T, change func(*settings.Coordinator)) (*localServices, *bus.Conn) {
	t.Helper()
	seed, public, err := bus.GenerateNKey()
	if err != nil {
		t.Fatal(err)
	}
	s := defaults()
	s.State = t.TempDir()
	s.NATS.Listen, s.NATS.Seed = postgrestest.Address(t), filepath.Join(s.State, "seed")
	if err := os.WriteFile(s.NATS.Seed, seed, 0o600); err != nil {
		t.Fatal(err)
	}
	change(&s)
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) { p.Coordinators[0].NATS = public }})
	p, err := daemon.New(settings.Log{Format: "text", Level: "error"}, "")
	if err != nil {
		t.Fatal(err)
	}
	b := &localServices{}
	if err := b.openBus(t.Context(), s, w.Version, p.Log); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.close(p.Log) })
	s.NATS.URL = b.natsURL
	conn, err := p.Bus(bus.RoleCoordinator, w.Coordinator.Name())(t.Context(), s.NATS.Bus)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return b, conn
}

func TestBusOfASingleBoxCanHaveTLS(t *testing.T) {
	key, err := setup.NewBusKey("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := setup.BusCertificate(key)
	if err != nil {
		t.Fatal(err)
	}
	b, conn := newSingle(t, func(s *settings.Coordinator) {
		s.NATS.Certificate, s.NATS.CA = filepath.Join(s.State, "key.pem"), filepath.Join(s.State, "ca.pem")
		for file, data := range map[string][]byte{s.NATS.Certificate: key, s.NATS.CA: certificate} {
			if err := os.WriteFile(file, data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	})
	if !strings.HasPrefix(b.natsURL, "tls://") || !conn.Connected() {
		t.Errorf("the address is %s, connected %v", b.natsURL, conn.Connected())
	}
}

func TestTheDiskOfAPrivateBusIsWatchedBesideAnExternalDatabase(t *testing.T) {
	var state string
	b, _ := newSingle(t, func(s *settings.Coordinator) { state = s.State })
	directories := b.dataDirectories(state)
	if _, err := os.Stat(directories[health.BusDisk]); err != nil {
		t.Errorf("the directory of the bus is not watched: %v", err)
	}
	if dir, watched := directories[health.DatabaseDisk]; watched {
		t.Errorf("%s is watched, although the database is on another machine", dir)
	}
}
