package export_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func write(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "input")
	testkit.Check(t, os.WriteFile(path, data, 0o600))
	return path
}

func contentOf(files []export.File, name string) []byte {
	if i := slices.IndexFunc(files, func(f export.File) bool { return f.Name == name }); i >= 0 {
		return files[i].Data
	}
	return nil
}

func TestTheCertificateOfAnIndexIsExportedApartFromThoseOfFiles(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt})
	ofIndex, ofFiles := evidencetest.Certify(t, evidencetest.IndexName), write(t, w.Certificate.Armor())
	bundle, err := w.NewIndex().Sign(t).Bundle(t).Encode()
	testkit.Check(t, err)
	for from, o := range map[string]export.Options{
		"bundle":      {Bundle: write(t, bundle), Certificates: []string{ofFiles}},
		"certificate": {Certificates: []string{write(t, ofIndex.Armor()), ofFiles}},
	} {
		o.Dir, o.Warn = t.TempDir(), t.Errorf
		r, err := export.Trust(t.Context(), evidence.Trust{Policy: w.Envelope}, o)
		if err != nil {
			t.Fatalf("from a %s: %v", from, err)
		}
		for name, want := range map[string][]byte{"stable.pgp": w.Certificate.Binary(), "stable.main.pgp": ofIndex.Binary()} {
			if !bytes.Equal(contentOf(r.Files, name), want) {
				t.Errorf("from a %s: %s is not exactly its certificate", from, name)
			}
		}
	}
}

func TestUnverifiedEvidenceSuppliesNoKeyOfTheLogAndNoPaths(t *testing.T) {
	t.Parallel()
	b := evidencetest.New(t, evidencetest.Options{}).Release(t, 1).Bundle(t)
	files, err := export.Evidence(b, nil)
	if err != nil || contentOf(files, b.Artifacts[0].Name+".sig") == nil || contentOf(files, "trusted_root.json") != nil {
		t.Errorf("error %v, or a signature is missing, or the log's key is there", err)
	}
	b.Signatures[0].Artifact = "../other"
	if _, err := export.Evidence(b, nil); failure.StatusOf(err) != failure.Unverified {
		t.Errorf("got %v, want it refused", err)
	}
}

func TestWriteStaysInItsDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := export.Write(filepath.Join(dir, "out"), []export.File{{Name: "../other"}}, true); err == nil {
		t.Error("a file was written outside")
	}
}

func TestAFileGetsOnlyTheSignatureOfTheFirstCertificate(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: strings.Repeat("0", 40), Use: policy.UseArtifacts})
	}})
	b := evidencetest.New(t, evidencetest.Options{}).Release(t, 1).Bundle(t)
	b.Policies = []*attest.Envelope{w.Envelope}
	first := b.Signatures[0]
	second := evidence.Signature{Artifact: first.Artifact, Certificate: strings.Repeat("0", 40), Signature: []byte("second")}
	b.Signatures = []evidence.Signature{second, first}
	files, err := export.Evidence(b, nil)
	if err != nil || !bytes.Equal(contentOf(files, first.Artifact+".sig"), first.Signature) {
		t.Errorf("error %v, or the .sig is not exactly the first certificate's signature", err)
	}
	if !bytes.Equal(contentOf(files, first.Artifact+".asc"), openpgp.Armor(first.Signature)) {
		t.Error("the .asc is not exactly the first certificate's signature")
	}
}
