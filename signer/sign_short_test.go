package signer_test

import (
	"bytes"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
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
