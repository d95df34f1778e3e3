package signer_test

import (
	"bytes"
	"crypto"
	"strings"
	"sync"
	"testing"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
)

func TestARevokedCertificateSignsNoFile(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	testkit.Check(t, b.signer.Replace(signer.Certificate{Certificate: b.Certificate, Key: b.device, Revoked: true}))
	reply := b.signer.Sign(t.Context(), b.signRequest(t))
	if reply.Error == nil || reply.Error.Kind != bus.KindUnavailable || !strings.Contains(reply.Error.Message, "is revoked") || b.device.signCalls.Load() != 0 {
		t.Errorf("got %v, and the device was asked %d times", reply.Error, b.device.signCalls.Load())
	}
}

func TestAnExtendedCertificateMakesTheSameSignaturesAndIsSentWithThem(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	p, err := openpgp.ParsePublished(b.Certificate.Binary())
	testkit.Check(t, err)
	end, _ := b.Certificate.Expires()
	if p, err = p.Extend(key.Signer(t.Context(), b.device), end, end.AddDate(1, 0, 0)); err != nil {
		t.Fatal(err)
	}
	testkit.Check(t, b.signer.Replace(signer.Certificate{Certificate: p.Certificate(), Key: b.device}))
	reply := b.signer.Sign(t.Context(), b.signRequest(t))
	if diff := cmp.Diff(b.release.Signatures, reply.Signatures); diff != "" || !bytes.Equal(reply.Certificate, p.Binary()) {
		t.Errorf("got %v, certificate %x, signatures (-want +got):\n%s", reply.Error, reply.Certificate, diff)
	}
}

// logRevocation publishes the revocation of the suite's certificate, as another signer has it.
func (b *bench) logRevocation(t *testing.T) {
	t.Helper()
	b.AppendRevocation(t, b.Certificate, evidencetest.Revoke(t, b.Certificate, b.device.private))
	b.publish(t)
}

func TestARevocationInTheLogHoldsAfterARestartAndForAnUnrevokedFile(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	b.logRevocation(t)
	wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindUnavailable, "is revoked")
	b.restart(t)
	testkit.Check(t, b.signer.Replace(signer.Certificate{Certificate: b.Certificate, Key: b.device}))
	wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindUnavailable, "is revoked")
	if n := b.device.signCalls.Load(); n != 0 {
		t.Errorf("the device was asked %d times, want 0", n)
	}
}

func TestASignatureThatIsRevokedWhileTheDeviceHangsDoesNotLeaveTheSigner(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	b.device.beforeSign = sync.OnceFunc(func() { b.logRevocation(t) })
	wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindUnavailable, "is revoked")
}

func TestALoggedRevocationOfAPrimaryKeyStopsItsOtherSubkeys(t *testing.T) {
	config := &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, DefaultHash: crypto.SHA512, Time: evidencetest.Issued.Time}
	entity := testkit.Must(gocrypto.NewEntity("offline", "", "", config))
	nextSubkey := func() *openpgp.Certificate {
		entity.Subkeys = nil
		testkit.Check(t, entity.AddSigningSubkey(config))
		var exported bytes.Buffer
		testkit.Check(t, entity.Serialize(&exported))
		return testkit.Must(openpgp.ParseCertificate(exported.Bytes()))
	}
	held, other := nextSubkey(), nextSubkey()
	testkit.Check(t, entity.RevokeSubkey(&entity.Subkeys[0], packet.KeyCompromised, "", config))
	testkit.Check(t, entity.RevokeKey(packet.KeyCompromised, "", config))
	b := newBench(t, evidencetest.Options{})
	testkit.Check(t, b.signer.Hold(signer.Certificate{Certificate: held, Key: publicOnly{certificate: held}}))
	signsAfter := func(revocation *packet.Signature) bool {
		var signature bytes.Buffer
		testkit.Check(t, revocation.Serialize(&signature))
		b.AppendRevocation(t, other, signature.Bytes())
		b.publish(t)
		b.sign(t) // The signer reads the log, and the suite's own key still signs.
		return b.signer.Encoded(held.Fingerprint()) != nil
	}
	if !signsAfter(entity.Subkeys[0].Revocations[0]) {
		t.Error("the revocation of one subkey has stopped the other")
	}
	if signsAfter(entity.Revocations[0]) {
		t.Error("the subkey of a revoked primary key still signs")
	}
}
