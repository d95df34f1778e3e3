package histories_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// The names of the files in the working directory that hold the current keys and the newest
// policy.
const (
	firstAdmin   = "first-admin.pem"
	secondAdmin  = "second-admin.pem"
	publisherKey = "publisher.pem"
	trustFile    = "trust.json"
)

// repositoryDir is the directory from which customers download.
const repositoryDir = "www"

// server is a real coordinator and a real signer in the test's process. Unlike the parties that the harness
// starts, they can continue after a restore. The test casts the rebuilders' votes.
type server struct {
	*packages
	*harness.Installation

	policies     []*attest.Envelope
	certificates map[string]signer.Certificate   // by their holders
	retired      map[string][]signer.Certificate // the earlier certificates of each holder
	partner      policy.Rebuilder                // may connect to the bus, but is not in the first policy
	beforeSign   atomic.Pointer[func()]
	logCopy      *ledger.Ledger
	stops        []func()
}

// watchedKey is a signing device that calls beforeSign, if it is set, once before the next
// signature.
type watchedKey struct {
	*harness.Device

	beforeSign *atomic.Pointer[func()]
}

func (k watchedKey) Sign(ctx context.Context, digest []byte) ([]byte, error) {
	if act := k.beforeSign.Swap(nil); act != nil {
		(*act)()
	}
	return k.Device.Sign(ctx, digest)
}

// newServer starts a server whose policy gets its indexes from addIndexes.
func newServer(t *testing.T, with settings, addIndexes func(p *policy.Policy, certify func(holder string) string)) *server {
	t.Helper()
	s := &server{
		packages:     newPackages(t, with),
		Installation: &harness.Installation{Dir: t.TempDir(), DSN: postgrestest.Database(t, harness.Migrate), Agents: map[string]*bus.Conn{}},
		certificates: map[string]signer.Certificate{},
		retired:      map[string][]signer.Certificate{},
	}
	s.World = evidencetest.New(t, evidencetest.Options{Rebuilders: 2, Epoch: evidencetest.Recently(time.Now()), Change: func(p *policy.Policy) {
		s.enrolParties(p)
		addIndexes(p, s.certify)
	}})
	s.usePolicy(s.Envelope)
	s.writeKey(firstAdmin, "admin", s.Admins[0].Name())
	s.writeKey(secondAdmin, "admin", s.Admins[1].Name())
	s.writeKey(publisherKey, "publisher", s.Publisher.Name())

	s.partner = s.Policy.Rebuilders[0]
	s.partner.Key = s.partnerKey().VerifierKey
	s.partner.Operator = "partner"
	s.partner.NATS = s.Enrol(t, bus.RoleRebuilder, s.partner.Key.Name())
	parties := s.Policy
	parties.Rebuilders = append(slices.Clip(parties.Rebuilders), s.partner)

	s.StartBus(t, &parties)
	s.PublisherConn = s.Connect(t, bus.Identity{Role: bus.RolePublisher, Name: s.Publisher.Name()})
	for _, key := range s.Rebuilders {
		s.Agents[key.Name()] = s.Connect(t, bus.Identity{Role: bus.RoleRebuilder, Name: key.Name()})
	}
	s.start()
	return s
}

func (s *server) enrolParties(p *policy.Policy) {
	p.Coordinators[0].NATS = s.Enrol(s.t, bus.RoleCoordinator, p.Coordinators[0].Key.Name())
	p.Signers[0].NATS = s.Enrol(s.t, bus.RoleSigner, p.Signers[0].Key.Name())
	p.Publishers[0].NATS = s.Enrol(s.t, bus.RolePublisher, p.Publishers[0].Key.Name())
	for i, r := range p.Rebuilders {
		p.Rebuilders[i].NATS = s.Enrol(s.t, bus.RoleRebuilder, r.Key.Name())
	}
}

func (s *server) partnerKey() attest.SigningKey {
	return evidencetest.Ed25519Key(s.t, "rebuilder", "rebuilder-3")
}

// certify gives holder a new certificate, and retires any earlier one.
func (s *server) certify(holder string) (fingerprint string) {
	if old, exists := s.certificates[holder]; exists {
		s.retired[holder] = append(s.retired[holder], old)
	}
	device := &harness.Device{Private: evidencetest.Ed25519(fmt.Sprint(holder, len(s.retired[holder])))}
	draft := openpgp.NewCertificate{UserID: holder, Created: time.Now().Add(-time.Hour).Truncate(time.Second), Lifetime: 10_000 * time.Hour}
	certificate := testkit.Must(openpgp.Certify(draft, device.Private))
	s.certificates[holder] = signer.Certificate{Certificate: certificate, Key: watchedKey{device, &s.beforeSign}}
	return certificate.Fingerprint()
}

// certificatesOf returns all certificates that holder has had, beginning with the current one.
func (s *server) certificatesOf(holder string) []*openpgp.Certificate {
	all := []*openpgp.Certificate{s.certificates[holder].Certificate}
	for _, c := range s.retired[holder] {
		all = append(all, c.Certificate)
	}
	return all
}

// path returns a path in the directory in which the commands run.
func (s *server) path(names ...string) string { return filepath.Join(s.dir, filepath.Join(names...)) }

// writeKey replaces file with the key that is derived from word and name, and returns that
// key.
func (s *server) writeKey(file, word, name string) attest.SigningKey {
	testkit.Check(s.t, os.RemoveAll(s.path(file)))
	testkit.Check(s.t, config.WriteKey(s.path(file), evidencetest.Ed25519(word+" "+name)))
	return evidencetest.Ed25519Key(s.t, word, name)
}

func (s *server) usePolicy(e *attest.Envelope) {
	trust := testkit.Must(evidence.Trust{Policy: e, History: s.policies}.Encode())
	testkit.Check(s.t, os.WriteFile(s.path(trustFile), trust, 0o644))
	s.policies = append(s.policies, e)
	s.Use(s.t, e)
}

func (s *server) start() {
	s.startCoordinator()
	s.startSigner()
	s.t.Cleanup(s.stop)
	s.settle()
}

func (s *server) stop() {
	for _, stop := range slices.Backward(s.stops) {
		stop()
	}
	s.stops = nil
}

func (s *server) inBackground(run func(context.Context) error) {
	s.stops = append(s.stops, testkit.Background(s.t, run))
}

func (s *server) startCoordinator() {
	ctx, log := s.t.Context(), harness.Logger(s.t)
	trust := testkit.Must(config.LoadPolicy(s.path(trustFile)))
	writer := testkit.Must(store.OpenWriter(ctx, s.DSN, log))
	reader := testkit.Must(store.OpenReader(ctx, s.DSN))
	conn := s.Connect(s.t, bus.Identity{Role: bus.RoleCoordinator, Name: s.Coordinator.Name()})
	s.stops = append(s.stops, writer.Close, reader.Close, conn.Close)
	testkit.Check(s.t, conn.EnsureStreams(ctx, bus.StreamOptions{Replicas: 1}))
	seq := testkit.Must(sequencer.Open(sequencer.Config{Store: writer, Key: s.Log.Key, Trust: trust, Log: log}))
	c := testkit.Must(coordinator.New(coordinator.Config{Store: writer, Reader: reader, Bus: conn, Prover: seq, Trust: trust, Key: s.Coordinator, Log: log}))
	testkit.Check(s.t, c.Prepare(ctx))
	testkit.Check(s.t, c.RecordRestoredHosts(ctx, s.Dir), c.LogLost(ctx, testkit.Must(lostnames.ReadLost(s.Dir))))
	s.inBackground(seq.Run)
	s.inBackground(c.Run)
	s.inBackground(func(ctx context.Context) error { return conn.ServeAPI(ctx, c.API()) })
	s.inBackground(func(ctx context.Context) error { return conn.ServeLog(ctx, c.API()) })
	s.AwaitCoordinator(s.t, bus.Identity{Role: bus.RolePublisher, Name: s.Publisher.Name()})
}

// startSigner starts a signer with an empty state directory, so that it learns everything
// from the log.
func (s *server) startSigner() {
	log, state := harness.Logger(s.t), s.t.TempDir()
	trust := testkit.Must(config.LoadPolicy(s.path(trustFile)))
	conn := s.Connect(s.t, bus.Identity{Role: bus.RoleSigner, Name: s.Signer.Name()})
	book := testkit.Must(promise.Open(promise.Config{Directory: state, Log: log}))
	s.logCopy = testkit.Must(ledger.Open(ledger.Config{Directory: state, Trust: trust, Reader: ledger.OverBus(conn), Log: log}))
	s.stops = append(s.stops, conn.Close, func() { testkit.Check(s.t, s.logCopy.Close(), book.Close()) })
	service := testkit.Must(signer.New(signer.Config{Trust: trust, Ledger: s.logCopy, Promises: book, State: state, Files: conn, Key: s.Signer, Now: time.Now, Log: log}))
	// The manual has the signer keep the earlier keys of packages.
	for _, c := range slices.Concat(slices.Collect(maps.Values(s.certificates)), s.retired[packageKey]) {
		testkit.Check(s.t, service.Hold(c))
	}
	s.inBackground(s.logCopy.Run)
	s.inBackground(func(ctx context.Context) error { return conn.ServeSigner(ctx, service) })
}

// settle waits until the signer has read all log entries that the coordinator has stored.
func (s *server) settle() {
	harness.Settle(s.t, s.DSN)
	isReady := func(ledger.View) bool { return true }
	testkit.Await(s.t, "the signer to read the log", func() error {
		return s.logCopy.Ask(s.t.Context(), 0, isReady, func(v ledger.View) error {
			if serial := v.InForce().Serial; serial != s.Policy.Serial {
				return fmt.Errorf("it has policy %d", serial)
			}
			return nil
		})
	})
}
