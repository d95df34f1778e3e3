package evidence_test

import (
	"bytes"
	"crypto/sha512"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func signedIndex(t *testing.T, o evidencetest.Options) (*evidencetest.Index, *evidence.IndexReport) {
	t.Helper()
	x := evidencetest.New(t, o).NewIndex().Sign(t)
	b, err := evidence.BuildIndex(x.Parts(t))
	testkit.Check(t, err)
	report, err := evidence.VerifyIndex(b, evidence.Trust{Policy: x.World.Envelope})
	testkit.Check(t, err)
	return x, report
}

// The files were written once, by the release that introduced the format. Whoever
// changes it must go on reading them.
func TestEvidenceOfAnIndexFoundYearsLaterVerifies(t *testing.T) {
	for _, c := range []struct {
		bundle string
		world  evidencetest.Options
	}{
		{"testdata/index-apt.json", evidencetest.Options{Index: policy.IndexApt, Witnesses: 3}},
		{"testdata/index-pacman.json", evidencetest.Options{Index: policy.IndexPacman}},
	} {
		x := evidencetest.New(t, c.world).NewIndex().Sign(t)
		b, err := evidence.BuildIndex(x.Parts(t))
		testkit.Check(t, err)
		made, err := b.Encode()
		testkit.Check(t, err)
		data, err := os.ReadFile(c.bundle)
		testkit.Check(t, err)
		if diff := cmp.Diff(string(data), string(made)); diff != "" {
			t.Errorf("%s drifted (-pinned +made):\n%s", c.bundle, diff)
		}
		found, err := evidence.ParseIndex(data)
		testkit.Check(t, err)
		report, err := evidence.VerifyIndex(found, evidence.Trust{Policy: x.World.Envelope})
		if err != nil {
			t.Fatalf("%s: %v", c.bundle, err)
		}
		if _, err := report.CheckFile("index", bytes.NewReader(x.Content)); err != nil {
			t.Errorf("%s: %v", c.bundle, err)
		}
		if diff := cmp.Diff(x.Decision, report.Decision); diff != "" {
			t.Errorf("%s: decision (-made +reported):\n%s", c.bundle, diff)
		}
		if report.Unwitnessed != (c.world.Witnesses == 0) || len(report.Steps) != 9 {
			t.Errorf("%s: unwitnessed %t, steps %q", c.bundle, report.Unwitnessed, report.Steps)
		}
	}
}

func TestSpoiledEvidenceOfAnIndexIsRefusedWithTheReason(t *testing.T) {
	t.Parallel()
	for _, c := range evidencetest.IndexSpoils() {
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			spoiled, trust := c.Make(t)
			report, err := evidence.VerifyIndex(spoiled, trust)
			if !errors.Is(err, evidence.ErrNotVerified) || report != nil {
				t.Fatalf("verified: %v", err)
			}
			if prefix := evidence.ErrNotVerified.Error() + ": " + c.Step + ": "; !strings.HasPrefix(err.Error(), prefix) || !strings.Contains(err.Error(), c.Why) {
				t.Errorf("refused with %q, want step %q and %q", err, c.Step, c.Why)
			}
		})
	}
}

func TestNoEvidenceOfAnUnlawfulIndexIsBuilt(t *testing.T) {
	x, _ := signedIndex(t, evidencetest.Options{Index: policy.IndexApt})
	for what, spoil := range map[string]func(p *evidence.IndexParts){
		"no request":       func(p *evidence.IndexParts) { p.Request = nil },
		"no policy":        func(p *evidence.IndexParts) { p.Policies = nil },
		"no decision":      func(p *evidence.IndexParts) { p.Decision.Envelope = nil },
		"no certificate":   func(p *evidence.IndexParts) { p.Certificate = nil },
		"another proof":    func(p *evidence.IndexParts) { p.Decision.Proof.Index++ },
		"one signature":    func(p *evidence.IndexParts) { p.Signatures = p.Signatures[:1] },
		"another's key":    func(p *evidence.IndexParts) { p.Certificate = x.World.Certificate },
		"no log's witness": func(p *evidence.IndexParts) { p.Decision.Proof.Checkpoint = nil },
	} {
		parts := x.Parts(t)
		spoil(&parts)
		if _, err := evidence.BuildIndex(parts); err == nil {
			t.Errorf("%s: built", what)
		}
	}
	parts := x.Parts(t)
	slices.Reverse(parts.Signatures)
	if _, err := evidence.BuildIndex(parts); err != nil {
		t.Errorf("signatures in another order: %v", err)
	}
}

func TestIndexFilesAreTheDecidedOnesOrRefused(t *testing.T) {
	x, report := signedIndex(t, evidencetest.Options{Index: policy.IndexApt})
	inRelease := func(text, signature []byte) []byte {
		message, err := openpgp.EncodeCleartext(text, signature)
		testkit.Check(t, err)
		return message
	}
	own := x.Signatures[0].Signature
	later := *x
	later.Decision.Decided++
	later.Sign(t)
	other := bytes.Replace(x.Content, []byte("Suite: stable"), []byte("Suite: sid"), 1)
	for _, c := range []struct {
		what, why string
		file      []byte
	}{
		{"Release", "", x.Content},
		{"InRelease", "", inRelease(x.Content, own)},
		{"another Release", "the decision has", other},
		{"another InRelease", "the decision has", inRelease(other, own)},
		{"an InRelease with another signature", "differs from the signature in the evidence", inRelease(x.Content, later.Signatures[0].Signature)},
		{"an InRelease with something behind it", "not verified", append(inRelease(x.Content, own), '\n')},
		{"an empty file", "has 0 bytes", nil},
	} {
		signatures, err := report.CheckFile(c.what, bytes.NewReader(c.file))
		if c.why == "" {
			if err != nil || len(signatures) != 2 || signatures[0].Certificate != evidencetest.Certify(t, evidencetest.IndexName).Fingerprint() {
				t.Errorf("%s: %+v, %v", c.what, signatures, err)
			}
			continue
		}
		if !errors.Is(err, evidence.ErrNotVerified) || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: %v, want %q", c.what, err, c.why)
		}
	}
	for _, signature := range [][]byte{x.Signatures[1].Signature, openpgp.Armor(x.Signatures[1].Signature)} {
		if err := report.CheckDetached(signature); err != nil {
			t.Error(err)
		}
	}
	if err := report.CheckDetached(later.Signatures[1].Signature); !errors.Is(err, evidence.ErrNotVerified) {
		t.Errorf("another Release.gpg: %v", err)
	}
}

// That the claims of a signature fit does not make it a signature over the file.
func TestSignaturesOverAnotherIndexAreRefused(t *testing.T) {
	for kind, format := range []policy.IndexFormat{policy.IndexApt, policy.IndexApt, policy.IndexPacman} {
		x := evidencetest.New(t, evidencetest.Options{Index: format}).NewIndex().Sign(t)
		content := x.Content
		other := *x
		other.Content = []byte("another text\n")
		other.Sign(t) // says the same, over other bytes
		kind %= len(x.Signatures)
		x.Signatures[kind] = other.Signatures[kind]
		b := other.Bundle(t)
		b.Signatures = x.Signatures
		report, err := evidence.VerifyIndex(b, evidence.Trust{Policy: x.World.Envelope})
		testkit.Check(t, err)
		if _, err := report.CheckFile("index", bytes.NewReader(content)); !errors.Is(err, openpgp.ErrBadSignature) || !errors.Is(err, evidence.ErrNotVerified) {
			t.Errorf("%s, signature %d: %v", format, kind, err)
		}
	}
}

func TestSummaryAndCaveatsSayWhatWasNotReproduced(t *testing.T) {
	x := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt, Change: func(p *policy.Policy) {
		p.Suites[0].Certificates[1].Shared = true
		p.Suites[0].Indexes[0].Unchecked = []string{"*/installer-*"}
	}}).NewIndex()
	x.Decision.Previous = attest.Digest{1}
	x.Decision.Counts = attest.Counts{Packages: 1234567, Covered: 412, Exempt: 3, Kept: 1000}
	report, err := evidence.VerifyIndex(x.Sign(t).Bundle(t), evidence.Trust{Policy: x.World.Envelope})
	testkit.Check(t, err)
	want := "index main of suite stable, dated 2027-01-16T08:02:20Z; 412 of 1,234,567 packages reproduced; rule: report"
	if got := report.Summary(); got != want {
		t.Errorf("summary %q, want %q", got, want)
	}
	caveats := strings.Join(report.Caveats(), "\n")
	for _, want := range []string{
		"unwitnessed: ", "clients cannot tell these indexes apart", "exempted by the admins, not reproduced: 3", "kept from the index before, not reproduced: 1,000",
		"as the rule permits: 1,233,152", "*/installer-*",
	} {
		if !strings.Contains(caveats, want) {
			t.Errorf("no %q in:\n%s", want, caveats)
		}
	}
}

func FuzzIndexBundleParseEncodeIsIdentityOrRefused(f *testing.F) {
	for _, format := range []policy.IndexFormat{policy.IndexApt, policy.IndexPacman} {
		data, err := evidencetest.New(f, evidencetest.Options{Index: format}).NewIndex().Sign(f).Bundle(f).Encode()
		testkit.Check(f, err)
		f.Add(data)
	}
	trust := evidence.Trust{Policy: evidencetest.New(f, evidencetest.Options{Index: policy.IndexApt}).Envelope}
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := evidence.ParseIndex(data)
		if err != nil {
			return
		}
		again, err := b.Encode()
		if err != nil || !bytes.Equal(again, data) {
			t.Errorf("%q reads back as %q, %v", data, again, err)
		}
		// What parses may be verified, whatever it holds.
		if _, err := evidence.VerifyIndex(b, trust); err != nil && !errors.Is(err, evidence.ErrNotVerified) {
			t.Error(err)
		}
	})
}

// Not parallel: it hides a format, as if only the policy had been taught it.
func TestEvidenceOfAnIndexOfAnUnknownFormatIsRefused(t *testing.T) {
	x := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt}).NewIndex().Sign(t)
	format, err := indexformat.Lookup(policy.IndexApt)
	testkit.Check(t, err)
	format.Name = "other"
	defer func() { format.Name = policy.IndexApt }()
	_, err = evidence.VerifyIndex(x.Bundle(t), evidence.Trust{Policy: x.World.Envelope})
	if !errors.Is(err, evidence.ErrNotVerified) || !errors.Is(err, indexformat.ErrUnknown) {
		t.Errorf("got %v, want ErrNotVerified and ErrUnknown", err)
	}
}

// The signature in InRelease does not cover blanks at the ends of lines. The decision does.
func TestBothVerifiersTakeExactlyTheDecidedBlanksOfAnInRelease(t *testing.T) {
	t.Parallel()
	x := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt}).NewIndex()
	x.Content = append([]byte("Description: \nLabel: x\t\r\n"), x.Content...)
	x.Request.File = attest.IndexFile{SHA256: attest.SHA256(x.Content), SHA512: sha512.Sum512(x.Content), Size: int64(len(x.Content))}
	x.Decision.File = x.Request.File
	x.Sign(t)
	inRelease, err := openpgp.EncodeCleartext(x.Content, x.Signatures[0].Signature)
	testkit.Check(t, err)
	trust := evidence.Trust{Policy: x.World.Envelope}
	report, err := evidence.VerifyIndex(x.Bundle(t), trust)
	testkit.Check(t, err)
	p := startPython(t)
	for name, c := range map[string]struct {
		file []byte
		good bool
	}{
		"Release":       {x.Content, true},
		"InRelease":     {inRelease, true},
		"blank removed": {bytes.Replace(inRelease, []byte("Description: \n"), []byte("Description:\n"), 1), false},
	} {
		if _, err := report.CheckFile(name, bytes.NewReader(c.file)); (err == nil) != c.good {
			t.Errorf("%s: got %v", name, err)
		}
		if err := p.ask(t, question{What: "evidence", Data: encodeIndex(t, x.Bundle(t)), Trust: encodeTrust(t, trust), Name: "index", File: c.file}); (err == nil) != c.good {
			t.Errorf("%s: independently %v", name, err)
		}
	}
}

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
