package signer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// rotatingBench has an index with two certificates, and a request for it.
func rotatingBench(t *testing.T, format policy.IndexFormat, held ...signer.Certificate) (b *indexBench, text string) {
	t.Helper()
	b = newIndexBench(t, attest.IndexReport, evidencetest.AddNext(t), func(p *policy.Policy) { p.Suites[0].Indexes[0].Format = format })
	b.certificates = held
	b.restart(t)
	if format == policy.IndexPacman {
		return b, b.archive.database(t, "", hello1)
	}
	return b, b.archive.release(b.clock, hello1)
}

// expired returns the certificate with an end before the first policy.
func expired(t *testing.T, holder string) signer.Certificate {
	t.Helper()
	c := certificateOf(t, holder)
	var err error
	c.Certificate, err = openpgp.Certify(openpgp.NewCertificate{UserID: holder, Created: c.Certificate.KeyCreated(), Lifetime: time.Hour}, evidencetest.Ed25519("openpgp "+holder))
	testkit.Check(t, err)
	return c
}

// wantSigners wants statements about signatures by exactly these certificates.
func wantSigners(t *testing.T, reply bus.SignReply, want ...signer.Certificate) {
	t.Helper()
	if reply.Error != nil {
		t.Fatal(reply.Error)
	}
	made := []*attest.Envelope{reply.Made}
	if reply.Second != nil {
		made = append(made, reply.Second.Made)
	}
	if !slices.EqualFunc(made, want, func(e *attest.Envelope, c signer.Certificate) bool {
		s, err := attest.ParseIndexSigned(e.Payload)
		return err == nil && s.Certificate == c.Certificate.Fingerprint()
	}) {
		t.Errorf("signed by %d certificates, want %d or other ones; the first statement is %s", len(made), len(want), reply.Made.Payload)
	}
}

func TestWhichOfTwoCertificatesSignAnIndex(t *testing.T) {
	old, next := certificateOf(t, indexHolder), certificateOf(t, evidencetest.NextHolder)
	type all = []signer.Certificate
	for name, c := range map[string]struct {
		format     policy.IndexFormat
		held, want all
	}{
		"both for apt":              {policy.IndexApt, all{old, next}, all{old, next}},
		"the first for pacman":      {policy.IndexPacman, all{old, next}, all{old}},
		"second not held":           {policy.IndexApt, all{old}, all{old}},
		"second expired":            {policy.IndexApt, all{old, expired(t, evidencetest.NextHolder)}, all{old}},
		"first expired":             {policy.IndexApt, all{expired(t, indexHolder), next}, all{next}},
		"first revoked":             {policy.IndexApt, all{{Certificate: old.Certificate, Revoked: true}, next}, all{next}},
		"first expired, for pacman": {policy.IndexPacman, all{expired(t, indexHolder), next}, all{next}},
	} {
		t.Run(name, func(t *testing.T) {
			b, text := rotatingBench(t, c.format, c.held...)
			request, decision := b.decideIndex(t, text)
			task := bus.IndexTask{Request: request, Decision: decision.Digest()}
			reply := b.ask(t, task)
			wantSigners(t, reply, c.want...)
			b.restart(t)
			if again := b.ask(t, task); !cmp.Equal(again.Signatures, reply.Signatures) || reply.Second != nil && !cmp.Equal(again.Second.Signatures, reply.Second.Signatures) {
				t.Error("the signatures have other bytes after a restart")
			}
		})
	}
}

func TestNothingIsDecidedWithoutTheCertificateThatClientsHave(t *testing.T) {
	b, text := rotatingBench(t, policy.IndexApt, certificateOf(t, evidencetest.NextHolder))
	reply := b.ask(t, bus.IndexTask{Request: b.request(t, text)})
	if e := reply.Error; e == nil || e.Kind != bus.KindUnavailable || !strings.Contains(e.Message, "--remove-certificate "+evidencetest.Certify(t, indexHolder).Fingerprint()) {
		t.Errorf("without the first certificate: %v", e)
	}
	b, text = rotatingBench(t, policy.IndexApt, expired(t, indexHolder), expired(t, evidencetest.NextHolder))
	wantDenied(t, b.ask(t, bus.IndexTask{Request: b.request(t, text)}), "key extend")
}

func TestOnlyCertificatesOfTheDecisionsPolicyAndTheNewestSignAnIndex(t *testing.T) {
	old, next := certificateOf(t, indexHolder), certificateOf(t, evidencetest.NextHolder)
	b, text := rotatingBench(t, policy.IndexApt, old, next)
	request, decision := b.decideIndex(t, text)
	third := certificateOf(t, "third")
	b.certificates = append(b.certificates, third)
	b.restart(t)
	b.changePolicy(t, func(p *policy.Policy) { p.Suites[0].Certificates[1].Fingerprint = third.Certificate.Fingerprint() })
	wantSigners(t, b.ask(t, bus.IndexTask{Request: request, Decision: decision.Digest()}), next)
}
