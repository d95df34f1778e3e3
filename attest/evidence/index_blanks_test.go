package evidence_test

import (
	"bytes"
	"crypto/sha512"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
