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

// wantDenied wants a final refusal with a reason.
func wantDenied(t *testing.T, reply bus.SignReply, why string) {
	t.Helper()
	if reply.Error == nil || reply.Error.Kind != bus.KindDenied || !strings.Contains(reply.Error.Message, why) {
		t.Errorf("got %v and %d signatures, want a refusal with %q", reply.Error, len(reply.Signatures), why)
	}
}

func TestADatabaseWhoseDigestsPacmanWouldIgnoreIsRefused(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport, func(p *policy.Policy) { p.Suites[0].Indexes[0].Format = policy.IndexPacman })
	database := b.archive.database(t, "%PGPSIG%\nc2lnbmF0dXJl\n\n", hello1)
	wantDenied(t, b.ask(t, bus.IndexTask{Request: b.request(t, database)}), "PGPSIG")
}

func TestOnlyPackagesOfASignedIndexMayStay(t *testing.T) {
	for _, signed := range [][]evidencetest.Package{nil, {hello1}} {
		b := newIndexBench(t, attest.IndexReport)
		if signed != nil {
			b.publishIndex(t, b.archive.release(b.clock, signed...))
		}
		more := append([]evidencetest.Package{world1}, signed...)
		b.decideIndex(t, b.archive.release(b.clock, more...))
		b.under(t, attest.IndexNew)
		b.wantRefused(t, b.archive.release(b.clock, more...), "pool/world_1.0-1_amd64.deb", "no decision")
		b.publishIndex(t, b.archive.release(b.clock, signed...))
	}
}

func TestAFileMayStayOnlyAsThePackageThatItWas(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	b.publishIndex(t, b.archive.release(b.clock, hello1))
	b.under(t, attest.IndexNew)
	for _, change := range []func(*evidencetest.Package){
		func(p *evidencetest.Package) { p.Name = "bash" },
		func(p *evidencetest.Package) { p.Version = "99" },
		func(p *evidencetest.Package) { p.Architecture = "all" },
		func(p *evidencetest.Package) { p.SHA512 = strings.Repeat("ab", 64) },
	} {
		other := hello1
		change(&other)
		b.wantRefused(t, b.archive.release(b.clock, other), "pool/", "have its release signed")
		if other.SHA512 == "" {
			b.wantRefused(t, b.archive.release(b.clock, hello1, other), "pool/", "list each file as one package")
		}
	}
	b.publishIndex(t, b.archive.release(b.clock, hello1))
}

func TestAForgedDecisionAboutAnIndexGetsNoSignature(t *testing.T) {
	for why, forge := range map[string]func(*attest.IndexDecision){
		"another request":          func(d *attest.IndexDecision) { d.File.SHA512[0]++ },
		"other dates":              func(d *attest.IndexDecision) { d.Date++ },
		"counts other packages":    func(d *attest.IndexDecision) { d.Counts.Covered++ },
		"omits packages that left": func(d *attest.IndexDecision) { d.Barred = nil },
	} {
		b := newIndexBench(t, attest.IndexReport)
		b.publishIndex(t, b.archive.release(b.clock, hello1))
		request := b.request(t, b.archive.release(b.clock, hello2))
		d, err := attest.ParseIndexDecision(b.ask(t, bus.IndexTask{Request: request}).Index.Decision.Payload)
		testkit.Check(t, err)
		forge(&d)
		forged, err := d.Seal(b.Signer)
		testkit.Check(t, err)
		b.Log.Append(t, forged, b.Signer.VerifierKey)
		b.publish(t)
		wantDenied(t, b.ask(t, bus.IndexTask{Request: request, Decision: forged.Digest()}), why)
	}
}

func TestAnIndexIsSignedOnlyWithinItsValidity(t *testing.T) {
	const hour = 3600
	b := newIndexBench(t, attest.IndexReport, func(p *policy.Policy) { p.Suites[0].Indexes[0].Validity = hour })
	valid := func(from, until attest.Time) string {
		text := "Valid-Until: " + until.Time().UTC().Format(time.RFC1123) + "\n" + b.archive.release(from, hello1)
		b.archive.put(text)
		return text
	}
	for why, text := range map[string]string{
		"has no Valid-Until": b.archive.release(b.clock, hello1),
		"at most 1h":         valid(b.clock, b.clock+hour+1),
		"was valid until":    valid(b.clock-hour, b.clock),
	} {
		wantDenied(t, b.ask(t, bus.IndexTask{Request: b.request(t, text)}), why)
	}
	request, decision := b.decideIndex(t, valid(b.clock, b.clock+1))
	wantDenied(t, b.ask(t, bus.IndexTask{Request: request, Decision: decision.Digest()}), "was valid until")
	b.publishIndex(t, valid(b.clock, b.clock+hour))
}

func TestWhatChangesAfterTheDecisionCanStopTheSignature(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(t *testing.T, b *indexBench)
		want   string
	}{
		"another certificate": {func(t *testing.T, b *indexBench) {
			t.Helper()
			next := certificateOf(t, "next")
			b.certificates = append(b.certificates, next)
			b.restart(t)
			b.changePolicy(t, func(p *policy.Policy) {
				certificates := p.Suites[0].Certificates
				certificates[len(certificates)-1].Fingerprint = next.Certificate.Fingerprint()
			})
		}, "names another certificate"},
		"another statement key": {func(t *testing.T, b *indexBench) {
			t.Helper()
			b.changePolicy(t, func(p *policy.Policy) {
				p.Signers[0].Key = evidencetest.P256Key(t, b.Signer.Name(), "next").VerifierKey
			})
		}, "statement key"},
		"its policy expired": {func(t *testing.T, b *indexBench) {
			t.Helper()
			b.clock = b.Policy.Expires
			b.changePolicy(t, func(p *policy.Policy) { p.Issued, p.Expires = p.Expires-10, p.Expires+1000 })
		}, "expired"},
		"the newest policy expired": {func(t *testing.T, b *indexBench) {
			t.Helper()
			b.changePolicy(t, func(p *policy.Policy) { p.Expires = b.clock + 1 })
			b.clock++
		}, "expired"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newIndexBench(t, attest.IndexReport)
			request, decision := b.decideIndex(t, b.archive.release(b.clock, hello1))
			tt.change(t, b)
			wantDenied(t, b.ask(t, bus.IndexTask{Request: request, Decision: decision.Digest()}), tt.want)
			wantDenied(t, b.ask(t, bus.IndexTask{Request: request, Check: true}), tt.want)
		})
	}
}

func TestADecisionThatWasNeverSignedBarsNothing(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	b.publishIndex(t, b.archive.release(b.clock, hello1))
	b.decideIndex(t, b.archive.release(b.clock, hello2))
	b.publishIndex(t, b.archive.release(b.clock, hello1, world1))
	b.publishIndex(t, b.archive.release(b.clock, world1))
	b.publishIndex(t, b.archive.release(b.clock, hello1, world1))
	b.publishIndex(t, b.archive.release(b.clock, hello2))
	b.wantRefused(t, b.archive.release(b.clock, hello1), "hello_1.0-1", "cannot return")
}

func TestAnIndexCountsAsSignedBeforeTheLogSaysSo(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	b.publishIndex(t, b.archive.release(b.clock, hello1))
	request, decision := b.decideIndex(t, b.archive.release(b.clock, hello2))
	if reply := b.ask(t, bus.IndexTask{Request: request, Decision: decision.Digest()}); reply.Error != nil {
		t.Fatal(reply.Error)
	}
	b.wantRefused(t, b.archive.release(b.clock, hello1), "hello_1.0-1", "cannot return")
}

func TestNothingIsDecidedForACertificateThatTheSignerDoesNotHold(t *testing.T) {
	b := newIndexBench(t, attest.IndexReport)
	b.certificates = nil
	b.restart(t)
	for _, check := range []bool{false, true} {
		reply := b.ask(t, bus.IndexTask{Request: b.request(t, b.archive.release(b.clock, hello1)), Check: check})
		if reply.Error == nil || reply.Error.Kind != bus.KindUnavailable || !strings.Contains(reply.Error.Message, "not held by this signer") {
			t.Errorf("check %t: %v", check, reply.Error)
		}
	}
}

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
