//go:build e2e

package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// gitPKGBUILD uses its repositories as Arch Linux's recipes do. The arguments are three URLs, the commit of the
// manual, and a later fix.
const gitPKGBUILD = `pkgbase=sesame
pkgname=(sesame sesame-doc)
pkgver=2.3
pkgrel=1
arch=(any)
source=("sesame::git+%s?signed#tag=v$pkgver" git+%s "_manual::git+%s#commit=%s?signed")
sha256sums=(SKIP SKIP SKIP)

prepare() {
  cd sesame
  git cherry-pick -n %s
  git submodule init
  git config submodule.library.url "$srcdir/hello"
  git -c protocol.file.allow=always submodule update
}

pkgver() {
  # Only the packager's mirror has the branch, as only a larger repository gives longer ids.
  git -C hello rev-parse --quiet --verify origin/side >/dev/null || printf other.
  git -C sesame describe | sed s/^v//
}

build() {
  cat sesame/text sesame/library/text hello/text >sesame.txt
  git -C _manual describe --tags >>sesame.txt
  git -C _manual rev-list --count HEAD >>sesame.txt
}

package_sesame() {
  install -Dm644 sesame.txt "$pkgdir/usr/share/sesame/sesame.txt"
}

package_sesame-doc() {
  install -Dm644 _manual/text "$pkgdir/usr/share/doc/sesame/text"
}
`

func TestE2EAPKGBUILDWithGitSourcesIsRebuiltFromItsPins(t *testing.T) {
	d, root := newDistribution(t)
	text := func(s string) map[string]string { return map[string]string{"text": s + "\n"} }

	// The submodule's commit is on no branch that the PKGBUILD names.
	library := gitsourcetest.New(t, text("library"))
	library.Git("checkout", "--quiet", "-b", "side")
	library.Commit(text("library for sesame"))
	program := gitsourcetest.New(t, text("program"))
	program.Submodule("library", library)
	library.Git("checkout", "--quiet", "main")
	program.SignTag("v2.3", gitsourcetest.NewSSHKey(t))
	fix := program.Commit(text("fixed program"))
	manual := gitsourcetest.New(t, text("draft"))
	manual.Git("tag", "first")
	edition := manual.Commit(text("manual"))

	dir := sandboxtest.Dir(t)
	script := fmt.Sprintf(gitPKGBUILD, program.Serve(), library.Serve(), manual.Serve(), edition, fix[:10])
	testkit.Check(t, os.WriteFile(filepath.Join(dir, "PKGBUILD"), []byte(script), 0o644))
	mirrors := map[string]*gitsourcetest.Repository{"sesame": program, "hello": library, "_manual": manual}
	for name, r := range mirrors { // what makepkg downloads for the packager
		r.Git("clone", "--quiet", "--mirror", r.URL(), filepath.Join(dir, name))
	}
	d.publish(t, root, dir)
	for name := range mirrors {
		testkit.Check(t, os.RemoveAll(filepath.Join(dir, name)))
	}

	d.pacman.Packaging = dir
	archives, err := pacman.Open(t.Context(), d.pacman)
	testkit.Check(t, err)
	plans, err := archives.Plan(t.Context(), archive.Target{Name: "sesame", Version: "2.3-1", Unattended: true})
	testkit.Check(t, err)
	plan := &plans[0]
	if plan.Recipe.Parameters["git"] == "" {
		t.Error("the recipe lacks the parameter that earlier rebuilders refuse")
	}

	// Each of these would change the packages if the build saw it.
	library.Commit(text("later library"))
	manual.Tag("second")
	report, log := d.rebuild(t, plan, dir)
	if report.Outcome != attest.Built {
		t.Fatalf("%s: %v\n%s", report.Outcome, report.Err, log)
	}
	for i, f := range plan.Published {
		if report.Artifacts[i].SHA256 != f.SHA256 {
			t.Errorf("%s differs from the published package\n%s", f.Name, log)
		}
	}

	program.Tag("v2.3")
	report, _ = d.rebuild(t, plan, dir)
	if report.Outcome != attest.FetchFailed {
		t.Errorf("after the tag has moved: %s, %v", report.Outcome, report.Err)
	}
	if found := report.Environment[attest.EnvironmentFound]; !strings.Contains(found, "has moved") {
		t.Errorf("the vote says %q", found)
	}
}
