//go:build long

package project_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/packaging"
)

// python runs a script of the rules with Debian's Python, if there is one: that finds Debian's packages.
func python(t *testing.T, script string, args ...string) (string, error) {
	t.Helper()
	program := "/usr/bin/python3"
	if _, err := os.Stat(program); err != nil {
		program = "python3"
	}
	cmd := exec.CommandContext(t.Context(), program, append([]string{"rules/" + script}, args...)...)
	cmd.Env = append(cmd.Environ(), "SOURCE_DATE_EPOCH=1700000000")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// sdist writes an sdist with these files, each with the metadata as its content.
func sdist(t *testing.T, names []string, like tar.Header) string {
	t.Helper()
	const metadata = "Name: Hello.World\nVersion: 1.2\n"
	var file bytes.Buffer
	z := gzip.NewWriter(&file)
	z.ModTime = like.ModTime
	w := tar.NewWriter(z)
	for _, name := range names {
		like.Name, like.Size = "Hello.World-1.2/"+name, int64(len(metadata))
		if err := w.WriteHeader(&like); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte(metadata)); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "Hello.World-1.2.tar.gz")
	if err := errors.Join(w.Close(), z.Close(), os.WriteFile(path, file.Bytes(), 0o644)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLongANormalizedSdistDependsOnItsContentAlone(t *testing.T) {
	t.Parallel()
	names := []string{"PKG-INFO"}
	for i := range 100 { // they sort before it
		names = append(names, fmt.Sprint("A", i))
	}
	var normalized [][]byte
	for _, like := range []tar.Header{
		{Mode: 0o644, ModTime: time.Unix(1e9, 0)},
		{Mode: 0o660, ModTime: time.Unix(2e9, 5), Uid: 7, Uname: "build", Format: tar.FormatPAX},
	} {
		slices.Reverse(names)
		dir := t.TempDir()
		if out, err := python(t, "normalize_sdist.py", sdist(t, names, like), dir); err != nil || out != "hello_world-1.2\n" {
			t.Fatalf("%v: %s", err, out)
		}
		data, err := os.ReadFile(filepath.Join(dir, "hello_world-1.2.tar.gz"))
		if err != nil {
			t.Fatal(err)
		}
		normalized = append(normalized, data)
	}
	if !bytes.Equal(normalized[0], normalized[1]) {
		t.Error("the two sdists differ")
	}
	if kind := packaging.KindOf(bytes.NewReader(normalized[0]), int64(len(normalized[0]))); kind != packaging.Sdist {
		t.Errorf("it is taken for a %s", kind)
	}
}

func TestLongOnlyARequirementThatIsMissingOrTooOldStopsTheBuild(t *testing.T) {
	t.Parallel()
	met := []string{"packaging>=1", "packaging<1", "Packaging==1.*", "absent; os_name == 'nt'", "not a requirement"}
	for _, unmet := range []string{"absent", "packaging>=9999"} {
		out, err := python(t, "check_requirements.py", append(met, unmet)...)
		if err == nil || !strings.HasSuffix(out, "Missing dependencies:\n\t"+unmet+"\n") {
			t.Errorf("%s: %v: %s", unmet, err, out)
		}
	}
}
