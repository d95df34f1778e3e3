package pacman_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// republish replaces words in the .BUILDINFO of sesame.
func (s *archiveFixture) republish(oldAndNew ...string) {
	text := strings.NewReplacer(oldAndNew...).Replace(pacmantest.BuildInfo("gcc-15.1-1-x86_64", "filesystem-2026-1-any"))
	s.List(s.Pack("sesame", "1:2.0-1", "x86_64", pacmantest.Text(".BUILDINFO", text)))
}

// uploaded returns the content of a source, or "" if the plan has none of this name.
func uploaded(t *testing.T, plan archive.Plan, name string) string {
	t.Helper()
	for _, source := range plan.Recipe.Sources {
		if source.Name == name {
			i := slices.IndexFunc(plan.Files, func(f archive.File) bool { return f.SHA256 == source.SHA256 && f.Size == source.Size })
			if i < 0 {
				t.Fatalf("source %s is not uploaded", name)
			}
			return string(testkit.Must(os.ReadFile(plan.Files[i].Path)))
		}
	}
	return ""
}

func TestTheSettingsAreThoseThatMakerepropkgUses(t *testing.T) {
	t.Parallel()
	const dir, usual = "usr/share/devtools/makepkg.conf.d/", "CFLAGS=-O2\nRUSTFLAGS=-g\n"
	with := func(more ...pacmantest.File) func(*archiveFixture) {
		return func(s *archiveFixture) { s.List(s.Devtools("1:1.3-1", "CFLAGS=-O2", "RUSTFLAGS=-g", more...)) }
	}
	byMakepkg := func(version string) func(*archiveFixture) {
		return func(s *archiveFixture) {
			s.Pack("devtools", "20210202-3", "any", pacmantest.Text("usr/share/devtools/makepkg-x86_64.conf", "CFLAGS=-O1"))
			s.republish("devtools", "makepkg", "1:1.3-1-any", version)
		}
	}
	for name, c := range map[string]struct {
		change    func(*archiveFixture)
		want, why string
	}{
		"absolute link":       {change: with(pacmantest.Link(dir+"x86_64.conf.d/z.conf", "/"+dir+"conf.d/rust.conf")), want: usual + "RUSTFLAGS=-g\n"},
		"other file":          {change: with(pacmantest.Text(dir+"x86_64.conf.d/README", "text")), want: usual},
		"link out of it":      {change: with(pacmantest.Link(dir+"x86_64.conf.d/z.conf", strings.Repeat("../", 30)+"etc/passwd")), why: "escapes"},
		"link to this system": {change: with(pacmantest.Link(dir+"x86_64.conf.d/z.conf", "/etc/passwd")), why: "no such file"},
		"loop":                {change: with(pacmantest.Link(dir+"x86_64.conf.d/z.conf", "z.conf")), why: "too many levels"},
		"unpublished version": {change: func(s *archiveFixture) { s.republish("1:1.3-1-any", "1.3.r2.gabc") }, want: usual},
		"before buildtool":    {change: byMakepkg("6.0.1"), want: "CFLAGS=-O1\n"},
		"without devtools":    {change: byMakepkg("6.0.2")},
		"with pacman's own parts": {
			change: func(s *archiveFixture) {
				s.List(s.Pack("pacman", "7.0.0-1", "x86_64"))
				s.republish("gcc-15.1", "pacman-7.0.0")
			},
			want: "CFLAGS=-O2\n" +
				`for part in /etc/makepkg.conf.d/*.conf; do case ${part##*/} in '*.conf'|'rust.conf') ;; *) source "$part" ;; esac; done` + "\nRUSTFLAGS=-g\n",
		},
	} {
		s := newArchiveFixture(t)
		c.change(s)
		plan, err := s.plan(t, sesame)
		if got := uploaded(t, plan, "makepkg.conf"); got != c.want || (err == nil) != (c.why == "") || err != nil && !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestSourcesAreReadAsMakepkgReadsThem(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	for _, name := range []string{"makepkg.conf", "_sesame", "sesame.install"} {
		s.write(t, name, name)
	}
	if err := os.Chmod(filepath.Join(s.dir, "_sesame"), 0o755); err != nil {
		t.Fatal(err)
	}
	lines := []string{
		"install = sesame.install", "source = ", "source = patches/fix.patch", "source = makepkg.conf", "source = _sesame",
		"sha256sums = SKIP", "sha256sums = " + strings.ToUpper(attest.SHA256([]byte("a patch")).String()), "install = ", "changelog = ", "depends = ",
	}
	s.writeSrcInfo(t, lines...)
	plan, err := s.plan(t, sesame)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, source := range plan.Recipe.Sources {
		names = append(names, source.Name)
	}
	want := []string{"PKGBUILD", buildenv.SourceName, "escaped-_sesame", "escaped-makepkg.conf", "fix.patch", "makepkg.conf", "sesame.install"}
	if diff, p := cmp.Diff(want, names), plan.Recipe.Parameters; diff != "" || p["escaped"] != "yes" || p["executable"] != "escaped-_sesame" {
		t.Errorf("parameters %v, sources (-want +got):\n%s", p, diff)
	}
	s.writeSrcInfo(t, append(lines, "b2sums = SKIP", "b2sums = 00")...)
	if _, err := s.plan(t, sesame); err == nil || !strings.Contains(err.Error(), "b2 is ") {
		t.Errorf("a wrong BLAKE2 checksum: %v", err)
	}
}

func TestAPKGBUILDWithTestsIsTriedAgainWithThem(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	const tested = pacmantest.PKGBUILD + "check() {\n  make test\n}\n"
	if plan, err := s.plan(t, sesame); err != nil || plan.Try != (archive.Try{}) {
		t.Errorf("without tests: %v, %v", plan.Try, err)
	}
	s.write(t, "PKGBUILD", tested)
	s.republish(attest.SHA256([]byte(pacmantest.PKGBUILD)).String(), attest.SHA256([]byte(tested)).String())
	first, err := s.plan(t, sesame)
	if err != nil {
		t.Fatal(err)
	}
	if part := first.Try.Part(); part != "" {
		t.Errorf("the build is called %q", part)
	}
	second, err := s.open(t).Next(t.Context(), first.Try)
	if err != nil || first.Recipe.Parameters["check"] != "" || second.Recipe.Parameters["check"] != "yes" || len(second.Published) != 1 {
		t.Fatalf("got %+v, then %+v, %v", first.Recipe, second, err)
	}
	ofApt := archive.Try{Build: archive.Build{Packages: archive.Dependent}, Name: "sesame", Version: first.Version}
	for _, last := range []archive.Try{second.Try, ofApt} {
		if _, err := s.open(t).Next(t.Context(), last); !errors.Is(err, archive.ErrLastTry) {
			t.Errorf("after %+v: %v", last, err)
		}
	}
}

func TestASrcInfoOutsideOfItsDirectoryIsNotRead(t *testing.T) {
	t.Parallel()
	s := newArchiveFixture(t)
	inside, outside := filepath.Join(s.dir, ".SRCINFO"), filepath.Join(t.TempDir(), "file")
	if err := errors.Join(os.Rename(inside, outside), os.Symlink(outside, inside)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.plan(t, sesame); err == nil || !strings.Contains(err.Error(), "escapes") {
		t.Errorf("got %v", err)
	}
}
