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
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// carryOnce starts a carrier beside a log with some revocations, and returns what it sends.
func (in *installation) carryOnce(t *testing.T, logged ...translog.RevocationFact) (sent []bus.Revocation) {
	t.Helper()
	c := revocationCarrier{
		file: watchSettings(config.Source{File: in.Settings}), state: signingkey.State(in.Path("state")),
		read: func(context.Context) ([]translog.RevocationFact, error) { return logged, nil },
		send: func(_ context.Context, r bus.Revocation) error {
			sent = append(sent, r)
			return nil
		},
	}
	testkit.Check(t, c.carry(t.Context()))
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
