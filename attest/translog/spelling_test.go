package translog_test

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/translog"
)

func TestBothSpellingsThatAnEarlierSignerSignedKeepTheirContents(t *testing.T) {
	w := evidencetest.New(t, evidencetest.Options{})
	files := []attest.Artifact{evidencetest.File(t, "hello@1.0@amd64@tool.deb", "a"), evidencetest.File(t, "tool.deb", "b")}
	for _, file := range files {
		o := w.OpenVersion(t, evidencetest.Suite, "hello", "1.0", 1)
		decision, at := o.Decide(t, w, file)
		made, err := attest.SignaturesMade{
			Signer: w.Signer.Name(), Release: o.ID, Decision: decision.Digest(), LogIndex: at, Certificate: w.Certificate.Fingerprint(),
			Kind: attest.DetachedBinary, Signatures: []attest.ArtifactSignature{{Artifact: file.Name, SHA512: file.SHA512, Signature: attest.Digest{1}}},
		}.Seal(w.Signer)
		if err != nil {
			t.Fatal(err)
		}
		w.Log.Append(t, made, w.Signer.VerifierKey)
	}
	again := w.OpenVersion(t, evidencetest.Suite, "hello", "1.0", 1)
	f := followUpTo(t, w, "")
	for _, file := range files {
		if sha256, _ := f.DecidedFile(evidencetest.Suite, file.Name); sha256 != file.SHA256 {
			t.Errorf("%s does not count as decided", file.Name)
		}
		if err := f.CheckSpelling(again.ID, file.Name, file.SHA256); err != nil {
			t.Errorf("%s cannot be signed again: %v", file.Name, err)
		}
	}
	if err := f.CheckSpelling(again.ID, "hello@1.0.0@amd64@tool.deb", attest.Digest{1}); !errors.Is(err, translog.ErrNameContent) {
		t.Errorf("a third content: got %v, want a conflict", err)
	}
}
