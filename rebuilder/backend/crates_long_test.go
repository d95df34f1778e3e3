//go:build long

package backend_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newCrateUser returns a repository whose program, in dir, requires a crate from Git.
func newCrateUser(t *testing.T, dir string) *gitsourcetest.Repository {
	t.Helper()
	crate := gitsourcetest.New(t, map[string]string{"Cargo.toml": "[package]\nname = 'a'\nversion = '1.0.0'", "src/lib.rs": "pub const A: u8 = 7;"})
	return gitsourcetest.New(t, map[string]string{
		".gitignore":        "vendor\ntarget\n",
		dir + "Cargo.toml":  fmt.Sprintf("[package]\nname = 'hello'\nversion = '1.2.0'\nedition = '2021'\n[dependencies]\na = { git = %q }", crate.URL()),
		dir + "src/main.rs": `fn main() { println!("{}", a::A) }`,
		dir + "Cargo.lock": fmt.Sprintf("version = 3\n[[package]]\nname = 'a'\nversion = '1.0.0'\nsource = 'git+%s#%s'\n", crate.URL(), crate.Head()) +
			"[[package]]\nname = 'hello'\nversion = '1.2.0'\ndependencies = ['a']\n",
	})
}

// runAdvice runs the command that stands between backquotes in a text, with the system's cargo.
func runAdvice(t *testing.T, dir, advice string) {
	t.Helper()
	parts := strings.Split(advice, "`")
	if len(parts) != 3 {
		t.Fatalf("there is not one command in %q", advice)
	}
	shell := exec.CommandContext(t.Context(), "sh", "-c", parts[1])
	shell.Dir = dir
	shell.Env = []string{"PATH=/usr/bin:/bin", "HOME=" + t.TempDir()}
	if said, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", parts[1], err, said)
	}
}

func TestLongTheAdviceForACrateFromGitLeadsToARelease(t *testing.T) {
	const buildFile = "outputs: [out.txt]\ncommand: cd cli && cargo run --locked >../out.txt\n"
	r := newCrateUser(t, "cli/")
	r.Commit(map[string]string{project.FileName: buildFile + "locks: [cli/Cargo.lock]"})
	advice := func() string {
		_, err := project.Read(t.Context(), os.DirFS(r.Dir), project.NewestRules)
		return fmt.Sprint(failure.Advice(err))
	}
	runAdvice(t, r.Dir, advice())
	if again := advice(); !strings.Contains(again, "vendored already; remove cli/Cargo.lock from locks") {
		t.Errorf("after the command, the advice is %s", again)
	}

	r.Commit(map[string]string{project.FileName: buildFile})
	r.Tag("v1.2")
	g := planOf(t, r, "v1.2", project.Options{Source: "hello"})
	newFixture(t).built(g.backend(), g.job())
}

func TestLongTheAdviceForACrateFromGitLeadsToARebuiltPackage(t *testing.T) {
	const functions = `prepare() {
  cd hello
  cargo fetch --locked
}
build() {
  cd hello
  cargo build --frozen --release
}
package() {
  install -Dm755 hello/target/release/hello "$pkgdir/usr/bin/hello"
}
`
	d := newOnlineDistribution(t, "")
	d.pacman.Warn = func(text string) { t.Errorf("warning: %s", text) }
	r := newCrateUser(t, "")
	tree := map[string]string{}
	for _, name := range []string{"Cargo.toml", "Cargo.lock", "src/main.rs"} {
		tree[name] = string(testkit.Must(os.ReadFile(filepath.Join(r.Dir, name))))
	}
	// The packager's sandbox does not see the crate's repository, so this package is not compiled.
	dir := d.packageOnline(t, "hello.tar.xz", "package() {\n  true || cargo fetch\n}\n", tree)
	_, err := testkit.Must(pacman.Open(t.Context(), d.pacman)).Plan(t.Context(), archive.Target{Directory: dir})
	if !errors.Is(err, archive.ErrUnbuildable) {
		t.Fatalf("got %v", err)
	}

	runAdvice(t, r.Dir, err.Error())
	vendored := testkit.Must(os.ReadFile(filepath.Join(r.Dir, "cargo-vendor.tar.gz")))
	d.beside = map[string]string{"cargo-vendor.tar.gz": string(vendored)}
	d.wantRebuilt(t, d.packageOnline(t, "hello.tar.xz", "source+=(cargo-vendor.tar.gz)\nsha256sums+=(SKIP)\n"+functions, tree))
}
