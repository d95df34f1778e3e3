package harness

import (
	"context"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// NewCoordinator creates a coordinator replica with its own bus connection, and sets h.Tap.
// No two replicas share a database writer. It does not start the replica.
func (h *Installation) NewCoordinator(t *testing.T) (*coordinator.Coordinator, *sequencer.Sequencer, *bus.Conn) {
	t.Helper()
	conn := h.Connect(t, bus.Identity{Role: bus.RoleCoordinator, Name: h.Coordinator.Name()})
	testkit.Check(t, conn.EnsureStreams(t.Context(), bus.StreamOptions{Replicas: 1}))
	writer := h.firstWriter
	h.firstWriter = nil
	if writer == nil {
		writer = testkit.Must(store.OpenWriter(t.Context(), h.DSN, Logger(t)))
		t.Cleanup(writer.Close)
	}
	trust := h.Trust(t)
	seq, err := sequencer.Open(h.logConfig(writer, trust, Logger(t)))
	testkit.Check(t, err)
	h.Tap = &Tap{Conn: conn, handle: make(chan func(context.Context, []bus.Message) error, 1)}
	c, err := coordinator.New(coordinator.Config{
		Store: h.wrapStore(h.deadlines.Store(writer)), Reader: h.Reader, Bus: h.Tap, Prover: seq, Trust: trust, Key: h.Coordinator, UnsignedAfter: h.unsignedAfter, RetryAfter: h.retryAfter, Log: Logger(t),
		Unable: conn.Unable,
		OnPolicy: func(_ context.Context, v *policy.Version) error {
			// Restart the bus only once for each policy. The restart can make one of the
			// coordinator's requests fail, and the coordinator then calls OnPolicy again.
			if h.busSerial.Swap(v.Serial) != v.Serial {
				h.RestartNATS(t, &v.Policy)
				h.Admitted <- v.Serial
			}
			return nil
		},
	})
	testkit.Check(t, err)
	return c, seq, conn
}

// StartCoordinator starts a coordinator replica, and sets h.StopCoordinator to stop it.
func (h *Installation) StartCoordinator(t *testing.T) {
	t.Helper()
	c, seq, conn := h.NewCoordinator(t)
	testkit.Check(t, c.Prepare(t.Context()))
	stops := []func(){
		testkit.Background(t, seq.Run), testkit.Background(t, c.Run),
		testkit.Background(t, func(ctx context.Context) error { return conn.ServeAPI(ctx, c.API()) }),
		testkit.Background(t, func(ctx context.Context) error { return conn.ServeLog(ctx, c.API()) }),
	}
	h.StopCoordinator = func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// StartSigner starts a signer, and sets h.RunningSigner and h.StopSigner. The signer begins
// with an empty copy of the log, but inherits the previous signer's promises, the records
// that keep it from signing the same bytes twice.
func (h *Installation) StartSigner(t *testing.T) {
	t.Helper()
	conn := h.Connect(t, bus.Identity{Role: bus.RoleSigner, Name: h.Signer.Name()})
	trust := h.Trust(t)
	logCopy, err := ledger.Open(ledger.Config{Directory: t.TempDir(), Trust: trust, Reader: ledger.OverBus(conn), Log: Logger(t)})
	testkit.Check(t, err)
	if h.promiseDir == "" {
		h.promiseDir = t.TempDir()
	}
	promises, err := promise.Open(promise.Config{Directory: h.promiseDir, Log: Logger(t)})
	testkit.Check(t, err)
	s, err := signer.New(signer.Config{
		Trust: trust, Ledger: logCopy, Promises: promises, Files: conn, Key: h.Signer, LinkKey: LinkKey(t), Log: Logger(t),
		Now:          func() time.Time { return time.Now().Add(time.Duration(h.SignerAhead.Load())) },
		Certificates: append([]signer.Certificate{{Certificate: h.Certificate, Key: h.Device}}, h.extraCertificates...),

		ShortRPMSignaturesFrom: h.ShortRPMSignaturesFrom,
	})
	testkit.Check(t, err)
	h.RunningSigner = s
	stopFollowing := testkit.Background(t, logCopy.Run)
	stopServing := testkit.Background(t, func(ctx context.Context) error { return conn.ServeSigner(ctx, s) })
	h.StopSigner = func() {
		stopServing()
		stopFollowing()
		_ = logCopy.Close()
		_ = promises.Close()
	}
}

// LinkKey returns the key with which the signer signs in-toto link attestations for clients
// of rebuilderd.
func LinkKey(t *testing.T) attest.SigningKey {
	t.Helper()
	return evidencetest.Ed25519Key(t, "link", "quorum")
}
