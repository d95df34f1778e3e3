package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pacmanUser is a publisher whose suite has an archive for pacman.
type pacmanUser struct {
	archiveUser

	repository *pacmantest.Repository
}

func newPacmanUser(t *testing.T) *pacmanUser {
	t.Helper()
	dir, r := t.TempDir(), pacmantest.New(t, t.TempDir())
	w := newWorldWith(t, evidencetest.Options{Change: func(rules *policy.Policy) {
		rules.Archives, rules.Suites[0].Archives = []policy.Archive{r.Archive}, []string{r.Archive.Name}
		rules.Suites[0].Backends = append(rules.Suites[0].Backends, "archlinux")
	}})
	w.write(t, dir)
	p := &pacmanUser{archiveUser{coordinator: startCoordinator(t, w), dir: dir}, r}
	p.publish(t, "2.0")
	return p
}

// publish publishes a version of sesame. Its PKGBUILD is in the user's directory, and in a .tar.gz there.
func (p *pacmanUser) publish(t *testing.T, version string) {
	t.Helper()
	const pkgbuild = "pkgname=sesame\n"
	r := p.repository
	r.List(
		r.Pack("gcc", "15.1-1", "x86_64"),
		r.Pack("sesame", version+"-1", "x86_64", pacmantest.Text(".BUILDINFO", "format = 2\npkgname = sesame\npkgbase = sesame\npkgver = "+version+"-1\npkgarch = x86_64\n"+
			"pkgbuild_sha256sum = "+attest.SHA256([]byte(pkgbuild)).String()+"\npackager = A Person <person@example.org>\nbuilddate = 1700000000\n"+
			"builddir = /build\nstartdir = /startdir\nbuildtool = makepkg\nbuildtoolver = 7.0.0\nbuildenv = check\noptions = strip\ninstalled = gcc-15.1-1-x86_64\n")),
	)
	for name, text := range map[string]string{
		"PKGBUILD": pkgbuild, ".SRCINFO": "pkgbase = sesame\n\tpkgver = " + version + "\n\tpkgrel = 1\n\tarch = x86_64\n\npkgname = sesame\n", "keyring": string(r.Keyring),
	} {
		testkit.Check(t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
	}
	tar := exec.CommandContext(t.Context(), "tar", "-czf", "sesame-"+version+"-1.tar.gz", "--transform=s,^,sesame/,", "PKGBUILD", ".SRCINFO")
	tar.Dir = p.dir
	if out, err := tar.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// run runs a command that may download PKGBUILDs, and returns its status and what it printed.
func (p *pacmanUser) run(t *testing.T, stdin, command string, args ...string) (int, string) {
	t.Helper()
	var out bytes.Buffer
	args = append([]string{
		command, "--arch=amd64", "--suite", evidencetest.Suite, "--archive-keyring", filepath.Join(p.dir, "keyring"), "--cache", filepath.Join(p.dir, "cache"),
		"--packaging", "file://" + p.dir + "/{base}-{tag}.tar.gz",
	}, args...)
	return run(t.Context(), args, strings.NewReader(stdin), &out, &out, p.environ()), out.String()
}

// want runs a command, and expects a request for this version of sesame; none if it is empty.
func (p *pacmanUser) want(t *testing.T, version, stdin, command string, args ...string) (printed string) {
	t.Helper()
	status, printed := p.run(t, stdin, command, args...)
	var versions []string
	for _, q := range p.requested(t) {
		versions = append(versions, q.Version)
		if q.Source != "sesame" || q.Architecture != "amd64" || q.Recipe.Backend != "archlinux" || !q.ClaimPublic || q.Claim.IsZero() {
			t.Errorf("requested %+v", q)
		}
	}
	if status != failure.OK || strings.Join(versions, " ") != version {
		t.Fatalf("status %d, requested %q, want %q\n%s", status, versions, version, printed)
	}
	return printed
}

func TestAPublishedPackageOfArchLinuxIsRequestedAsItWasBuilt(t *testing.T) {
	t.Parallel()
	p := newPacmanUser(t)
	p.want(t, "2.0-1", "", "submit", "pkg:alpm/arch/sesame", "--packaging", p.dir, "--arch=")
}

func TestAnArchiveForPacmanIsImportedAsFarAsItCanBeBuilt(t *testing.T) {
	t.Parallel()
	p := newPacmanUser(t)
	if printed := p.want(t, "2.0-1", "", "import", "core"); !strings.Contains(printed, "gcc 15.1-1 was not requested") {
		t.Errorf("the package without .BUILDINFO is not named:\n%s", printed)
	}
	if left, err := filepath.Glob(filepath.Join(p.dir, "cache/*/sesame*")); err != nil || left != nil {
		t.Errorf("left in the cache: %q, %v", left, err)
	}
}

func TestUpdatesOfAnArchiveForPacmanAreImportedOnce(t *testing.T) {
	t.Parallel()
	p := newPacmanUser(t)
	p.want(t, "", "", "import", "--changed")
	p.publish(t, "2.1")
	p.want(t, "2.1-1", "", "import", "--changed")
	p.want(t, "", "", "import", "--changed")
}

func TestPackageURLsOfArchLinuxAreImportedOnce(t *testing.T) {
	t.Parallel()
	p := newPacmanUser(t)
	p.publish(t, "2.1")
	const urls = "pkg:alpm/arch/sesame?arch=x86_64\npkg:alpm/arch/sesame@2.0-1\n" // no database lists the second
	p.want(t, "2.1-1 2.0-1", urls, "import", "-")
	p.want(t, "", urls, "import", "-")
}

func TestImportForPacmanNeedsTheURLOfPKGBUILDs(t *testing.T) {
	t.Parallel()
	if status, printed := newPacmanUser(t).run(t, "", "import", "--packaging="); status != failure.Usage || !strings.Contains(printed, "give --packaging URL") {
		t.Errorf("status %d\n%s", status, printed)
	}
}

func TestAPackageOfArchLinuxIsNotRequestedForAnotherArchitecture(t *testing.T) {
	t.Parallel()
	if status, printed := newPacmanUser(t).run(t, "", "import", "--arch=arm64"); status == failure.OK || !strings.Contains(printed, "give --arch amd64") {
		t.Errorf("status %d\n%s", status, printed)
	}
}
