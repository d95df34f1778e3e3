package signer_test

import (
	"bytes"
	"regexp"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Values of short_rpm_signatures_from.
const (
	never   attest.Time = 0
	longAgo attest.Time = 1
)

// newHeaderBench returns a bench whose release has an rpm header, and whose signer has the setting shortFrom.
func newHeaderBench(t *testing.T, shortFrom attest.Time) *bench {
	t.Helper()
	b := newBench(t, evidencetest.Options{Derived: true})
	b.shortFrom = shortFrom
	b.restart(t)
	return b
}

// signHeader returns the signature over the release's rpm header, which is its last artifact.
func (b *bench) signHeader(t *testing.T) []byte {
	t.Helper()
	signatures := b.sign(t)
	return signatures[len(signatures)-1]
}

func TestOnlyAHeaderThatIsDecidedFromTheSetTimeOnGetsAShortSignature(t *testing.T) {
	decided := newHeaderBench(t, never).release.Decided().Decided
	for shortFrom, isShort := range map[attest.Time]bool{never: false, longAgo: true, decided: true, decided + 1: false} {
		b := newHeaderBench(t, shortFrom)
		b.clock += 60 // The time of the signing does not count.
		r := b.release
		header := r.Signatures[evidencetest.RPMHeaderAt]
		if isShort {
			header = r.ShortSignature(t, evidencetest.RPMHeaderAt)
		}
		wantSameBytes(t, shortFrom.String(), [][]byte{r.Signatures[0], r.Signatures[2], r.Signatures[4], header}, b.sign(t))
	}
}

func TestAChangedSettingGivesAPromisedHeaderNoSecondSignature(t *testing.T) {
	for name, test := range map[string]struct{ before, after attest.Time }{
		"set":      {never, longAgo},
		"removed":  {longAgo, never},
		"deferred": {longAgo, 1 << 37},
	} {
		b := newHeaderBench(t, test.before)
		first := b.sign(t)
		b.shortFrom = test.after
		b.restart(t)
		wantSameBytes(t, name, first, b.sign(t))
		b.reopen(t)
		wantSameBytes(t, name+", and decided again", first, b.sign(t))
	}
}

func TestSignersWithTheSameSettingGiveAHeaderTheSameSignature(t *testing.T) {
	b := newHeaderBench(t, longAgo)
	first := b.signHeader(t)
	b.clock += 60
	b.signer = b.newSigner(t, b.Envelope)
	if !bytes.Equal(first, b.signHeader(t)) {
		t.Error("the second signer has made another signature")
	}
}

func TestASignerWithoutThePromiseRepeatsTheLoggedSignatureOfAHeader(t *testing.T) {
	for name, setting := range map[string]attest.Time{"long": never, "short": longAgo} {
		b := newHeaderBench(t, setting)
		reply := b.signer.Sign(t.Context(), b.signRequest(t))
		if reply.Error != nil {
			t.Fatal(reply.Error)
		}
		b.Log.Append(t, reply.Made, b.Signer.VerifierKey)

		b.signer = b.newSigner(t, b.Envelope)
		b.reopen(t)
		wantSameBytes(t, name, reply.Signatures, b.sign(t))
	}
}

// withSecondSigner adds another signer to a policy.
func withSecondSigner(t *testing.T) func(*policy.Policy) {
	t.Helper()
	return func(p *policy.Policy) {
		second := policy.Party{Key: evidencetest.P256Key(t, "signer2", "signer2").VerifierKey, NATS: evidencetest.NATSUser("signer2")}
		p.Signers = append(p.Signers, second)
	}
}

func (b *bench) wantShortHeader(t *testing.T) {
	t.Helper()
	if !bytes.Equal(b.signHeader(t), b.release.ShortSignature(t, evidencetest.RPMHeaderAt)) {
		t.Error("the header has not got a short signature")
	}
}

func TestASingleSignerSwitchesAtItsNextDecisionAndKeepsTheTime(t *testing.T) {
	b := newHeaderBench(t, never)
	b.wantDecided(t, b.decide(t, b.decideCase()))
	decided := b.clock

	b.clock += 60
	b.restart(t)
	if got := b.signer.ShortRPMSignaturesFrom(); got != decided {
		t.Errorf("the switch is at %v, want %v", got, decided)
	}
	b.wantShortHeader(t)
}

func TestSeveralSignersHoldANewRPMUntilTheyHaveTheAdvisedTime(t *testing.T) {
	b := newBench(t, evidencetest.Options{Derived: true, Change: withSecondSigner(t)})
	held := b.decide(t, b.decideCase()).Error
	wantRefusal(t, held, bus.KindNotReady, "new rpm packages wait")

	advised := regexp.MustCompile("`short_rpm_signatures_from = \"(.*)\"`").FindStringSubmatch(held.Error())
	testkit.Check(t, b.shortFrom.UnmarshalText([]byte(advised[1])))
	b.restart(t)
	wantRefusal(t, b.decide(t, b.decideCase()).Error, bus.KindNotReady, "wait until "+advised[1])

	b.clock = b.shortFrom
	if err := b.decide(t, b.decideCase()).Error; err != nil {
		t.Error(err)
	}
}

func TestASignerWithoutATimeLeavesAnUnsignedHeaderToTheOthers(t *testing.T) {
	b := newBench(t, evidencetest.Options{Derived: true, Change: withSecondSigner(t)})
	wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindNotReady, "no time for the switch")

	b.shortFrom = longAgo
	b.restart(t)
	b.wantShortHeader(t)
}

func TestSeveralSignersWithoutATimeStillRebuildASignedRPM(t *testing.T) {
	b := newBench(t, evidencetest.Options{Derived: true, Change: withSecondSigner(t)})
	b.shortFrom = b.clock + 1 // signs as an earlier version did
	b.restart(t)
	reply := b.signer.Sign(t.Context(), b.signRequest(t))
	if reply.Error != nil {
		t.Fatal(reply.Error)
	}
	b.Log.Append(t, reply.Made, b.Signer.VerifierKey)

	b.shortFrom = never
	b.signer = b.newSigner(t, b.Envelope)
	b.reopen(t)
	b.reader.note, b.reader.entries = b.release.OpeningProof.Checkpoint, slices.Clone(b.Log.Entries[:b.release.OpeningIndex+1])
	b.wantDecided(t, b.decide(t, b.decideCase()))
	wantSameBytes(t, "rebuilt", reply.Signatures, b.sign(t))
}
