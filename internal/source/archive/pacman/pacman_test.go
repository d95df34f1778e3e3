package pacman_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch/fetchtest"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// archiveFixture is a pacman archive that publishes the package sesame 1:2.0-1. The
// package's PKGBUILD is in dir.
type archiveFixture struct {
	*pacmantest.Repository

	archive.Config

	dir string
}

func newArchiveFixture(t *testing.T) *archiveFixture {
	t.Helper()
	r, c := pacmantest.Sesame(t)
	return &archiveFixture{Repository: r, Config: c, dir: c.Packaging}
}

func (s *archiveFixture) write(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

func (s *archiveFixture) writeSrcInfo(t *testing.T, lines ...string) {
	t.Helper()
	s.write(t, ".SRCINFO", pacmantest.SrcInfo(lines...))
}

func (s *archiveFixture) open(t *testing.T) *pacman.Catalog {
	t.Helper()
	archives, err := pacman.Open(t.Context(), s.Config)
	if err != nil {
		t.Fatal(err)
	}
	return archives
}

// plan opens the archive and returns the first plan for target.
func (s *archiveFixture) plan(t *testing.T, target archive.Target) (archive.Plan, error) {
	t.Helper()
	archives, err := pacman.Open(t.Context(), s.Config)
	if err != nil {
		return archive.Plan{}, err
	}
	plans, err := archives.Plan(t.Context(), target)
	if err != nil {
		return archive.Plan{}, err
	}
	return plans[0], nil
}

var sesame = archive.Target{Format: policy.IndexPacman, Name: "sesame"}

func TestAPlanHasWhatAPublishedPackageWasBuiltWith(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	for _, target := range []archive.Target{sesame, {Name: "sesame", Version: "1:2.0-1", Architecture: "x86_64"}, {Name: "sesame", Version: "1:2.0-1"}} {
		plan, err := s.plan(t, target)
		if err != nil {
			t.Fatal(err)
		}
		if plan.Source != "sesame" || plan.Version != "1:2.0-1" || plan.Architecture != "x86_64" || len(plan.Published) != 1 {
			t.Errorf("%v: got %+v", target, plan)
		}
		want := map[string]string{
			"source_date_epoch": "1700000000", "packager": "A Person <person@example.org>", "builddir": "/build", "startdir": "/startdir",
			"buildenv": "check !sign", "options": "strip", "buildtool": "devtools", "buildtoolver": "1:1.3-1-any",
		}
		if diff := cmp.Diff(want, plan.Recipe.Parameters); diff != "" || plan.Recipe.Backend != "archlinux" {
			t.Errorf("parameters of %s (-want +got):\n%s", plan.Recipe.Backend, diff)
		}
		files := map[string]string{}
		for _, source := range plan.Recipe.Sources {
			data := uploaded(t, plan, source.Name)
			if attest.SHA256([]byte(data)) != source.SHA256 || len(source.URLs) > 0 {
				t.Errorf("source %+v has %q", source, data)
			}
			files[source.Name] = data
		}
		list, err := buildenv.Parse([]byte(files[buildenv.SourceName]))
		if diff := cmp.Diff(plan.List, list); err != nil || diff != "" || len(list.Packages) != 2 {
			t.Errorf("build environment: %v (-want +got):\n%s", err, diff)
		}
		delete(files, buildenv.SourceName)
		if diff := cmp.Diff(map[string]string{"PKGBUILD": pacmantest.PKGBUILD, "fix.patch": "a patch", "makepkg.conf": "CFLAGS=-O2\nRUSTFLAGS=-g\n"}, files); diff != "" {
			t.Errorf("files (-want +got):\n%s", diff)
		}
		err = list.Vouch(s.Archives, func(f buildenv.File) (io.ReadCloser, error) {
			for _, p := range list.Packages {
				if p.File == f {
					return os.Open(filepath.Join(s.Dir, p.Path))
				}
			}
			return nil, os.ErrNotExist
		})
		if err != nil {
			t.Errorf("rebuilders would refuse the list: %v", err)
		}
	}
}

func TestIrregularEntriesOfADatabaseAreLeftOut(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	var database bytes.Buffer
	w := tar.NewWriter(&database)
	for name, base := range map[string]string{"good": "good", "odd": "../../x"} {
		desc := fmt.Sprintf("%%FILENAME%%\n%s.pkg.tar.zst\n\n%%BASE%%\n%s\n\n%%ARCH%%\nany\n\n%%CSIZE%%\n1\n\n%%SHA256SUM%%\n%064d\n\n", name, base, 1)
		errHeader := w.WriteHeader(&tar.Header{Name: name + "-1-1/desc", Size: int64(len(desc))})
		if _, err := io.WriteString(w, desc); errors.Join(errHeader, err, w.Flush()) != nil {
			t.Fatal(errHeader, err)
		}
	}
	if err := os.WriteFile(filepath.Join(s.Dir, s.Archive.Release+".db"), database.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
	archives := s.open(t)
	for name, want := range map[string]bool{"good": true, "odd": false} {
		if source, found := archives.Find(name, ""); found != want {
			t.Errorf("%s: got %v, %t", name, source, found)
		}
	}
}

func TestOldPackagesAreFoundByTheirNames(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	move := func(file, to string) {
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(os.Rename(file, to), os.Rename(file+".sig", to+".sig")); err != nil {
			t.Fatal(err)
		}
	}
	old := t.TempDir()
	s.Archives[0].URLs = append(s.Archives[0].URLs, "file://"+old)
	s.Archives[0].Snapshots = "file://" + filepath.Join(old, "snapshots")
	at := time.Unix(1_700_000_000, 0)
	move(s.Pack("make", "4.3-1", "x86_64"), filepath.Join(old, "make-4.3-1-x86_64.pkg.tar.zst"))
	move(s.Pack("gcc", "1:14.1-1", "x86_64"), filepath.Join(old, "g/gcc/gcc-1:14.1-1-x86_64.pkg.tar.zst"))
	move(s.Pack("bash", "5.1-1", "x86_64"), filepath.Join(old, "snapshots/20231114T221320Z/bash-5.1-1-x86_64.pkg.tar.zst"))
	installed := []packaging.InstalledPackage{
		{Name: "make", Version: "4.3-1", Architecture: "x86_64"},
		{Name: "gcc", Version: "1:14.1-1", Architecture: "x86_64"},
		{Name: "bash", Version: "5.1-1", Architecture: "x86_64"},
		{Name: "filesystem", Version: "2026-1", Architecture: "any"},
	}
	list, err := s.open(t).Environment(t.Context(), "x86_64", installed, at)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, p := range list.Packages {
		got = append(got, p.Name+" "+list.Indexes[p.Index].Snapshot+" "+p.Path)
	}
	want := []string{
		"bash 20231114T221320Z bash-5.1-1-x86_64.pkg.tar.zst", "filesystem  filesystem-2026-1-any.pkg.tar.zst",
		"gcc  g/gcc/gcc-1:14.1-1-x86_64.pkg.tar.zst", "make  make-4.3-1-x86_64.pkg.tar.zst",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	installed[0].Version = "4.2-1"
	if _, err := s.open(t).Environment(t.Context(), "x86_64", installed, at); err == nil || !strings.Contains(err.Error(), "package make-4.2-1-x86_64: no archive") {
		t.Errorf("a package that nobody has: %v", err)
	}
}

func TestAPlanIsRefusedIfItWouldBuildSomethingElse(t *testing.T) {
	t.Parallel()
	patch := "sha256sums = " + attest.SHA256([]byte("a patch")).String()
	for name, c := range map[string]struct {
		change func(*testing.T, *archiveFixture)
		why    string
	}{
		"other PKGBUILD": {func(t *testing.T, s *archiveFixture) { t.Helper(); s.write(t, "PKGBUILD", "pkgname=evil\n") }, "not the one that the package was built from"},
		"other patch":    {func(t *testing.T, s *archiveFixture) { t.Helper(); s.write(t, "fix.patch", "evil") }, "source fix.patch"},
		"old .SRCINFO": {func(t *testing.T, s *archiveFixture) {
			t.Helper()
			s.write(t, ".SRCINFO", "pkgbase = sesame\npkgver = 1\npkgrel = 1\n")
		}, "describes sesame 1-1; regenerate it"},
		"missing .SRCINFO": {func(t *testing.T, s *archiveFixture) { t.Helper(); _ = os.Remove(filepath.Join(s.dir, ".SRCINFO")) }, "makepkg --printsrcinfo"},
		"missing patch":    {func(t *testing.T, s *archiveFixture) { t.Helper(); _ = os.Remove(filepath.Join(s.dir, "fix.patch")) }, "source fix.patch"},
		"file of somebody else": {func(t *testing.T, s *archiveFixture) {
			t.Helper()
			_ = os.Remove(filepath.Join(s.dir, "fix.patch"))
			if err := os.Symlink(filepath.Join(s.Dir, "core.db"), filepath.Join(s.dir, "fix.patch")); err != nil {
				t.Fatal(err)
			}
		}, "escapes"},
		"path to somebody else": {func(t *testing.T, s *archiveFixture) { t.Helper(); s.writeSrcInfo(t, "source = ../../key", patch) }, "key"},
		"private git repository": {func(t *testing.T, s *archiveFixture) {
			t.Helper()
			s.writeSrcInfo(t, "source = sesame::git+ssh://example.org/x.git#tag=v2")
		}, "git clone --mirror URL"},
		"Subversion": {func(t *testing.T, s *archiveFixture) {
			t.Helper()
			s.writeSrcInfo(t, "source = svn+https://example.org/x")
		}, "git repositories and URLs"},
		"changed package": {func(t *testing.T, s *archiveFixture) {
			t.Helper()
			if err := os.WriteFile(filepath.Join(s.Dir, "sesame-1:2.0-1-x86_64.pkg.tar.zst"), []byte("evil"), 0o644); err != nil {
				t.Fatal(err)
			}
		}, "no permitted key has signed this"},
		"nothing installed": {func(t *testing.T, s *archiveFixture) {
			t.Helper()
			text, _, _ := strings.Cut(pacmantest.BuildInfo(), "installed")
			s.List(s.Pack("sesame", "1:2.0-1", "x86_64", pacmantest.Text(".BUILDINFO", text)))
		}, "lists no installed packages"},
		"no archive": {func(_ *testing.T, s *archiveFixture) { s.Archives = nil }, "no archive for pacman"},
	} {
		s := newArchiveFixture(t)
		c.change(t, s)
		if _, err := s.plan(t, sesame); err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: got %v, want …%s…", name, err, c.why)
		}
	}
	s := newArchiveFixture(t)
	for _, target := range []archive.Target{{Version: "1"}, {Name: "./sesame", Version: "1:2.0-1"}, {Name: "gone"}} {
		if _, err := s.plan(t, target); err == nil {
			t.Errorf("%v has a plan", target)
		}
	}
}

func TestThePackagingIsDownloadedByItsTag(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	info, err := os.ReadFile(filepath.Join(s.dir, ".SRCINFO"))
	if err != nil {
		t.Fatal(err)
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	w := tar.NewWriter(z)
	for name, content := range map[string]string{"PKGBUILD": pacmantest.PKGBUILD, "patches/1": "a patch", ".SRCINFO": string(info), "keys/PKGBUILD": "evil"} {
		err = errors.Join(err, w.WriteHeader(&tar.Header{Name: "sesame-1-2.0-1/" + name, Mode: 0o644, Size: int64(len(content))}))
		_, failed := io.WriteString(w, content)
		err = errors.Join(err, failed)
	}
	link := pacmantest.Link("sesame-1-2.0-1/fix.patch", "patches/1")
	if err := errors.Join(err, w.WriteHeader(&link.Header), w.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	s.write(t, "sesame-1-2.0-1.tar.gz", packed.String())
	s.Packaging = "file://" + s.dir + "/{base}-{tag}.tar.gz"
	for range 2 { // the second run finds the files of the first
		if plan, err := s.plan(t, sesame); err != nil || len(plan.Files) != 4 {
			t.Errorf("got %v, %v", plan.Files, err)
		}
	}
	s.Packaging = ""
	if _, err := s.plan(t, sesame); err == nil || !strings.Contains(err.Error(), "pass --packaging") {
		t.Error(err)
	}
}

func TestADirectoryIsPlannedByThePackagesBuiltThere(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	target := archive.Target{Directory: s.dir}
	if _, err := s.plan(t, target); err == nil || !strings.Contains(err.Error(), "build it there with makepkg first") {
		t.Errorf("nothing built: %v", err)
	}
	const name = "sesame-1:2.0-1-x86_64.pkg.tar.zst"
	s.write(t, name, string(testkit.Must(os.ReadFile(filepath.Join(s.Dir, name)))))
	plan, err := s.plan(t, target)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := plan.Download(t.Context(), t.TempDir()); err != nil || !slices.Equal(got, []string{filepath.Join(s.dir, name)}) {
		t.Errorf("got %q, %v", got, err)
	}
	if r, err := plan.Request(attest.Request{}); err != nil || r.ClaimPublic {
		t.Errorf("packages that were built here are taken for public: %v", err)
	}
}

func TestOnlySourcesThatRebuildersCanDownloadAreDownloaded(t *testing.T) {
	t.Parallel()
	s, private := newArchiveFixture(t), t.TempDir()
	if err := os.WriteFile(filepath.Join(private, "key"), []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.FileServer(http.Dir(private)))
	defer server.Close()
	for url, refused := range map[string]bool{"file://" + private + "/key": true, server.URL + "/key#part": false, server.URL + "/key": false} {
		s.writeSrcInfo(t, "source = key::"+url, "sha256sums = SKIP")
		plan, err := s.plan(t, sesame)
		if (err != nil) != refused {
			t.Errorf("%s: got %v", url, err)
		}
		if slices.ContainsFunc(plan.Files, func(f archive.File) bool { return f.SHA256 == attest.SHA256([]byte("secret")) }) {
			t.Errorf("%s would be sent to the coordinators", url)
		}
	}
}

func TestAWrongDownloadOfASourceIsNotKept(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	server := httptest.NewServer(http.FileServer(http.Dir(s.dir)))
	defer server.Close()
	s.writeSrcInfo(t, "source = code::"+server.URL+"/served", "sha256sums = "+attest.SHA256([]byte("right")).String())
	for _, text := range []string{"wrong", "right"} {
		s.write(t, "served", text)
		if _, err := s.plan(t, sesame); (err == nil) != (text == "right") {
			t.Errorf("the %s file: %v", text, err)
		}
	}
}

func TestFilesOfAPlanAreRemovedAfterAMonth(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	if _, err := s.plan(t, sesame); err != nil {
		t.Fatal(err)
	}
	scratch := filepath.Join(s.Cache, "plans", "sesame@")
	for _, days := range []int{29, 31} {
		if err := os.Chtimes(scratch, time.Time{}, time.Now().AddDate(0, 0, -days)); err != nil {
			t.Fatal(err)
		}
		s.open(t)
		if _, err := os.Stat(scratch); (err == nil) != (days < 30) {
			t.Errorf("after %d days: %v", days, err)
		}
	}
}

func TestADiscardedPlanLeavesNoFilesOfItsOwn(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	plan, err := s.plan(t, sesame)
	if err := errors.Join(err, plan.Discard()); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(filepath.Join(s.Cache, "plans")); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v", left, err)
	}
}

func TestASignatureAndAnOldPackageComeFromTheNextMirrorAfterA503(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	s.Pack("g++", "1-1", "x86_64") // in no database
	synctest.Test(t, func(t *testing.T) {
		s.Archives[0].URLs = []string{"http://down.test", "http://up.test"}
		s.HTTP = fetchtest.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Host == "down.test" {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			http.FileServer(http.Dir(s.Dir)).ServeHTTP(w, r)
		}))
		find := func(name, version string) error {
			_, err := s.open(t).Environment(t.Context(), "x86_64", []packaging.InstalledPackage{{Name: name, Version: version, Architecture: "x86_64"}}, time.Time{})
			return err
		}
		if err := errors.Join(find("gcc", "15.1-1"), find("g++", "1-1")); err != nil {
			t.Error(err)
		}
		if err := find("gcc", "1-1"); err == nil || !strings.Contains(err.Error(), "503") {
			t.Errorf("a package that the unavailable mirror may have: %v", err)
		}
	})
}

func TestAFaultOfAMirrorDoesNotMoveAPackageToASnapshot(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	synctest.Test(t, func(t *testing.T) {
		var reasons []string
		s.Waiting = func(reason string) { reasons = append(reasons, reason) }
		s.Archives[0].URLs, s.Archives[0].Snapshots = []string{"http://mirror.test"}, "http://snapshots.test"
		s.HTTP = fetchtest.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Host == "mirror.test" && strings.HasSuffix(r.URL.Path, ".zst.sig") {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			http.ServeFile(w, r, filepath.Join(s.Dir, filepath.Base(r.URL.Path)))
		}))
		installed := []packaging.InstalledPackage{{Name: "gcc", Version: "15.1-1", Architecture: "x86_64"}}
		list, err := s.open(t).Environment(t.Context(), "x86_64", installed, time.Unix(1_700_000_000, 0))
		if err == nil || !strings.Contains(err.Error(), "503") {
			t.Errorf("got %+v, %v", list.Indexes, err)
		}
		if len(reasons) == 0 || !strings.Contains(reasons[0], "mirror.test") {
			t.Errorf("reasons for the pauses: %q", reasons)
		}
	})
}

func TestAllPackagesOfAPKGBUILDAreClaimedInEveryArchive(t *testing.T) {
	t.Parallel()
	s, extra := newArchiveFixture(t), pacmantest.New(t, t.TempDir())
	extra.Archive.Name, extra.Base = "extra", "sesame"
	built := pacmantest.Text(".BUILDINFO", pacmantest.BuildInfo("gcc-15.1-1-x86_64", "filesystem-2026-1-any"))
	extra.List(extra.Pack("sesame-doc", "1:2.0-1", "any", built), extra.Pack("sesame-dropped", "1:1.0-1", "any"))
	for _, archives := range [][]policy.Archive{{s.Archive, extra.Archive}, {extra.Archive, s.Archive}} {
		s.Archives = archives
		if plan, err := s.plan(t, sesame); err != nil || len(plan.Published) != 2 {
			t.Errorf("%s first: got %v, %v", archives[0].Name, plan.Published, err)
		}
	}
}
