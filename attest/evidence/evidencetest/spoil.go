package evidencetest

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
)

// Spoil is a test case for a release bundle with exactly one defect, which is added to a
// valid bundle of a test [World].
type Spoil struct {
	Name  string
	World Options // options of the world
	// Sound returns the valid bundle to start from. If it is nil, the bundle of the world's
	// first release is used.
	Sound func(tb testing.TB, w *World) *evidence.Bundle
	// Trust returns the verifier's trust file, and is called after the bundle was made. If
	// it is nil, the verifier trusts the world's first policy.
	Trust func(tb testing.TB, w *World) evidence.Trust
	// Spoil adds the defect to b, a copy of the valid bundle. r is the world's first
	// release, even if Sound returned the bundle of another release.
	Spoil func(tb testing.TB, r *Release, b *evidence.Bundle)
	Step  string // name of the verification step that must fail
	Why   string // text that the error must contain
}

// Spoils returns the test cases that every implementation of the verifier must refuse.
func Spoils() []Spoil {
	return slices.Concat(spoiledStatements(), spoiledLog(), spoiledWitnesses(), spoiledSignatures(), spoiledSuccessions(), spoiledGit(), spoiledDerived())
}

// Make returns the bundle before and after the defect was added, and the trust to verify
// both with. The results are cached by s.Name and must not be modified.
func (s Spoil) Make(tb testing.TB) (sound, spoiled *evidence.Bundle, trust evidence.Trust) {
	tb.Helper()
	type result struct {
		sound, spoiled *evidence.Bundle
		trust          evidence.Trust
	}
	made := cached("spoil "+s.Name, func() result {
		r := New(tb, s.World).Release(tb, 1)
		trust := evidence.Trust{Policy: r.World.Envelope}
		var sound *evidence.Bundle
		if s.Sound != nil {
			sound = s.Sound(tb, r.World)
		} else {
			sound = r.Bundle(tb)
		}
		if s.Trust != nil {
			trust = s.Trust(tb, r.World)
		}
		spoiled := cloneBundle(tb, sound)
		s.Spoil(tb, r, spoiled)
		return result{sound, spoiled, trust}
	})
	return made.sound, made.spoiled, made.trust
}

// cloneBundle returns a deep copy of b, by encoding and parsing it.
func cloneBundle(tb testing.TB, b *evidence.Bundle) *evidence.Bundle {
	tb.Helper()
	data, err := b.Encode()
	if err != nil {
		tb.Fatal(err)
	}
	b, err = evidence.Parse(data)
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

// sortVotes sorts the votes by digest, as a bundle requires.
func sortVotes(b *evidence.Bundle) {
	slices.SortFunc(b.Votes, func(x, y *attest.Envelope) int {
		dx, dy := x.Digest(), y.Digest()
		return slices.Compare(dx[:], dy[:])
	})
}

// redecide seals d with key, logs it, and replaces the bundle's decision with it.
func redecide(tb testing.TB, r *Release, b *evidence.Bundle, key attest.SigningKey, d attest.Decision) {
	tb.Helper()
	r.Log(tb, key, d)
	var err error
	if b.Decision, err = evidence.NewSigstore(r.Decision, key.VerifierKey, r.World.Log.Key.VerifierKey, r.DecisionProof); err != nil {
		tb.Fatal(err)
	}
}

// reopen applies change to the release's opening, seals it with key, logs it, and replaces
// the bundle's opening with it.
func reopen(tb testing.TB, r *Release, b *evidence.Bundle, key attest.SigningKey, change func(o *attest.Opening)) {
	tb.Helper()
	o, err := attest.ParseOpening(r.Opening.Payload)
	if err != nil {
		tb.Fatal(err)
	}
	change(&o)
	if b.Opening, err = o.Seal(key); err != nil {
		tb.Fatal(err)
	}
	index := r.World.Log.Append(tb, b.Opening, key.VerifierKey)
	b.OpeningProof = string(r.World.Log.Prove(tb, index).MarshalTLogProof())
}

// replaceInPayload returns a copy of e in whose payload the first occurrence of from is
// replaced by to. The signatures are not updated.
func replaceInPayload(tb testing.TB, e *attest.Envelope, from, to string) *attest.Envelope {
	tb.Helper()
	changed := *e
	changed.Payload = []byte(strings.Replace(string(e.Payload), from, to, 1))
	if string(changed.Payload) == string(e.Payload) {
		tb.Fatalf("%q is not in the payload", from)
	}
	return &changed
}

// newForeignLog returns an empty log with the origin [Origin], but a key that the policy
// does not name.
func newForeignLog(tb testing.TB) *Log {
	tb.Helper()
	return &Log{Key: Ed25519Key(tb, "another log", Origin)}
}
