// Package harness runs reprosign for the test suites in the neighboring directories.
//
// An [Installation] runs the coordinator and the signer inside the test's process, where a
// test can inject faults and the race detector covers them. A [Unit] is a real program that
// is restarted when it exits. A [Guide] runs the commands of a page of the manual on
// simulated machines, which are Linux namespaces. [Settle] waits until the log and the
// dashboard have caught up with an installation's database.
package harness

import (
	"context"
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// Installation runs coordinators, a signer and witnesses in one process, with a real
// database and a real bus. The test itself acts as the publisher and the rebuilders. Each
// party on the bus has its own connection with the permissions of its role.
type Installation struct {
	*evidencetest.World
	bustest.Bus

	DSN string
	Dir string // directory of the bus's streams
	// Pinned is the first policy, which all parties trust from the start.
	Pinned        *attest.Envelope
	Device        *Device
	RunningSigner *signer.Signer // the signer that was started last
	promiseDir    string         // keeps the signer's records of what it has signed across its restarts

	Writer *store.Writer
	Reader *store.Reader
	// firstWriter is Writer until the first coordinator takes it. The sessions of a borrowed
	// database have already planned the queries, which costs more than most tests do.
	firstWriter *store.Writer

	WitnessServers []*Witness

	PublisherConn *bus.Conn
	// Agents holds the rebuilders' connections, by name.
	Agents    map[string]*bus.Conn
	Admitted  chan uint64   // receives a policy's serial once the bus is restarted for it
	busSerial atomic.Uint64 // the serial of the policy for which the bus was last restarted

	wrapStore         func(coordinator.Store) coordinator.Store
	deadlines         Deadlines
	unsignedAfter     time.Duration
	retryAfter        time.Duration
	extraCertificates []signer.Certificate
	Tap               *Tap // the bus of the coordinator that was started last
	StopCoordinator   func()
	StopSigner        func()
	SignerAhead       atomic.Int64 // nanoseconds by which the signer's clock is wrong
	// ShortRPMSignaturesFrom is the time from which rpm headers get short signatures. It is
	// passed to the next signer that starts. Its initial value is far in the past.
	ShortRPMSignaturesFrom attest.Time
}

// Options configures an [Installation]. Zero values select the defaults.
type Options struct {
	Rebuilders, Threshold int
	Coordinators          int // replicas under one key
	Witnesses             int // witnesses of the log, two of which must cosign; default none
	// UnsignedAfter and RetryAfter override the coordinator's delays before it publishes
	// evidence without signatures, and before it opens a second attempt.
	UnsignedAfter time.Duration
	RetryAfter    time.Duration
	Also          []signer.Certificate // additional certificates for the signer
	// Change modifies the first policy before it is signed.
	Change func(*policy.Policy)
	DSN    string                                    // a migrated database; if empty, see [storetest.Borrow]
	Store  func(coordinator.Store) coordinator.Store // wraps the coordinator's store, to inject faults
}

// Start starts an installation that runs until the test ends. It returns once the
// coordinator accepts requests. The package's TestMain must call [storetest.Main].
func Start(t *testing.T, o Options) *Installation {
	t.Helper()
	h := &Installation{
		Bus:               bustest.Bus{ConnLogger: Logger(t)},
		Agents:            map[string]*bus.Conn{},
		Dir:               t.TempDir(),
		DSN:               o.DSN,
		Admitted:          make(chan uint64, 8),
		wrapStore:         o.Store,
		unsignedAfter:     o.UnsignedAfter,
		retryAfter:        o.RetryAfter,
		extraCertificates: o.Also,

		ShortRPMSignaturesFrom: attest.At(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)),
	}
	if h.wrapStore == nil {
		h.wrapStore = func(s coordinator.Store) coordinator.Store { return s }
	}
	h.Device = &Device{Private: evidencetest.Ed25519("openpgp " + evidencetest.Suite)}
	now := attest.At(time.Now())
	certificate, err := openpgp.Certify(openpgp.NewCertificate{
		UserID: "stable <stable@example.org>", Created: (now - 3600).Time(), Lifetime: 1000 * time.Hour,
	}, h.Device.Private)
	testkit.Check(t, err)
	h.World = evidencetest.New(t, evidencetest.Options{Rebuilders: o.Rebuilders, Threshold: o.Threshold, Witnesses: o.Witnesses, Change: func(p *policy.Policy) {
		p.Issued, p.Expires = now-3600, now+30*24*3600
		p.Suites[0].Certificates[0].Fingerprint = certificate.Fingerprint()
		p.Coordinators[0].NATS = h.Enrol(t, bus.RoleCoordinator, p.Coordinators[0].Key.Name())
		p.Signers[0].NATS = h.Enrol(t, bus.RoleSigner, p.Signers[0].Key.Name())
		p.Publishers[0].NATS = h.Enrol(t, bus.RolePublisher, p.Publishers[0].Key.Name())
		for i := range p.Rebuilders {
			r := &p.Rebuilders[i]
			r.ValidFrom, r.ValidUntil = now-3600, now+30*24*3600
			r.NATS = h.Enrol(t, bus.RoleRebuilder, r.Key.Name())
		}
		if o.Change != nil {
			o.Change(p)
		}
	}})
	h.Certificate, h.Pinned = certificate, h.Envelope
	for _, key := range h.Witnesses {
		h.WitnessServers = append(h.WitnessServers, h.StartWitness(t, key))
	}

	h.openDatabase(t)
	h.StartNATS(t, postgrestest.Address(t), &h.Policy)
	if t.Failed() {
		t.FailNow()
	}
	for range max(o.Coordinators, 1) {
		h.StartCoordinator(t)
	}
	h.StartSigner(t)
	h.PublisherConn = h.Connect(t, bus.Identity{Role: bus.RolePublisher, Name: h.Publisher.Name()})
	for _, key := range h.Rebuilders {
		h.Agents[key.Name()] = h.Connect(t, bus.Identity{Role: bus.RoleRebuilder, Name: key.Name()})
	}
	// The coordinator subscribes to the explain subject last, so it is ready once it
	// rejects an empty request there.
	testkit.Eventually(t, "the coordinator's start", func() bool {
		name := h.Rebuilders[0].Name()
		_, err := h.Agents[name].Explain(t.Context(), name, bus.ExplainRequest{})
		return bus.KindOf(err) == bus.KindInvalid
	})
	return h
}

// openDatabase sets h.Reader and h.Writer. If h.DSN is empty, it borrows a database.
func (h *Installation) openDatabase(t *testing.T) {
	t.Helper()
	var db storetest.Database
	if h.DSN == "" {
		db = storetest.Borrow(t)
	} else {
		db = storetest.Open(t, h.DSN)
	}
	h.DSN, h.Reader, h.Writer = db.DSN, db.Reader, db.Writer
	h.firstWriter = db.Writer
}

// Migrate creates the current schema in the database dsn.
func Migrate(dsn string) error { return store.Migrate(context.Background(), dsn) }

// Logger returns a logger that writes to the test's output if TEST_LOG is set, and discards
// everything otherwise.
func Logger(t *testing.T) *slog.Logger {
	t.Helper()
	if os.Getenv("TEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(t.Output(), nil))
}

// Trust returns a new chain that begins with the pinned policy.
func (h *Installation) Trust(t *testing.T) *policy.Chain {
	t.Helper()
	chain, err := policy.Pin(h.Pinned)
	testkit.Check(t, err)
	return chain
}
