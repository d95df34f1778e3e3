package export_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/export"
	"github.com/reprosign/reprosign/internal/failure"
)

func write(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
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
	if err != nil {
		t.Fatal(err)
	}
	for from, o := range map[string]export.Options{
		"bundle":      {Bundle: write(t, bundle), Certificates: []string{ofFiles}},
		"certificate": {Certificates: []string{write(t, ofIndex.Armor()), ofFiles}},
	} {
		files, missing, err := export.Trust(evidence.Trust{Policy: w.Envelope}, o)
		if err != nil || len(missing) > 0 {
			t.Fatalf("from a %s: %v, missing %v", from, err, missing)
		}
		for name, want := range map[string][]byte{"stable.pgp": w.Certificate.Binary(), "stable.main.pgp": ofIndex.Binary()} {
			if !bytes.Equal(contentOf(files, name), want) {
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
