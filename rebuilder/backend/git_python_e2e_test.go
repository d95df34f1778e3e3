//go:build e2e

package backend_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// wheel is a file on a server of its own.
type wheel struct {
	name, version, url string
	sha256             attest.Digest
}

// serveWheel makes NAME-VERSION-TAG.whl, with further lines of metadata.
func serveWheel(t *testing.T, stem, metadata string, files map[string]string) wheel {
	t.Helper()
	parts := strings.SplitN(stem, "-", 3)
	info := parts[0] + "-" + parts[1] + ".dist-info/"
	tree := fstest.MapFS{
		info + "METADATA": {Data: fmt.Appendf(nil, "Metadata-Version: 2.1\nName: %s\nVersion: %s\n%s", parts[0], parts[1], metadata)},
		info + "WHEEL":    {Data: []byte("Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: " + parts[2] + "\n")},
		info + "RECORD":   {},
	}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text), Mode: 0o755}
	}
	var data bytes.Buffer
	w := zip.NewWriter(&data)
	testkit.Check(t, w.AddFS(tree))
	testkit.Check(t, w.Close())
	server := httptest.NewServer(http.FileServerFS(fstest.MapFS{stem + ".whl": {Data: data.Bytes()}}))
	t.Cleanup(server.Close)
	return wheel{parts[0], parts[1], server.URL + "/" + stem + ".whl", attest.SHA256(data.Bytes())}
}

func (w wheel) input() string {
	return fmt.Sprintf("inputs: [{url: '%s', sha256: %v}]\n", w.url, w.sha256)
}

const lockHead = "lock-version = '1.0'\ncreated-by = 'test'\n"

// locked returns an entry of pylock.toml with further lines.
func (w wheel) locked(lines ...string) string {
	return fmt.Sprintf("[[packages]]\nname = %q\nversion = %q\n%s\nwheels = [{url = %q, hashes = {sha256 = '%v'}}]\n",
		w.name, w.version, strings.Join(lines, "\n"), w.url, w.sha256)
}

// smallBackend writes the installed packages into the wheel's file seen.
const smallBackend = `
import importlib.metadata, pathlib, subprocess, tarfile, zipfile
METADATA = "Metadata-Version: 2.1\nName: hello\nVersion: 1.2\n"

def build_sdist(directory, settings):
    pathlib.Path("PKG-INFO").write_text(METADATA)
    with tarfile.open(directory + "/hello-1.2.tar.gz", "w:gz") as sdist:
        for path in pathlib.Path().glob("[!.]*"):
            sdist.add(path, f"hello-1.2/{path}")
    return "hello-1.2.tar.gz"

def build_wheel(directory, settings):
    with zipfile.ZipFile(directory + "/hello-1.2-py3-none-any.whl", "w") as wheel:
        wheel.writestr("seen", seen())
        wheel.writestr("hello-1.2.dist-info/METADATA", METADATA)
        wheel.writestr("hello-1.2.dist-info/WHEEL", "Tag: py3-none-any\n")
    return "hello-1.2-py3-none-any.whl"

def installed():
    return " ".join(sorted({d.name + "-" + d.version for d in importlib.metadata.distributions()}))

seen = installed
`

// builtWith is a pyproject.toml that ends in the table [project].
func builtWith(backend, requires string) string {
	return "[build-system]\nrequires = [" + requires + "]\nbuild-backend = '" + backend + "'\nbackend-path = ['.']\n[project]\nname = 'hello'\nversion = '1.2'\n"
}

// inWheel returns a file of the wheel that a fixture has built.
func inWheel(t *testing.T, s *fixture, name string) string {
	t.Helper()
	z, err := zip.OpenReader(filepath.Join(s.keep, "hello-1.2-py3-none-any.whl"))
	testkit.Check(t, err)
	defer z.Close()
	data, err := fs.ReadFile(z, name)
	testkit.Check(t, err)
	return string(data)
}

func TestE2EAPythonBuildSeesOnlyTheLockedWheelsThatItRequires(t *testing.T) {
	t.Parallel()
	small := serveWheel(t, "small-1-py3-none-any", "Provides-Extra: more\nRequires-Dist: dep; extra == 'more'\nRequires-Dist: absent; os_name == 'nt'\n",
		map[string]string{"small.py": smallBackend + `
get_requires_for_build_wheel = lambda settings: ["late"]
seen = lambda: installed() + subprocess.check_output("late", text=True)`})
	g := hello(t, map[string]string{
		"pyproject.toml": builtWith("small", `"Small[more]>=1"`),
		project.FileName: "locks: [pylock.toml]\n" + small.input(),
		"pylock.toml": lockHead +
			serveWheel(t, "dep-1-py3-none-any", "", nil).locked(`marker = "os_name == 'posix'"`) +
			serveWheel(t, "dep-2-py3-none-any", "", nil).locked(`marker = "os_name == 'nt'"`) +
			serveWheel(t, "late-1-py3-none-any", "", map[string]string{"late-1.data/scripts/late": "#!/bin/sh\nprintf ' ran'"}).locked() +
			serveWheel(t, "late-2-py3-none-any", "Requires-Python: >=4\n", nil).locked() +
			serveWheel(t, "plugin-1-py3-none-any", "", nil).locked(),
	})
	s := newFixture(t)
	s.built(g.backend(), g.job())
	if got, want := inWheel(t, s, "seen"), "dep-1 late-1 small-1 ran"; got != want {
		t.Errorf("the back-end saw %q, want %q", got, want)
	}
}
