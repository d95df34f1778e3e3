package signer_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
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
