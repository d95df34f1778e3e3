package roots_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// testArchive is a small package archive for apt, served on loopback.
type testArchive struct {
	dir     string
	rules   policy.Archive
	list    buildenv.List // of all its packages
	data    []byte        // the list, encoded
	indexes map[attest.Digest][]byte
	date    time.Time    // of its index
	served  atomic.Int64 // number of requests served
}

func TestMain(m *testing.M) {
	// The umask of reprosign-rebuilder@.service. Builds run as other users, and must still
	// be able to read their inputs.
	syscall.Umask(0o077)
	code := sandboxtest.Run(m)
	if basic, err := baseSystem(); err == nil {
		_ = os.RemoveAll(basic)
	}
	os.Exit(code)
}

// baseSystem builds the package "base" from this machine's copies of the files that dpkg
// needs, and returns its directory. It builds it only once.
var baseSystem = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "reprosign-system-")
	if err != nil {
		return "", err
	}
	files := []string{"/usr/sbin/start-stop-daemon", "/usr/sbin/ldconfig", "/etc/passwd", "/etc/group"}
	var programs []string
	for _, program := range []string{
		"sh", "bash", "cat", "chmod", "chown", "cp", "diff", "dpkg", "dpkg-deb", "dpkg-query", "dpkg-split", "env", "find", "head", "id", "ln", "ls", "mkdir", "prlimit", "rm", "setpriv", "tar",
	} {
		programs = append(programs, "/usr/bin/"+program)
	}
	libraries, err := exec.Command("ldd", programs...).Output()
	if err != nil {
		return "", err
	}
	for word := range strings.FieldsSeq(string(libraries)) {
		if strings.HasPrefix(word, "/") { // a library, or a program and a colon
			files = append(files, "/usr"+strings.TrimPrefix(strings.TrimSuffix(word, ":"), "/usr"))
		}
	}
	slices.Sort(files)
	for _, file := range slices.Compact(files) {
		content, err := os.ReadFile(file)
		to := filepath.Join(dir, "base", file)
		if err = errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, content, 0o755)); err != nil {
			return "", err
		}
	}
	for _, link := range []string{"bin", "sbin", "lib", "lib64"} {
		if err := os.Symlink("usr/"+link, filepath.Join(dir, "base", link)); err != nil {
			return "", err
		}
	}
	for _, d := range []string{"proc", "dev", "run", "tmp", "var/tmp", "var/lib/dpkg"} {
		if err := os.MkdirAll(filepath.Join(dir, "base", d), 0o755); err != nil {
			return "", err
		}
	}
	return dir, packDeb(dir, "base", "1.0", "Essential: yes\n")
})

func controlOf(name, version, fields string) string {
	return "Package: " + name + "\nVersion: " + version + "\nArchitecture: all\nMaintainer: Test <test@example.org>\nDescription: test\n" + fields
}

// packDeb builds a package from the subdirectory name of dir. fields is appended to its
// control file.
func packDeb(dir, name, version, fields string) error {
	control := filepath.Join(dir, name, "DEBIAN", "control")
	if err := errors.Join(os.MkdirAll(filepath.Dir(control), 0o755), os.WriteFile(control, []byte(controlOf(name, version, fields)), 0o644)); err != nil {
		return err
	}
	const pack = `chmod -R go=u-w "$1" && dpkg-deb --root-owner-group -Znone --build "$1" "$2"` // regardless of the umask
	out, err := exec.Command("/bin/sh", "-c", pack, "sh", filepath.Join(dir, name), filepath.Join(dir, name+"_"+version+"_all.deb")).CombinedOutput()
	if err != nil {
		return errors.Join(err, errors.New(string(out)))
	}
	return nil
}

// content maps the paths in a package to their content. Paths below DEBIAN are maintainer
// scripts, and the key "control" holds additional control fields.
type content map[string]string

// newTestArchive serves a signed archive with the base system, packages, and the existing
// package files in packed.
func newTestArchive(t *testing.T, packages map[string]content, packed ...string) *testArchive {
	t.Helper()
	basic, err := baseSystem()
	testkit.Check(t, err)
	debs, a := t.TempDir(), &testArchive{dir: t.TempDir(), date: time.Now(), indexes: map[attest.Digest][]byte{}}
	r, err := repodir.Open(a.dir, policy.IndexApt, "trixie")
	testkit.Check(t, err)
	defer r.Close()
	add := func(err error, deb string) {
		t.Helper()
		testkit.Check(t, errors.Join(err, r.Add(deb)))
	}
	add(nil, filepath.Join(basic, "base_1.0_all.deb"))
	for _, deb := range packed {
		add(nil, deb)
	}
	for name, files := range packages {
		var fields string
		for path, text := range files {
			if path == "control" {
				fields = text
				continue
			}
			file := filepath.Join(debs, name, path)
			testkit.Check(t, errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o755)))
		}
		add(packDeb(debs, name, "1.0", fields), filepath.Join(debs, name+"_1.0_all.deb"))
	}
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{7}, ed25519.SeedSize))
	certificate, err := openpgp.Certify(openpgp.NewCertificate{UserID: "Archive <archive@example.org>", Created: time.Unix(1_700_000_000, 0)}, key)
	testkit.Check(t, err)
	index, err := r.Write(a.date, 0)
	testkit.Check(t, err)
	text, err := os.ReadFile(index)
	testkit.Check(t, err)
	signature, err := openpgp.SignText(certificate, key, text, openpgp.Options{Created: time.Now().Truncate(time.Second)})
	testkit.Check(t, err)
	message, err := openpgp.EncodeCleartext(text, signature)
	testkit.Check(t, errors.Join(err, r.Publish()))
	a.list = buildenv.List{Architecture: "amd64", Format: policy.IndexApt, Keyring: certificate.Binary(), Indexes: []buildenv.Index{{Archive: "trixie", Release: a.index(message)}}}
	a.read(t, text)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		a.served.Add(1)
		http.FileServer(http.Dir(a.dir)).ServeHTTP(w, q)
	}))
	t.Cleanup(server.Close)
	a.rules = policy.Archive{
		Name: "trixie", Format: policy.IndexApt, Release: "trixie", Components: []string{"main"}, Keys: []string{certificate.PrimaryFingerprint()}, URLs: []string{server.URL},
	}
	a.encode(t)
	return a
}

func (a *testArchive) index(data []byte) buildenv.File {
	f := buildenv.File{SHA256: attest.SHA256(data), Size: int64(len(data))}
	a.indexes[f.SHA256] = data
	return f
}

// read adds all packages of the archive to a.list.
func (a *testArchive) read(t *testing.T, release []byte) {
	t.Helper()
	const name = "main/binary-all/Packages"
	parsed, err := repoindex.ParseRelease(release)
	testkit.Check(t, err)
	packages, err := os.ReadFile(filepath.Join(a.dir, "dists/trixie", name))
	testkit.Check(t, err)
	a.list.Indexes[0].Lists = []buildenv.PackageList{{Name: name, File: a.index(packages)}}
	at := slices.IndexFunc(parsed.Files, func(f repoindex.File) bool { return f.Name == name })
	err = repoindex.ReadList(parsed.Files[at], bytes.NewReader(packages), func(e repoindex.Entry) error {
		a.list.Packages = append(a.list.Packages, buildenv.Package{
			Name: e.Name, Version: e.Version, Architecture: e.Architecture, Path: e.File, File: buildenv.File{SHA256: e.SHA256, Size: e.Size},
		})
		return nil
	})
	testkit.Check(t, err)
	slices.SortFunc(a.list.Packages, func(a, b buildenv.Package) int { return strings.Compare(a.Name, b.Name) })
}

func (a *testArchive) encode(t *testing.T) {
	t.Helper()
	var err error
	if a.data, err = a.list.Encode(); err != nil {
		t.Fatal(err)
	}
}

func (a *testArchive) wanted() roots.Wanted {
	return roots.Wanted{List: a.data, Archives: []policy.Archive{a.rules}}
}

// open opens an index by its digest, for [roots.Config].
func (a *testArchive) open(_ context.Context, f buildenv.File) (io.ReadCloser, error) {
	data, ok := a.indexes[f.SHA256]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

// newSandbox returns a sandbox that can install environments.
func newSandbox(t *testing.T) *sandbox.Sandbox {
	t.Helper()
	sandboxtest.RequireEnvironments(t)
	return sandboxtest.Shared(t)
}

func (a *testArchive) config(t *testing.T, box *sandbox.Sandbox) roots.Config {
	t.Helper()
	return roots.Config{Dir: sandboxtest.Dir(t), Sandbox: box, Open: a.open}
}

func openStore(t *testing.T, c roots.Config) *roots.Store {
	t.Helper()
	s, err := roots.Open(t.Context(), c)
	testkit.Check(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// namesIn lists a directory.
func namesIn(t *testing.T, dir ...string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join(dir...))
	testkit.Check(t, err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}
