//go:build e2e

package sequences_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/keys/revoked"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	signerledger "github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
	"github.com/reprosign/reprosign/signer/revocations"
)

// installation has a coordinator and two signers inside the test's process. Each of them has a
// directory with settings, as on a machine of its own, so that package backup can restore it.
// The harness only provides the clients.
type installation struct {
	*harness.Repository

	t       *testing.T
	began   attest.Time
	counter int // makes each key, request and reason unique

	dir             string // of the coordinator
	logKey          attest.SigningKey
	stopCoordinator func()
	signers         map[int]*signerMachine

	policies      []*attest.Envelope
	adminKeys     []string // files
	certificates  map[policy.Use]certificate
	requests      map[int]bus.SubmitRequest // by the numbers of the model's releases
	evidence      string                    // a directory with the evidence of all signed releases
	signatures    signatures
	clock         clock
	lastExemption attest.Time
}

// certificate is a certificate with its key in the device that both signers use.
type certificate struct {
	*openpgp.Certificate

	device *harness.Device
}

func (c certificate) held() signer.Certificate {
	return signer.Certificate{Certificate: c.Certificate, Key: c.device}
}

func (c certificate) fileName() string { return c.Fingerprint() + ".asc" }

type signerMachine struct {
	key  attest.SigningKey
	nats string // its public key on the bus
	dir  string

	// These are nil while the signer is stopped.
	conn    *bus.Conn
	ledger  *signerledger.Ledger
	service *signer.Signer
	carrier *revocations.Carrier
	stop    func()
}

func install(t *testing.T) *installation {
	t.Helper()
	h := &harness.Installation{Bus: bustest.Bus{ConnLogger: harness.Logger(t)}, Agents: map[string]*bus.Conn{}}
	in := &installation{
		Repository: &harness.Repository{Installation: h}, t: t, began: attest.At(time.Now()), dir: newMachine(t), evidence: t.TempDir(),
		certificates: map[policy.Use]certificate{}, requests: map[int]bus.SubmitRequest{},
	}
	for _, use := range uses {
		in.certificates[use] = in.newCertificate()
	}
	in.signers = map[int]*signerMachine{1: in.newSigner(), 2: in.newSigner()}
	h.World = evidencetest.New(t, evidencetest.Options{
		Rebuilders: operators, Threshold: quorum, Approvals: true, Epoch: evidencetest.Recently(time.Now()), Change: in.firstPolicy,
	})
	in.setUpAdmins()
	in.policies = []*attest.Envelope{h.Envelope}
	in.logKey = h.Log.Key

	h.DSN = postgrestest.Database(t, harness.Migrate)
	in.write(in.dir, "coordinator.toml", fmt.Appendf(nil, "policy = %q\n\n[database]\ndsn = %q\n", in.writeTrust(in.dir), h.DSN))
	h.StartBus(t, &h.Policy)
	h.PublisherConn = h.Connect(t, bus.Identity{Role: bus.RolePublisher, Name: h.Publisher.Name()})
	for _, key := range h.Rebuilders {
		h.Agents[key.Name()] = h.Connect(t, bus.Identity{Role: bus.RoleRebuilder, Name: key.Name()})
	}
	in.startCoordinator()
	for _, m := range in.signers {
		in.setUpSigner(m)
		in.startSigner(m)
	}
	return in
}

func (in *installation) firstPolicy(p *policy.Policy) {
	p.Coordinators[0].NATS = in.Enrol(in.t, bus.RoleCoordinator, p.Coordinators[0].Key.Name())
	p.Publishers[0].NATS = in.Enrol(in.t, bus.RolePublisher, p.Publishers[0].Key.Name())
	for i, r := range p.Rebuilders {
		p.Rebuilders[i].NATS = in.Enrol(in.t, bus.RoleRebuilder, r.Key.Name())
	}
	p.Publishers[0].Quota = quota
	suite := &p.Suites[0]
	suite.Backends = []string{"command", "git"}
	suite.Retries = policy.MaxRetries
	suite.Indexes = []policy.Index{{
		Name: "main", Format: policy.IndexApt, Rule: attest.IndexAll, Publishers: []string{p.Publishers[0].Key.Name()},
		ExemptNames: true, KeepExempted: true,
	}}
	in.listSigners(p)
	in.listCertificates(p)
}

// setUpAdmins signs the first policy again with more admins than it requires, so that the others can replace a stolen key.
func (in *installation) setUpAdmins() {
	first := in.Policy
	first.Admins = policy.Admins{Threshold: quorum}
	in.Admins = nil
	for number := range admins {
		key, file := in.newAdminKey("admin", fmt.Sprint("admin-", number))
		in.Admins = append(in.Admins, key)
		in.adminKeys = append(in.adminKeys, file)
		first.Admins.Keys = append(first.Admins.Keys, key.VerifierKey)
	}
	in.Use(in.t, in.Seal(in.t, first))
}

// newAdminKey returns the key that is derived from word and name, and the path of a file
// that contains it.
func (in *installation) newAdminKey(word, name string) (key attest.SigningKey, file string) {
	der := testkit.Must(x509.MarshalPKCS8PrivateKey(evidencetest.Ed25519(word + " " + name)))
	file = in.write(in.t.TempDir(), "admin.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	return evidencetest.Ed25519Key(in.t, word, name), file
}

func (in *installation) listSigners(p *policy.Policy) {
	p.Signers = nil
	for _, m := range in.signers {
		p.Signers = append(p.Signers, policy.Party{Key: m.key.VerifierKey, NATS: m.nats})
	}
	slices.SortFunc(p.Signers, func(a, b policy.Party) int { return strings.Compare(a.Key.Name(), b.Key.Name()) })
}

func (in *installation) listCertificates(p *policy.Policy) {
	var list []policy.Certificate
	for use, c := range in.certificates {
		entry := policy.Certificate{Fingerprint: c.Fingerprint(), Use: use}
		if use == policy.UseIndex {
			entry.Index = "main"
		}
		list = append(list, entry)
	}
	slices.SortFunc(list, func(a, b policy.Certificate) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
	p.Suites[0].Certificates = list
}

// unique returns a word that it has not returned before.
func (in *installation) unique(prefix string) string {
	in.counter++
	return fmt.Sprintf("%s-%d", prefix, in.counter)
}

func (in *installation) newCertificate() certificate {
	name := in.unique("certificate")
	device := &harness.Device{Private: evidencetest.Ed25519(name)}
	draft := openpgp.NewCertificate{UserID: name, Created: (in.began - 3600).Time(), Lifetime: 1000 * time.Hour}
	return certificate{testkit.Must(openpgp.Certify(draft, device.Private)), device}
}

func (in *installation) newSigner() *signerMachine {
	name := in.unique("signer")
	return &signerMachine{key: evidencetest.P256Key(in.t, "signer", name), nats: in.Enrol(in.t, bus.RoleSigner, name)}
}

// setUpSigner gives a signer a new machine, with the newest trust file and no state.
func (in *installation) setUpSigner(m *signerMachine) {
	m.dir = newMachine(in.t)
	testkit.Check(in.t, os.MkdirAll(m.state(), 0o700))
	in.write(m.dir, "signer.toml", fmt.Appendf(nil, "policy = %q\nstate = %q\n", in.writeTrust(m.dir), m.state()))
}

// newMachine returns a directory that package setup recognizes as an installation.
func newMachine(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	testkit.Check(t, os.Mkdir(filepath.Join(dir, "private"), 0o700))
	return dir
}

func (m *signerMachine) state() string { return filepath.Join(m.dir, "state", "signer") }

func (in *installation) write(dir, name string, content []byte) string {
	path := filepath.Join(dir, name)
	testkit.Check(in.t, os.WriteFile(path, content, 0o600))
	return path
}

func (in *installation) writeTrust(dir string) string {
	trust := evidence.Trust{Policy: in.Envelope, History: in.policies[:len(in.policies)-1]}
	return in.write(dir, "policy.json", testkit.Must(trust.Encode()))
}

func readSettings(dir string) setup.Existing {
	return testkit.Must(setup.ReadExisting(setup.Place{Dir: dir}))
}

// startCoordinator starts the coordinator as reprosign-coordinator does, and waits until it
// responds.
func (in *installation) startCoordinator() {
	t, ctx, log := in.t, in.t.Context(), harness.Logger(in.t)
	trust := testkit.Must(config.LoadPolicy(readSettings(in.dir).Pinned))
	writer := testkit.Must(store.OpenWriter(ctx, in.DSN, log))
	t.Cleanup(writer.Close)
	reader := testkit.Must(store.OpenReader(ctx, in.DSN))
	t.Cleanup(reader.Close)
	testkit.Check(t, coordinator.RecallPolicies(trust, testkit.Must(writer.Policies(ctx, 0))))
	conn := in.Connect(t, bus.Identity{Role: bus.RoleCoordinator, Name: in.Coordinator.Name()})
	testkit.Check(t, conn.EnsureStreams(ctx, bus.StreamOptions{Replicas: 1}))
	seq, err := sequencer.Open(sequencer.Config{Store: writer, Key: in.logKey, Trust: trust, Log: log})
	testkit.Check(t, err)
	c, err := coordinator.New(coordinator.Config{
		Store: in.clock.deadlines.Store(writer), Reader: reader, Bus: conn, Prover: seq, Trust: trust, Key: in.Coordinator, Log: log,
	})
	testkit.Check(t, err)
	testkit.Check(t, c.Prepare(ctx))
	for _, r := range testkit.Must(revoked.ReadCarried(in.dir)) {
		if refusal := c.API().LogRevocation(ctx, bus.Revocation{Certificate: r.Certificate.Binary(), Signature: r.Signature}); refusal != nil {
			t.Fatal(refusal)
		}
	}
	testkit.Check(t, c.LogLost(ctx, testkit.Must(lostnames.ReadLost(in.dir))))
	stops := []func(){
		testkit.Background(t, seq.Run), testkit.Background(t, c.Run),
		testkit.Background(t, func(ctx context.Context) error { return conn.ServeAPI(ctx, c.API()) }),
		testkit.Background(t, func(ctx context.Context) error { return conn.ServeLog(ctx, c.API()) }),
	}
	in.stopCoordinator = func() {
		for _, stop := range stops {
			stop()
		}
		conn.Close()
		reader.Close()
		writer.Close()
	}
	testkit.Eventually(t, "the coordinator's start", func() bool { // it subscribes to this subject last
		name := in.Rebuilders[0].Name()
		_, err := in.Agents[name].Explain(ctx, name, bus.ExplainRequest{})
		return bus.KindOf(err) == bus.KindInvalid
	})
}

// startSigner starts a signer as reprosign-signer does, and waits until it has read the
// log.
func (in *installation) startSigner(m *signerMachine) {
	t, log := in.t, harness.Logger(in.t)
	settings := readSettings(m.dir)
	trust := testkit.Must(config.LoadPolicy(settings.Pinned))
	conn := in.Connect(t, bus.Identity{Role: bus.RoleSigner, Name: m.key.Name()})
	used := testkit.Must(signerledger.Begun(m.state()))
	book, err := promise.Open(promise.Config{Directory: m.state(), Used: used, Log: log})
	testkit.Check(t, err)
	logCopy, err := signerledger.Open(signerledger.Config{
		Directory: m.state(), Trust: trust, NextLog: settings.ConfirmedLog(), Reader: signerledger.OverBus(conn), Log: log,
	})
	testkit.Check(t, err)
	service, err := signer.New(signer.Config{Trust: trust, Ledger: logCopy, Promises: book, State: m.state(), Files: conn, Key: m.key, Now: in.clock.now, Log: log})
	testkit.Check(t, err)
	logCopy.Observe(service)
	m.service = service
	for _, c := range in.certificates {
		in.hold(m, c)
	}
	m.carrier = &revocations.Carrier{Keys: m.keys, State: signingkey.State(m.state()), Ledger: logCopy, Send: conn.LogRevocation, Log: log}
	m.carrier.Prepare(t.Context())
	watched := watchedSigner{Signer: service, name: m.key.Name(), answers: &in.signatures}
	stopServing := testkit.Background(t, func(ctx context.Context) error { return conn.ServeSigner(ctx, watched) })
	stopReading := testkit.Background(t, logCopy.Run)
	m.conn = conn
	m.ledger = logCopy
	m.stop = func() {
		stopServing()
		stopReading()
		conn.Close()
		testkit.Check(t, logCopy.Close())
		testkit.Check(t, book.Close())
		*m = signerMachine{key: m.key, nats: m.nats, dir: m.dir}
	}
	in.awaitRead(m)
}

// hold loads the certificate c into a signer. It does not overwrite an existing certificate
// file, which may contain a revocation.
func (in *installation) hold(m *signerMachine, c certificate) {
	if !osfile.Exists(filepath.Join(m.dir, c.fileName())) {
		in.write(m.dir, c.fileName(), c.Armor())
	}
	testkit.Check(in.t, m.service.Hold(c.held()))
}

func (m *signerMachine) keys() (keys []signingkey.Key) {
	for _, file := range testkit.Must(filepath.Glob(filepath.Join(m.dir, "*.asc"))) {
		keys = append(keys, signingkey.Key{File: file})
	}
	return keys
}

// awaitRead waits until a signer has read the published log to its end.
func (in *installation) awaitRead(m *signerMachine) {
	isReady := func(signerledger.View) bool { return true }
	testkit.Await(in.t, m.key.Name()+" to read the log", func() error {
		return m.ledger.Ask(in.t.Context(), 0, isReady, func(v signerledger.View) error {
			if serial := v.InForce().Serial; serial != in.Policy.Serial {
				return fmt.Errorf("it has policy %d", serial)
			}
			return nil
		})
	})
}

func (in *installation) runningSigners() (running []*signerMachine) {
	for _, m := range []*signerMachine{in.signers[1], in.signers[2]} {
		if m.stop != nil {
			running = append(running, m)
		}
	}
	return running
}

// stopAll waits until the running signers have read the whole log, and then stops them and
// the coordinator.
func (in *installation) stopAll() {
	harness.Settle(in.t, in.DSN)
	for _, m := range in.runningSigners() {
		in.awaitRead(m)
		m.stop()
	}
	in.stopCoordinator()
}
