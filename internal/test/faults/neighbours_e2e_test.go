//go:build e2e

package faults_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// neighbours are the services that a deployment depends on. Each is behind a proxy that
// simulates a machine that can stop or hang.
type neighbours struct {
	database, bus, hsm, witness, log *faultProxy

	dsn       string
	url       string // of the bus
	witnesses []map[string]any
	anchor    map[string]any
}

// newDeploymentWithNeighbours starts a deployment that reaches the services it depends on
// through fault proxies. programs is the directory of its executables. It has an external
// log only if anchored is true.
func newDeploymentWithNeighbours(t *testing.T, programs string, anchored bool) *deployment {
	t.Helper()
	e := prepareDeployment(t)
	testkit.Check(t, os.Symlink(programs, e.path("bin")))
	n := &neighbours{}
	e.neighbours = n
	e.startHSM(t)
	n.hsm = newFaultProxy(t, "tcp", postgrestest.Address(t), dialer("tcp", strings.TrimPrefix(e.hsmURL, "https://")))
	e.hsmURL = "https://" + n.hsm.address
	e.createKeysAndPolicy(t, 2)

	for _, key := range e.Witnesses { // both must cosign; one can be away
		w := e.StartWitness(t, key)
		n.witness = newFaultProxy(t, "tcp", postgrestest.Address(t), dialer("tcp", strings.TrimPrefix(w.URL, "http://")))
		n.witnesses = append(n.witnesses, map[string]any{"name": w.Name, "url": "http://" + n.witness.address})
	}

	if anchored {
		n.startLog(t, e)
	}

	postgres := postgrestest.Postgres(t)
	testkit.Check(t, postgres.EnsureDatabase(t.Context(), "reprosign"))
	dsn := postgres.DSN("reprosign", "postgres")
	testkit.Check(t, harness.Migrate(dsn))
	host, rest, _ := strings.Cut(strings.TrimPrefix(dsn, "host="), " ")
	const socket = ".s.PGSQL.5432"
	sockets := e.mkdir(t, "database", 0o700)
	n.database = newFaultProxy(t, "unix", filepath.Join(sockets, socket), dialer("unix", filepath.Join(host, socket)))
	n.dsn = "host=" + sockets + " " + rest
	var err error
	if e.Reader, err = store.OpenReader(t.Context(), dsn); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Reader.Close)

	e.Dir = e.mkdir(t, "streams", 0o700)
	e.StartNATS(t, postgrestest.Address(t), &e.Policy)
	if t.Failed() {
		t.FailNow()
	}
	n.bus = newFaultProxy(t, "tcp", postgrestest.Address(t), dialer("tcp", strings.TrimPrefix(e.URL, "nats://")))
	n.url = "nats://" + n.bus.address
	e.URL = n.url
	e.startParties(t)
	return e
}

// startLog starts the log of others.
func (n *neighbours) startLog(t *testing.T, e *deployment) {
	t.Helper()
	rekor := harness.NewRekor(t, harness.RekorDurable)
	n.log = newFaultProxy(t, "tcp", postgrestest.Address(t), dialer("tcp", strings.TrimPrefix(rekor.URL, "http://")))
	der, err := x509.MarshalPKIXPublicKey(rekor.Key.Public())
	testkit.Check(t, err)
	key := e.write(t, "rekor.pem", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), 0o644)
	n.anchor = map[string]any{"url": "http://" + n.log.address, "key": key, "origin": harness.RekorOrigin, "tiles": rekor.Tiles}
}

func dialer(network, address string) func() (net.Conn, error) {
	return func() (net.Conn, error) { return (&net.Dialer{}).Dial(network, address) }
}

// join adds the neighbours to a coordinator's settings.
func (n *neighbours) join(settings map[string]any, seed string) {
	settings["database"] = map[string]any{"dsn": n.dsn}
	settings["nats"] = map[string]any{"url": n.url, "seed": seed}
	settings["witnesses"] = n.witnesses
	if n.anchor != nil {
		settings["anchor"] = n.anchor
	}
}

// outage is one neighbour that is away for a while.
type outage struct {
	neighbour string
	fault     string // stops or freezes
	waits     string // what a release says, or else the coordinator, while it waits; empty if nothing waits
}

func (o outage) String() string { return o.neighbour + " " + o.fault }

func outages() (all []outage) {
	for _, fault := range []string{"stops", "freezes"} {
		all = append(all,
			outage{"database", fault, "database"}, outage{"bus", fault, "nats"}, outage{"HSM", fault, "the signing device is unavailable"},
			outage{"witness", fault, "witness"}, outage{"log of others", fault, ""})
	}
	return all
}

func (n *neighbours) valve(o outage) *faultProxy {
	return map[string]*faultProxy{"database": n.database, "bus": n.bus, "HSM": n.hsm, "witness": n.witness, "log of others": n.log}[o.neighbour]
}

// begin submits a release and takes the neighbour away.
func (o outage) begin(t *testing.T, e *deployment, version int) fileRelease {
	t.Helper()
	p := e.submitFileRelease(t, version)
	if v := e.neighbours.valve(o); o.fault == "stops" {
		v.stop(t)
	} else {
		v.freeze(t)
	}
	return p
}

// wantReason checks that whoever asks is told what is being waited for.
func (o outage) wantReason(t *testing.T, e *deployment, p *fileRelease) {
	t.Helper()
	var said string
	switch o.neighbour {
	case "log of others":
		e.wantSigned(t, p)
		return
	case "database", "bus":
		said = e.readiness(t, "coordinator")
	default:
		s := e.releaseStatus(t, p)
		said = fmt.Sprintf("%s: %s", s.State, s.Reason)
	}
	t.Logf("while the %s: %s", o, said)
	if !strings.Contains(said, o.waits) {
		t.Errorf("while the %s nobody is told: %s", o, said)
	}
}

// readiness is what a unit says of itself.
func (e *deployment) readiness(t *testing.T, unit string) string {
	t.Helper()
	client := &http.Client{Timeout: testkit.Patience}
	a, err := client.Get("http://" + e.listen[unit] + "/readyz?verbose")
	testkit.Check(t, err)
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	testkit.Check(t, err)
	return a.Status + "\n" + string(text)
}

// end brings the neighbour back and checks that all goes on, without anybody
// having restarted anything.
func (o outage) end(t *testing.T, e *deployment, p *fileRelease) {
	t.Helper()
	e.neighbours.valve(o).resume(t)
	e.wantSigned(t, p)
	for name, u := range e.units {
		if u.Started() != 1 {
			t.Errorf("after the %s, %s was started %d times", o, name, u.Started())
		}
	}
}

func TestE2ESigningGoesOnAfterDatabaseBusHSMOrWitnessWasAway(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildRacingPrograms(t, programs)
	e := newDeploymentWithNeighbours(t, programs, false)
	all := slices.DeleteFunc(outages(), func(o outage) bool { return e.neighbours.valve(o) == nil })
	for i, o := range all {
		p := o.begin(t, e, i+1)
		<-time.After(time.Second) // the length of the outage
		o.end(t, e, &p)
	}
	e.wantSignatureCount(t, len(all), len(all))
}
