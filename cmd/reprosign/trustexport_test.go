package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
)

func TestTheCertificateOfAnIndexIsExportedApartFromThoseOfFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name string, data []byte, err error) string {
		t.Helper()
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	w := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt})
	ofIndex := evidencetest.Certify(t, evidencetest.IndexName)
	data, err := w.Envelope.Encode()
	trust := write("trust.json", data, err)
	data, err = w.NewIndex().Sign(t).Bundle(t).Encode()
	for flag, file := range map[string]string{"bundle": write("index.json", data, err), "certificate": write("index.asc", ofIndex.Armor(), nil)} {
		var said strings.Builder
		out := filepath.Join(dir, flag)
		args := []string{"trust", "export", "--trust", trust, "--dir", out, "--" + flag, file, "--certificate", write("files.asc", w.Certificate.Armor(), nil)}
		if status := run(t.Context(), args, nil, &said, &said, nil); status != failure.OK || strings.Contains(said.String(), "warning") {
			t.Fatalf("--%s: exit status %d: %s", flag, status, &said)
		}
		for name, want := range map[string][]byte{"stable.pgp": w.Certificate.Binary(), "stable.main.pgp": ofIndex.Binary()} {
			if got, err := os.ReadFile(filepath.Join(out, name)); err != nil || !bytes.Equal(got, want) {
				t.Errorf("--%s: %s is not exactly its certificate: %v", flag, name, err)
			}
		}
	}
}
