package signer_test

import (
	"bytes"
	"strings"
	"testing"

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
