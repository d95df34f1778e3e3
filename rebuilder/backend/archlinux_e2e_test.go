//go:build e2e

package backend_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

const sesamePKGBUILD = `pkgbase=sesame
pkgname=(sesame sesame-doc)
pkgver=2.3
pkgrel=1
epoch=1
pkgdesc='opens'
arch=(any)
license=(custom)
url=https://example.org/
source=(https://example.org/sesame-2.3.tar.gz open.sh manual::git+https://example.org/sesame.git#tag=v2 _sesame makepkg.conf)
sha256sums=(%v
            %v
            SKIP SKIP SKIP)
install=sesame.install

build() {
  sed "s/@dir@/${PWD//\//_}/" sesame-2.3/sesame.in > sesame.txt
  date +%%Y >> sesame.txt
  ./open.sh >> sesame.txt
  cat _sesame makepkg.conf >> sesame.txt
  getent passwd "$(id -un)" | cut -d: -f1,6,7 >> sesame.txt
  echo "$startdir $SRCDEST $PKGDEST $SRCPKGDEST $LOGDEST $RUSTFLAGS" "$SRCDEST"/*.gz >> sesame.txt
  env | grep -E '^(USER|LOGNAME|HOME|SHELL|PATH|TZ|LANG|LC_.*|BUILDTOOL.*)=' | sort >> sesame.txt
}

check() {
  echo tested >> sesame.txt
}

package_sesame() {
  install -Dm755 open.sh "$pkgdir/usr/bin/sesame"
  install -Dm644 sesame.txt "$pkgdir/usr/share/sesame/sesame.txt"
}

package_sesame-doc() {
  install=
  install -Dm644 manual/text "$pkgdir/usr/share/doc/sesame/sésame"
}
`

// publishing does what makechrootpkg does.
const publishing = `set -e
cd /startdir
cp -R /packaging/* .
if [ -e manual.git.bundle ]; then git clone --mirror manual.git.bundle manual; fi
cat /etc/makepkg.conf - >/tmp/makepkg.conf <<END
OPTIONS=(!strip docs !zipman)
RUSTFLAGS=-g
BUILDDIR=/build PKGDEST=/pkgdest SRCPKGDEST=/srcpkgdest SRCDEST=/srcdest LOGDEST=/logdest PKGEXT=.pkg.tar.zst
PACKAGER="Jérôme O'Person <person@example.org>"
END
env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/bin HOME=/build USER=builduser LOGNAME=builduser SHELL=/bin/bash LANG=C.UTF-8 \
	SOURCE_DATE_EPOCH=1700000000 BUILDTOOL=devtools BUILDTOOLVER=1:1.0-1-any makepkg --config /tmp/makepkg.conf --log --holdver --skipinteg
makepkg --config /tmp/makepkg.conf --skippgpcheck --printsrcinfo >/pkgdest/.SRCINFO
`

// distribution is an archive of packages, with one agent's root directory made of them.
type distribution struct {
	*pacmantest.Repository

	box    *sandbox.Sandbox
	store  *roots.Store
	pacman archive.Config
}

func newDistribution(t *testing.T) (*distribution, *roots.Root) {
	t.Helper()
	sandboxtest.RequireEnvironments(t)
	d := &distribution{Repository: pacmantest.New(t, sandboxtest.Dir(t))}
	installed := d.System()
	server := httptest.NewServer(http.FileServer(http.Dir(d.Dir)))
	t.Cleanup(server.Close)
	d.Archive.URLs, d.Archive.Snapshots = []string{server.URL}, d.ServeArchive(http.NotFound)
	d.pacman = archive.Config{Archives: []policy.Archive{d.Archive}, Keyring: d.KeyringFile(), Cache: sandboxtest.Dir(t)}
	archives, err := pacman.Open(t.Context(), d.pacman)
	testkit.Check(t, err)
	list, err := archives.Environment(t.Context(), "x86_64", installed, time.Now())
	testkit.Check(t, err)
	data, err := list.Encode()
	testkit.Check(t, err)
	d.box = newFixture(t).box
	if d.store, err = roots.Open(t.Context(), roots.Config{Dir: sandboxtest.Dir(t), Sandbox: d.box}); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	root, err := d.store.Root(t.Context(), roots.Wanted{List: data, Archives: d.pacman.Archives}, &log)
	if err != nil {
		t.Fatalf("%v\n%s", err, log.String())
	}
	t.Cleanup(root.Release)
	return d, root
}

// publish builds the PKGBUILD in dir as a distribution does, without any code of this project,
// and signs the packages. It lists devtools, but not them: they are an old version.
func (d *distribution) publish(t *testing.T, root *roots.Root, dir string) {
	t.Helper()
	slot, err := d.box.Acquire(t.Context())
	testkit.Check(t, err)
	defer slot.Close()
	var mounts []sandbox.Mount
	for _, inside := range []string{"/build", "/startdir", "/pkgdest", "/srcpkgdest", "/logdest"} {
		host, err := slot.Dir(filepath.Base(inside), sandbox.BuildWrites)
		testkit.Check(t, err)
		mounts = append(mounts, sandbox.Mount{Host: host, Inside: inside, Writable: true})
	}
	mounts = append(mounts, sandbox.Mount{Host: dir, Inside: "/packaging"}, sandbox.Mount{Host: mounts[1].Host, Inside: "/srcdest", Writable: true})
	var log bytes.Buffer
	result, err := slot.Run(t.Context(), sandbox.Spec{
		Command: []string{"/bin/sh", "-c", publishing},
		Root:    root.Dir, Mounts: mounts, Log: &log,
		Account: sandbox.Account{Name: "builduser", Home: "/build", Shell: "/bin/bash"},
	})
	if err != nil || !result.OK() {
		t.Fatalf("%v, %+v\n%s", err, result, log.String())
	}
	built, err := filepath.Glob(mounts[2].Host + "/*.pkg.tar.zst")
	if err != nil || len(built) != 2 {
		t.Fatalf("%v, %v\n%s", built, err, log.String())
	}
	for _, from := range built {
		to := filepath.Join(d.Dir, filepath.Base(from))
		copyFile(t, from, to)
		d.Sign(to)
		d.Retire(to, time.Unix(1_700_000_000, 0))
	}
	system, err := os.ReadFile("/etc/makepkg.conf")
	testkit.Check(t, err)
	d.List(d.Devtools("1:1.0-1", string(system), "RUSTFLAGS=-g"))
	copyFile(t, mounts[2].Host+"/.SRCINFO", filepath.Join(dir, ".SRCINFO"))
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	data, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, data, 0o644)
	}
	testkit.Check(t, err)
}

// sesame writes a PKGBUILD with all that belongs to it, and returns its directory.
func sesame(t *testing.T) string {
	t.Helper()
	dir := sandboxtest.Dir(t)
	var source bytes.Buffer
	z := gzip.NewWriter(&source)
	archive := tar.NewWriter(z)
	const text = "built in @dir@\n"
	err := archive.WriteHeader(&tar.Header{Name: "sesame-2.3/sesame.in", Mode: 0o644, Size: int64(len(text))})
	if err == nil {
		_, err = io.WriteString(archive, text)
	}
	testkit.Check(t, errors.Join(err, archive.Close(), z.Close()))
	const open = "#!/bin/sh\necho open\n"
	for name, content := range map[string]string{
		"PKGBUILD":          fmt.Sprintf(sesamePKGBUILD, attest.SHA256(source.Bytes()), attest.SHA256([]byte(open))),
		"sesame-2.3.tar.gz": source.String(), "open.sh": open, "sesame.install": "post_install() {\n  true\n}\n",
		"_sesame": "#compdef sesame\n", "makepkg.conf": "exit 1\n",
	} {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	testkit.Check(t, os.Chmod(filepath.Join(dir, "open.sh"), 0o755))
	bundle := exec.CommandContext(t.Context(), "/bin/sh", "-c", `set -e
git init -q && git config user.name A && git config user.email a@example.org
echo manual >text && git add text && git commit -q -m Begin && git tag v2 && git bundle create -q "$1" --all`, "sh", filepath.Join(dir, "manual.git.bundle"))
	bundle.Dir = t.TempDir()
	if out, err := bundle.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// rebuild runs the back-end on a plan whose file URLs are below dir. It returns the report and the build log.
func (d *distribution) rebuild(t *testing.T, plan *archive.Plan, dir string) (backend.Report, string) {
	t.Helper()
	b := backend.Archlinux(backend.GitConfig{Fetcher: backend.Fetcher{FileRoots: []string{dir}, Open: func(_ context.Context, s attest.Source) (io.ReadCloser, error) {
		for _, f := range plan.Files {
			if f.SHA256 == s.SHA256 {
				return os.Open(f.Path)
			}
		}
		return nil, fs.ErrNotExist
	}}})
	job := backend.Job{Source: plan.Source, Version: plan.Version, Architecture: plan.Architecture, Recipe: plan.Recipe, Archives: d.pacman.Archives}

	slot, err := d.box.Acquire(t.Context())
	testkit.Check(t, err)
	defer slot.Close()
	var log bytes.Buffer
	keep := t.TempDir()
	report := backend.Run(t.Context(), b, job, slot, backend.Options{Log: &log, Keep: keep, Roots: d.store})
	return report, log.String()
}

func TestE2EAPublishedPackageOfArchLinuxIsRebuiltFromItsBuildInfo(t *testing.T) {
	d, root := newDistribution(t)
	dir := sesame(t)
	d.publish(t, root, dir)
	d.pacman.Packaging = dir
	archives, err := pacman.Open(t.Context(), d.pacman)
	testkit.Check(t, err)
	plans, err := archives.Plan(t.Context(), archive.Target{Name: "sesame-doc", Version: "1:2.3-1"})
	testkit.Check(t, err)
	plan, err := archives.Next(t.Context(), plans[0].Try) // its tests change a file
	testkit.Check(t, err)
	for i, s := range plan.Recipe.Sources {
		if len(s.URLs) > 0 { // the one that the PKGBUILD names by URL, which nobody serves
			plan.Recipe.Sources[i].URLs = []string{"file://" + filepath.Join(dir, s.Name)}
		}
	}
	report, log := d.rebuild(t, plan, dir)
	if report.Outcome != attest.Built {
		t.Fatalf("%s: %v\n%s", report.Outcome, report.Err, log)
	}
	if got := report.Environment[attest.EnvironmentList]; got != root.Digest.String() {
		t.Errorf("the statement would name the environment %q, want %v", got, root.Digest)
	}
	var got, want []string
	for _, a := range report.Artifacts {
		got = append(got, a.Name+" "+a.SHA256.String())
	}
	for _, f := range plan.Published {
		want = append(want, f.Name+" "+f.SHA256.String())
	}
	if diff := cmp.Diff(want, got); diff != "" || !strings.HasPrefix(strings.Join(got, " "), "sesame-1:2.3-1-any.pkg.tar.zst ") {
		t.Errorf("published and rebuilt packages (-published +rebuilt):\n%s\n%s", diff, log)
	}
}
