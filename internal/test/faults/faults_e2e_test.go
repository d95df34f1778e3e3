//go:build e2e

package faults_test

import (
	"bytes"
	"context"
	"crypto"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

const (
	hsmUser       = "operator"
	hsmPassphrase = "an operator's passphrase"
	hsmKey        = "stable"
	hsmIndexKey   = "stable-index"
	buildScript   = "#!/bin/sh\nexec cp \"$1\" \"$REPROSIGN_OUT/\"\n"
)

// deployment is an installation that runs as in production, with each party in a process of
// its own.
type deployment struct {
	*harness.Installation

	dir      string
	script   []byte // the executable that rebuilders build with
	hsm      *nethsm.Device
	hsmTrust string // how to authenticate the HSM, as written in settings
	hsmURL   string
	index    *openpgp.Certificate // signs the repository index

	units   map[string]*harness.Unit
	listen  map[string]string // address of each unit's readiness endpoint
	victims []string          // names that kill accepts, including "postgres"

	neighbours *neighbours // nil if the coordinator runs database and bus itself
}

func newDeployment(t *testing.T) *deployment {
	t.Helper()
	e := prepareDeployment(t)
	harness.BuildRacingPrograms(t, e.mkdir(t, "bin", 0o755))
	e.startHSM(t)
	e.createKeysAndPolicy(t, 0)
	e.startParties(t)
	return e
}

// prepareDeployment creates the directory and the build script of a deployment. It starts
// no process.
func prepareDeployment(t *testing.T) *deployment {
	t.Helper()
	// Not t.TempDir: builds and PostgreSQL run as other users and must pass through.
	dir, err := os.MkdirTemp("", "reprosign-estate-") //nolint:usetesting // see above
	testkit.Check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	testkit.Check(t, os.Chmod(dir, 0o711))
	e := &deployment{
		Installation: &harness.Installation{}, dir: dir, script: []byte(buildScript),
		units: map[string]*harness.Unit{}, listen: map[string]string{}, hsmURL: "https://" + postgrestest.Address(t),
	}
	e.write(t, "build-it", e.script, 0o755)
	return e
}

func (e *deployment) path(name string) string { return filepath.Join(e.dir, name) }

func (e *deployment) write(t *testing.T, name string, data []byte, mode os.FileMode) string {
	t.Helper()
	testkit.Check(t, os.WriteFile(e.path(name), data, mode))
	return e.path(name)
}

func (e *deployment) writeSecret(t *testing.T, name string, data []byte) string {
	t.Helper()
	testkit.Check(t, config.WriteSecretFile(e.path(name), data))
	return e.path(name)
}

// startUnit writes settings to a configuration file, adding a listen address, and starts
// program with it as the unit name. It adds the unit to e.victims.
func (e *deployment) startUnit(t *testing.T, name, program string, settings map[string]any) {
	t.Helper()
	e.listen[name] = postgrestest.Address(t)
	settings["listen"] = e.listen[name]
	text, err := toml.Marshal(settings)
	testkit.Check(t, err)
	file := e.write(t, name+".toml", text, 0o600)
	e.units[name] = harness.StartUnit(t, e.dir, name, program, "--config", file)
	e.victims = append(e.victims, name)
}

// startHSM starts and provisions a soft HSM with two keys, hsmKey and hsmIndexKey.
func (e *deployment) startHSM(t *testing.T) {
	t.Helper()
	e.units["hsm"] = harness.StartUnit(t, e.dir, "hsm", "reprosign-softhsm",
		"--state", e.path("hsm.state"), "--listen", e.hsmURL[len("https://"):])
	e.victims = append(e.victims, "hsm", "postgres")
	testkit.Eventually(t, "HSM listening", func() bool {
		log, err := os.ReadFile(e.path("hsm.log"))
		if _, after, found := bytes.Cut(log, []byte("listening https://")); err == nil && found {
			line, _, _ := bytes.Cut(after, []byte("\n"))
			_, trust, _ := bytes.Cut(line, []byte(" "))
			e.hsmTrust = string(trust)
		}
		return e.hsmTrust != ""
	})
	trust, err := nethsm.ParseTrust(e.hsmTrust)
	testkit.Check(t, err)
	const root = "the administrator's passphrase"
	admin, err := nethsm.OpenAdmin(nethsm.Config{
		URL: e.hsmURL, Trust: trust, User: "admin", Passphrase: func() (string, error) { return root, nil },
	})
	testkit.Check(t, err)
	defer admin.Close()
	ctx := t.Context()
	for _, step := range []func() error{
		func() error { return admin.Provision(ctx, "the unlock passphrase", root, time.Now()) },
		func() error {
			return admin.AddUser(ctx, hsmUser, "reprosign-signer", nethsm.Operator, hsmPassphrase)
		},
		func() error {
			return admin.GenerateKey(ctx, nethsm.KeySpec{ID: hsmKey, Type: nethsm.Curve25519})
		},
		func() error {
			return admin.GenerateKey(ctx, nethsm.KeySpec{ID: hsmIndexKey, Type: nethsm.Curve25519})
		},
	} {
		testkit.Check(t, step())
	}
	e.writeSecret(t, "hsm.passphrase", []byte(hsmPassphrase))
	e.hsm, err = nethsm.Open(nethsm.Config{
		URL: e.hsmURL, Trust: trust, User: hsmUser, Passphrase: func() (string, error) { return hsmPassphrase, nil },
	})
	testkit.Check(t, err)
	t.Cleanup(func() { _ = e.hsm.Close() })
}

// certify creates a certificate for the HSM key id, writes it to the file <id>.pgp, and
// returns it.
func (e *deployment) certify(t *testing.T, id string, created attest.Time) *openpgp.Certificate {
	t.Helper()
	device, err := e.hsm.Open(t.Context(), id)
	testkit.Check(t, err)
	certificate, err := openpgp.Certify(openpgp.NewCertificate{
		UserID: id + " <" + id + "@example.org>", Created: created.Time(), Lifetime: 1000 * time.Hour,
	}, key.Signer(t.Context(), device))
	testkit.Check(t, err)
	e.write(t, id+".pgp", certificate.Binary(), 0o644)
	return certificate
}

// createKeysAndPolicy creates the parties' keys, the certificates, and a policy with the
// given number of witnesses.
func (e *deployment) createKeysAndPolicy(t *testing.T, witnesses int) {
	t.Helper()
	now := attest.At(time.Now())
	certificate := e.certify(t, hsmKey, now-3600)
	e.index = e.certify(t, hsmIndexKey, now-3600)
	write := func(file string, private crypto.Signer, name string) attest.VerifierKey {
		testkit.Check(t, config.WriteKey(e.path(file), private))
		k, err := attest.NewSigningKey(name, private)
		testkit.Check(t, err)
		return k.VerifierKey
	}
	fresh := func(file, name string) attest.VerifierKey {
		private, err := config.GenerateKey(attest.ECDSAP256)
		testkit.Check(t, err)
		return write(file, private, name)
	}
	write("log.pem", evidencetest.Ed25519("log "+evidencetest.Origin), evidencetest.Origin)
	e.World = evidencetest.New(t, evidencetest.Options{Witnesses: witnesses, Change: func(p *policy.Policy) {
		p.Issued, p.Expires = now-3600, now+30*24*3600
		suite := &p.Suites[0]
		suite.Certificates[0].Fingerprint = certificate.Fingerprint()
		suite.Kinds, suite.Deadline, suite.Retries = []string{"file"}, 3600, 9
		harness.AddIndex(p, attest.IndexReport, e.index)
		p.Coordinators[0] = policy.Party{Key: fresh("opening.pem", "coordinator"), NATS: e.Enrol(t, bus.RoleCoordinator, "coordinator")}
		p.Signers[0] = policy.Party{Key: fresh("statement.pem", "signer"), NATS: e.Enrol(t, bus.RoleSigner, "signer")}
		p.Publishers[0].NATS = e.Enrol(t, bus.RolePublisher, p.Publishers[0].Key.Name())
		for i := range p.Rebuilders {
			r := &p.Rebuilders[i]
			r.ValidFrom, r.ValidUntil = now-3600, now+30*24*3600
			r.NATS = e.Enrol(t, bus.RoleRebuilder, r.Key.Name())
			write(r.Key.Name()+".pem", evidencetest.Ed25519("rebuilder "+r.Key.Name()), r.Key.Name())
		}
	}})
	e.Certificate, e.Pinned = certificate, e.Envelope
	data, err := e.Envelope.Encode()
	testkit.Check(t, err)
	e.write(t, "policy.json", data, 0o644)
}

func (e *deployment) startParties(t *testing.T) {
	t.Helper()
	coordinator := map[string]any{
		"name": "coordinator", "policy": e.path("policy.json"), "opening_key": e.path("opening.pem"), "log_key": e.path("log.pem"),
	}
	seed := e.Seeds[bus.Identity{Role: bus.RoleCoordinator, Name: "coordinator"}]
	if e.neighbours != nil {
		e.neighbours.join(coordinator, seed)
	} else {
		listen := postgrestest.Address(t)
		e.URL = "nats://" + listen
		coordinator["state"] = e.mkdir(t, "state", 0o711)
		coordinator["nats"] = map[string]any{"seed": seed, "listen": listen}
	}
	nats := func(role bus.Role, name string) map[string]any {
		return map[string]any{"url": e.URL, "seed": e.Seeds[bus.Identity{Role: role, Name: name}]}
	}
	e.startUnit(t, "coordinator", "reprosign-coordinator", coordinator)
	e.startUnit(t, "signer", "reprosign-signer", map[string]any{
		"name": "signer", "policy": e.path("policy.json"), "key": e.path("statement.pem"), "state": e.path("signer-state"),
		"nats":        nats(bus.RoleSigner, "signer"),
		"nethsm":      map[string]any{"url": e.hsmURL, "trust": e.hsmTrust, "user": hsmUser, "passphrase": e.path("hsm.passphrase")},
		"certificate": []map[string]any{{"file": e.path(hsmKey + ".pgp"), "key": hsmKey}, {"file": e.path(hsmIndexKey + ".pgp"), "key": hsmIndexKey}},
	})
	for i, r := range e.Rebuilders {
		name := r.Name()
		e.startUnit(t, name, "reprosign-rebuilder", map[string]any{
			"name": name, "policy": e.path("policy.json"), "key": e.path(name + ".pem"),
			"spool": e.mkdir(t, name+"-spool", 0o700), "drain": "1s",
			"nats":    nats(bus.RoleRebuilder, name),
			"sandbox": map[string]any{"work_dir": e.mkdir(t, name+"-work", 0o711), "uid_base": 3_100_000 + 16*i, "uid_count": 16},
			"sources": map[string]any{"file_roots": []string{e.dir}},
			"command": []map[string]any{{"name": "build-it", "path": e.path("build-it"), "sha256": attest.SHA256(e.script).String()}},
		})
	}
	e.PublisherConn = e.Connect(t, bus.Identity{Role: bus.RolePublisher, Name: e.Publisher.Name()})
}

func (e *deployment) mkdir(t *testing.T, name string, mode os.FileMode) string {
	t.Helper()
	testkit.Check(t, os.Mkdir(e.path(name), mode))
	return e.path(name)
}

// fileRelease is a release of one file, whose build copies the source to the output.
type fileRelease struct {
	name    string
	file    []byte
	release attest.Digest
}

// submitFileRelease submits a new release with the given version. For an even version, it
// uploads the source to the coordinator; for an odd version, rebuilders read the source
// from a file URL.
func (e *deployment) submitFileRelease(t *testing.T, version int) fileRelease {
	t.Helper()
	p := fileRelease{name: fmt.Sprintf("hello-%d.txt", version), file: fmt.Appendf(nil, "hello, version %d\n", version)}
	source := attest.Source{Name: p.name, SHA256: attest.SHA256(p.file), Size: int64(len(p.file))}
	var q bus.SubmitRequest
	if version%2 == 0 {
		q.Files = []bus.RepositoryFile{harness.RepositoryFile(string(p.file))}
		e.Ask(t, bus.SubmitRequest{Piece: &bus.Piece{PieceOf: bus.PieceOf{File: q.Files[0]}, Data: p.file}})
	} else {
		source.URLs = []string{"file://" + e.write(t, p.name, p.file, 0o644)}
	}
	var err error
	q.Request, err = attest.Request{
		Publisher: e.Publisher.Name(), Suite: evidencetest.Suite, Source: evidencetest.Source, Version: fmt.Sprint(version),
		Architecture: evidencetest.Architecture, Recipe: attest.Recipe{
			Backend: "command", Parameters: map[string]string{"command": "build-it", "sha256": attest.SHA256(e.script).String()},
			Sources: []attest.Source{source},
		},
	}.Seal(e.Publisher)
	testkit.Check(t, err)
	p.release = e.Submit(t, q)
	return p
}

// kill kills the process of victim, which is the name of a unit or "postgres".
func (e *deployment) kill(t *testing.T, victim string) {
	t.Helper()
	if victim == "postgres" {
		killPostmaster(t, e.path("state/postgresql"))
		return
	}
	e.units[victim].Kill(t)
}

// releaseStatus returns the status of p.release. If a newer attempt exists, as after a
// killed build, it updates p.release so that the next call queries that attempt.
func (e *deployment) releaseStatus(t *testing.T, p *fileRelease) *harness.Status {
	t.Helper()
	s := e.Await(t, p.release, "answered", func(*harness.Status) bool { return true })
	if s.Newest != p.release {
		p.release = s.Newest
	}
	return s
}

// wantSigned waits until p is signed, and then verifies its evidence and its signature
// offline.
func (e *deployment) wantSigned(t *testing.T, p *fileRelease) {
	t.Helper()
	testkit.Await(t, "the signature of "+p.name, func() error {
		if s := e.releaseStatus(t, p); s.State != bus.StateSigned {
			return fmt.Errorf("its status is %+v", s)
		}
		return nil
	})
	var reply bus.StatusReply
	testkit.Eventually(t, "evidence", func() bool {
		var err error
		reply, err = e.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: p.release, Evidence: true})
		return err == nil && len(reply.Evidence) > 0
	})
	if n := len(reply.Release.Artifacts); n != 1 || len(reply.Release.Artifacts[0].Signatures) != 1 {
		t.Fatalf("%s: %d artifacts: %+v", p.name, n, reply.Release.Artifacts)
	}
	bundle, err := evidence.Parse(reply.Evidence)
	testkit.Check(t, err)
	if _, err := evidence.Verify(bundle, evidence.Trust{Policy: e.Pinned}); err != nil {
		t.Fatalf("%s: %v", p.name, err)
	}
	if _, err := openpgp.Verify(e.Certificate, reply.Release.Artifacts[0].Signatures[0].Signature, bytes.NewReader(p.file)); err != nil {
		t.Fatalf("%s: %v", p.name, err)
	}
}

// wantSignatureCount checks the HSM's signature counter for hsmKey. It expects one
// signature for the certificate and one per release, and allows up to four more per kill,
// for requests that were in flight.
func (e *deployment) wantSignatureCount(t *testing.T, releases, kills int) {
	t.Helper()
	const ceremony, inFlight = 1, 4
	made, err := e.hsm.Signatures(t.Context(), hsmKey)
	testkit.Check(t, err)
	least, most := uint64(ceremony+releases), uint64(ceremony+releases+inFlight*kills)
	if made < least || made > most {
		t.Errorf("the HSM counts %d signatures, want %d to %d", made, least, most)
	}
	t.Logf("the HSM counts %d signatures, %d of them repeated after a kill", made, made-least)
}

func TestE2EEveryPartyMayBeKilledInTheMiddle(t *testing.T) {
	t.Parallel()
	e := newDeployment(t)
	var all []fileRelease
	first := e.submitFileRelease(t, 1)
	e.wantSigned(t, &first)
	all = append(all, first)
	kills := 0
	for _, victim := range e.victims {
		for _, moment := range []string{"while it builds", "while votes come in"} {
			p := e.submitFileRelease(t, len(all)+1)
			if moment == "while votes come in" {
				testkit.Eventually(t, "a vote", func() bool {
					for _, v := range e.releaseStatus(t, &p).Votes {
						if v.View != "pending" {
							return true
						}
					}
					return false
				})
			}
			t.Logf("killing %s %s", victim, moment)
			e.kill(t, victim)
			kills++
			all = append(all, p)
			e.wantSigned(t, &p)
		}
	}
	for i := range all { // nothing that was signed is lost
		e.wantSigned(t, &all[i])
	}
	e.wantSignatureCount(t, len(all), kills)
}

func TestE2EAnIndexIsSignedOnceWhoeverIsKilled(t *testing.T) {
	t.Parallel()
	e := newDeployment(t)
	a := &harness.Repository{Installation: e.Installation, IndexCertificate: e.index}
	first := harness.WriteIndex(0, harness.PackageNamed("hello"))
	a.WantSigned(t, first, a.AwaitIndex(t, a.RequestIndex(t, first), bus.IndexSigned))
	signed := uint64(1)
	for _, victim := range []string{"signer", "coordinator", "postgres", "hsm"} {
		x := harness.WriteIndex(int(signed), harness.PackageNamed("hello"), harness.PackageNamed("beside-"+victim))
		request := a.RequestIndex(t, x)
		killed := time.Now()
		e.kill(t, victim)
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		s, err := e.PublisherConn.AwaitIndex(ctx, request)
		cancel()
		if err != nil || s.State != bus.IndexSigned {
			t.Fatalf("after killing %s the index is %s (%s), %v", victim, s.State, s.Reason, err)
		}
		t.Logf("signed %v after killing %s", time.Since(killed).Round(time.Second/10), victim)
		a.WantSigned(t, x, s)
		signed++
	}
	a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(1, harness.PackageNamed("hello"))), bus.IndexRefused) // its date is an old one

	// Two signatures for each index. Those that were being made when somebody was
	// killed may be made again, over the same bytes.
	made, err := e.hsm.Signatures(t.Context(), hsmIndexKey)
	if least := 1 + 2*signed; err != nil || made < least || made > least+2*(signed-1) {
		t.Errorf("the HSM counts %d signatures, %v; want %d to %d", made, err, least, least+2*(signed-1))
	}
}

func TestE2ENothingIsLostUnderRandomKills(t *testing.T) {
	t.Parallel()
	const releases, kills = 20, 10
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	e := newDeployment(t)
	all := make([]fileRelease, releases)
	killed := 0
	for i := range all {
		all[i] = e.submitFileRelease(t, i+1)
		if i%2 == 1 {
			victim := e.victims[random.IntN(len(e.victims))]
			t.Logf("killing %s with %d releases submitted", victim, i+1)
			e.kill(t, victim)
			killed++
			// The next kill finds the installation at work again, not still on its way up.
			e.releaseStatus(t, &all[i])
		}
	}
	if killed != kills {
		t.Fatalf("%d kills", killed)
	}
	for i := range all {
		e.wantSigned(t, &all[i])
	}
	e.wantSignatureCount(t, releases, kills)
}

func TestE2EANewPolicyReachesEveryProcessAndSurvivesARestart(t *testing.T) {
	t.Parallel()
	e := newDeployment(t)
	successor := e.Successor(t, func(p *policy.Policy) { p.Suites[0].Threshold = 3 })
	e.SubmitPolicy(t, successor)
	e.Use(t, successor)
	for version, restart := range []bool{false, true} {
		if restart {
			e.kill(t, "coordinator")
		}
		p := e.submitFileRelease(t, version+1)
		e.wantSigned(t, &p)
		if s := e.releaseStatus(t, &p); s.PolicySerial != 2 || s.Threshold != 3 {
			t.Errorf("signed under policy %d by %d operators", s.PolicySerial, s.Threshold)
		}
	}
	e.wantSignatureCount(t, 2, 1)
}

// killPostmaster sends SIGKILL to the private PostgreSQL server in the directory cluster,
// if it is running.
func killPostmaster(t *testing.T, cluster string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(cluster, "data", "postmaster.pid"))
	if errors.Is(err, os.ErrNotExist) {
		return // the server is restarting
	}
	testkit.Check(t, err)
	line, _, _ := strings.Cut(string(text), "\n")
	pid, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil || pid <= 1 {
		t.Fatalf("postmaster.pid begins with %q", line)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		t.Fatal(err)
	}
}
