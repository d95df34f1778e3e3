package evidence_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestBothVerifiersAcceptAnIndexByEitherOrBothCertificatesOfItsPolicy(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	const old, next = evidencetest.IndexName, evidencetest.NextHolder
	for _, c := range []struct {
		format        policy.IndexFormat
		first, second string
	}{{policy.IndexApt, old, next}, {policy.IndexApt, old, ""}, {policy.IndexApt, next, ""}, {policy.IndexPacman, next, ""}} {
		x := evidencetest.New(t, evidencetest.Options{Index: c.format, Change: evidencetest.AddNext(t)}).NewIndex()
		x.Holder, x.SecondHolder = c.first, c.second
		b, err := evidence.BuildIndex(x.Sign(t).Parts(t))
		if err != nil {
			t.Fatalf("%v: %v", c, err)
		}
		trust := evidence.Trust{Policy: x.World.Envelope}
		report, err := evidence.VerifyIndex(b, trust)
		if err != nil {
			t.Fatalf("%v: %v", c, err)
		}
		if err := report.CheckDetached(openpgp.Armor(b.Packets(attest.DetachedBinary))); err != nil {
			t.Errorf("%v: %v", c, err)
		}
		file := x.Content
		if c.format == policy.IndexApt {
			file = inRelease(t, x.Content, b.Packets(attest.Cleartext))
		}
		if found, err := report.CheckFile("index", bytes.NewReader(file)); err != nil || len(found) != len(x.Signatures)+len(x.SecondSignatures) {
			t.Errorf("%v: %d signatures, %v", c, len(found), err)
		}
		if err := p.ask(t, question{What: "evidence", Data: encodeIndex(t, b), Trust: encodeTrust(t, trust), Name: "index", File: file}); err != nil {
			t.Errorf("%v: independently %v", c, err)
		}
	}
}

func TestBothVerifiersRequireBothSignaturesOfTheEvidence(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	x := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt, Change: evidencetest.AddNext(t)}).NewIndex()
	x.SecondHolder = evidencetest.NextHolder
	b, trust := x.Sign(t).Bundle(t), evidence.Trust{Policy: x.World.Envelope}
	wantRefused := func(what string, file []byte) {
		t.Helper()
		report, err := evidence.VerifyIndex(b, trust)
		testkit.Check(t, err)
		if _, err := report.CheckFile("InRelease", bytes.NewReader(file)); !errors.Is(err, evidence.ErrNotVerified) {
			t.Errorf("%s: %v", what, err)
		}
		if p.ask(t, question{What: "evidence", Data: encodeIndex(t, b), Trust: encodeTrust(t, trust), Name: "InRelease", File: file}) == nil {
			t.Errorf("%s: the independent verifier accepts", what)
		}
	}
	first, second := x.Signatures[0].Signature, x.SecondSignatures[0].Signature
	wantRefused("the first signature alone", inRelease(t, x.Content, first))
	wantRefused("another order", inRelease(t, x.Content, slices.Concat(second, first)))
	second[len(second)-2] ^= 1
	wantRefused("a bad second signature", x.Content)
}

func inRelease(t *testing.T, text, packets []byte) []byte {
	t.Helper()
	file, err := openpgp.EncodeCleartext(text, packets)
	testkit.Check(t, err)
	return file
}
