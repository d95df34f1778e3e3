package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// debOf returns a Debian package that has the given control file and no content.
func debOf(t testing.TB, control string) []byte {
	t.Helper()
	var member bytes.Buffer
	z := gzip.NewWriter(&member)
	w := tar.NewWriter(z)
	err := w.WriteHeader(&tar.Header{Name: "./control", Mode: 0o644, Size: int64(len(control))})
	if err == nil {
		_, err = w.Write([]byte(control))
	}
	for _, closing := range []func() error{w.Close, z.Close} {
		if err == nil {
			err = closing()
		}
	}
	testkit.Check(t, err)
	deb := []byte("!<arch>\n")
	for _, m := range []struct {
		name string
		data []byte
	}{{"debian-binary", []byte("2.0\n")}, {"control.tar.gz", member.Bytes()}, {"data.tar", nil}} {
		deb = fmt.Appendf(deb, "%-16s%-12d%-6d%-6d%-8s%-10d`\n", m.name, 0, 0, 0, "100644", len(m.data))
		deb = append(deb, m.data...)
		if len(m.data)%2 == 1 {
			deb = append(deb, '\n')
		}
	}
	return deb
}

// writePackages writes the three packages of a release of hello into dir, and returns the
// release. The control file of the first names hello as its source, that of the second
// names another source, and that of the third lacks source and architecture.
func writePackages(t testing.TB, dir string) *evidencetest.Release {
	t.Helper()
	r := evidencetest.New(t, evidencetest.Options{Artifacts: 3, Artifact: func(i int) []byte {
		return debOf(t, fmt.Sprintf("Package: hello-%04d\nVersion: %s\n", i, evidencetest.Version)+[]string{
			"Source: hello\nArchitecture: amd64\n", "Source: sesame\nArchitecture: amd64\n", "",
		}[i])
	}}).Release(t, 1)
	testkit.Check(t, os.Mkdir(dir, 0o755))
	for i, a := range r.Artifacts {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, a.Name), r.Files[i], 0o600))
	}
	return r
}
