package signerd

import (
	"context"
	"os"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/keys/revoked"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/ledger"
)

// logCopy is a ledger that has read some revocations.
type logCopy struct {
	logged []translog.RevocationFact
	halted error
}

func (l logCopy) Revocations(context.Context) ([]translog.RevocationFact, error) {
	return l.logged, nil
}

func (l logCopy) Ready(context.Context) error { return l.halted }

// carryOnce starts a carrier beside a log with some revocations, and returns what it sends.
func (in *installation) carryOnce(t *testing.T, logged ...translog.RevocationFact) []bus.Revocation {
	t.Helper()
	return in.carryBeside(t, logCopy{logged: logged})
}

func (in *installation) carryBeside(t *testing.T, l logCopy) (sent []bus.Revocation) {
	t.Helper()
	c := RevocationCarrier{
		Keys: currentKeys(watchSettings(config.Source{File: in.Settings}), nil), State: signingkey.State(in.Path("state")), Ledger: l,
		Send: func(_ context.Context, r bus.Revocation) error {
			sent = append(sent, r)
			return nil
		},
	}
	testkit.Check(t, c.Carry(t.Context()))
	return sent
}

func TestARevocationIsSentUntilTheLogHasIt(t *testing.T) {
	in := install(t)
	in.revoke(t, signingkey.RevokeOptions{Certificate: in.Stable, Reason: openpgp.Compromised})
	if sent := in.carryOnce(t); len(sent) != 0 {
		t.Fatalf("%d revocations were sent before the signer got the file", len(sent))
	}
	signertest.Write(t, in.Stable, signertest.Content(in.Path("revoked.asc")))
	sent := in.carryOnce(t)
	if len(sent) != 1 {
		t.Fatalf("%d revocations were sent, want 1", len(sent))
	}
	key := testkit.Must(testkit.Must(openpgp.ParseCertificate(sent[0].Certificate)).RevokedKey(sent[0].Signature))
	if again := in.carryOnce(t, translog.RevocationFact{Certificate: key, Key: key, Signature: sent[0].Signature}); len(again) != 0 {
		t.Errorf("%d revocations were sent although the log has them", len(again))
	}
}

func TestARevocationFromTheLogIsKeptForALogThatHasLostIt(t *testing.T) {
	in := install(t)
	c := testkit.Must(signingkey.Read(in.Stable))
	signature := evidencetest.Revoke(t, c.Certificate(), in.Key(t, "stable"))
	in.carryOnce(t, translog.RevocationFact{Certificate: c.Fingerprint(), Key: c.Fingerprint(), Signature: signature})
	if !in.start(t).look(t, in).Revoked {
		t.Error("after a restart, the signer holds the certificate as not revoked")
	}
	testkit.Check(t, os.Remove(in.Stable)) // The operator has retired the key, but a restored policy may name it.
	if sent := in.carryOnce(t); len(sent) != 1 {
		t.Errorf("%d revocations were sent to the next log, want 1", len(sent))
	}
}

func TestASignerThatHasHaltedAtARestoreSendsTheRevocationsOfTheEndedLog(t *testing.T) {
	in := install(t)
	c := testkit.Must(signingkey.Read(in.Stable))
	fact := translog.RevocationFact{Certificate: c.Fingerprint(), Key: c.Fingerprint(), Signature: evidencetest.Revoke(t, c.Certificate(), in.Key(t, "stable"))}
	if sent := in.carryBeside(t, logCopy{logged: []translog.RevocationFact{fact}, halted: ledger.ErrNextLog}); len(sent) != 1 {
		t.Errorf("%d revocations were sent, want 1", len(sent))
	}
}

func TestASignerObeysAndSendsARevocationThatARestoreHasLeftForIt(t *testing.T) {
	in := install(t)
	c := testkit.Must(signingkey.Read(in.Stable)).Certificate()
	testkit.Check(t, os.MkdirAll(in.Path("state"), 0o700))
	testkit.Check(t, revoked.Carry(in.Path("state"), []revoked.Revocation{{Certificate: c, Signature: evidencetest.Revoke(t, c, in.Key(t, "stable"))}}))
	if sent := in.carryOnce(t); len(sent) != 1 {
		t.Errorf("%d revocations were sent, want 1", len(sent))
	}
	if !in.start(t).look(t, in).Revoked {
		t.Error("the signer holds the certificate as not revoked")
	}
}
