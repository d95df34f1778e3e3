package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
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
	w := newFixtureWith(t, evidencetest.Options{Change: func(rules *policy.Policy) {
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
	p.publishWith(t, version, "pkgname=sesame\n", "")
}

// publishWith is publish with a PKGBUILD, and further lines of its .SRCINFO.
func (p *pacmanUser) publishWith(t *testing.T, version, pkgbuild, srcInfo string) {
	t.Helper()
	r := p.repository
	r.List(
		r.Pack("gcc", "15.1-1", "x86_64"),
		r.Pack("sesame", version+"-1", "x86_64", pacmantest.Text(".BUILDINFO", "format = 2\npkgname = sesame\npkgbase = sesame\npkgver = "+version+"-1\npkgarch = x86_64\n"+
			"pkgbuild_sha256sum = "+attest.SHA256([]byte(pkgbuild)).String()+"\npackager = A Person <person@example.org>\nbuilddate = 1700000000\n"+
			"builddir = /build\nstartdir = /startdir\nbuildtool = makepkg\nbuildtoolver = 7.0.0\nbuildenv = check\noptions = strip\ninstalled = gcc-15.1-1-x86_64\n")),
	)
	for name, text := range map[string]string{
		"PKGBUILD": pkgbuild, ".SRCINFO": "pkgbase = sesame\n\tpkgver = " + version + "\n\tpkgrel = 1\n\tarch = x86_64\n" + srcInfo + "\npkgname = sesame\n", "keyring": string(r.Keyring),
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
	for flag, value := range map[string]string{"--arch": "amd64", "--packaging": "file://" + p.dir + "/{base}-{tag}.tar.gz"} {
		if !slices.ContainsFunc(args, func(arg string) bool { return arg == flag || strings.HasPrefix(arg, flag+"=") }) {
			args = append(args, flag, value)
		}
	}
	args = append([]string{command, "--suite", evidencetest.Suite, "--archive-keyring", filepath.Join(p.dir, "keyring"), "--cache", filepath.Join(p.dir, "cache")}, args...)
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

func TestImportPassesOverAPKGBUILDThatRebuildersCannotBuild(t *testing.T) {
	t.Parallel()
	p := newPacmanUser(t)
	for _, c := range []struct{ version, pkgbuild, srcInfo, reason string }{
		{"2.1", "build() {\n  mvn package\n}\n", "", `runs "mvn"`},
		{"2.2", "", "source = hg+https://example.org/sesame\n", "hg+https://example.org/sesame"},
		{"2.3", "", "source = git+ssh://example.org/sesame\n", "no plain https, http or git URL"},
		{"2.4", "", "source = ftp://example.org/sesame.tar\n", "no plain https or http URL"},
	} {
		p.publishWith(t, c.version, c.pkgbuild, c.srcInfo)
		printed := p.want(t, "", "", "import", "pkg:alpm/arch/sesame")
		for _, want := range []string{"passed over sesame " + c.version + "-1", c.reason, "Passed over 1 source"} {
			if !strings.Contains(printed, want) {
				t.Errorf("%q is missing in:\n%s", want, printed)
			}
		}
		if again := p.want(t, "", "", "import", "pkg:alpm/arch/sesame"); strings.Contains(again, "assed over") {
			t.Errorf("the next run has looked at it again:\n%s", again)
		}
	}
	p.publish(t, "2.5")
	p.want(t, "2.5-1", "", "import", "pkg:alpm/arch/sesame")
}

func TestImportSaysWhyAListedVersionCannotBeRequested(t *testing.T) {
	t.Parallel()
	p := newPacmanUser(t)
	p.publish(t, ".r16.ga949")
	printed := p.want(t, "", "", "import", "pkg:alpm/arch/sesame")
	if want := `its version ".r16.ga949-1" begins with '.'`; !strings.Contains(printed, want) {
		t.Errorf("%q is missing in:\n%s", want, printed)
	}
}

func TestAMalformedPackageDoesNotFailEveryLaterImport(t *testing.T) {
	t.Parallel()
	p := newPacmanUser(t)
	p.want(t, "2.0-1", "", "import", "core")
	if printed := p.want(t, "", "", "import", "core"); !strings.Contains(printed, "gcc 15.1-1 was not requested") {
		t.Errorf("the package without .BUILDINFO is not tried again:\n%s", printed)
	}
	for range 2 {
		if status, printed := p.run(t, "", "import", "pkg:alpm/arch/sesam"); status == failure.OK {
			t.Errorf("a mistyped name is no error:\n%s", printed)
		}
	}
}

func TestSubmitOnlyWarnsOfAPKGBUILDThatSeemsToDownload(t *testing.T) {
	t.Parallel()
	p := newPacmanUser(t)
	p.publishWith(t, "2.1", "build() {\n  mvn package\n}\n", "")
	if printed := p.want(t, "2.1-1", "", "submit", "pkg:alpm/arch/sesame"); !strings.Contains(printed, "will probably fail") {
		t.Errorf("no warning:\n%s", printed)
	}
}

func TestImportRequestsAGitSourceUnlessItsTagHasMoved(t *testing.T) {
	t.Parallel()
	p := newPacmanUser(t)
	upstream := gitsourcetest.New(t, map[string]string{"text": "open", "notes": "none", ".gitattributes": "notes export-ignore\n"})
	upstream.Tag("v2")
	srcInfo := func() string { // with the checksum as makepkg takes it
		file := filepath.Join(t.TempDir(), "tar")
		upstream.Git("archive", "--format=tar", "--output="+file, "v2")
		return "source = git+" + upstream.Serve() + "#tag=v2\nsha256sums = " + attest.SHA256(testkit.Must(os.ReadFile(file))).String() + "\n"
	}
	p.publishWith(t, "2.1", "", srcInfo())
	p.want(t, "2.1-1", "", "import", "pkg:alpm/arch/sesame")

	// Later versions of makepkg turn the attributes off.
	testkit.Check(t, os.MkdirAll(filepath.Join(upstream.Dir, ".git/info"), 0o755))
	testkit.Check(t, os.WriteFile(filepath.Join(upstream.Dir, ".git/info/attributes"), []byte("* -export-ignore\n"), 0o644))
	p.publishWith(t, "2.2", "", srcInfo())
	p.want(t, "2.2-1", "", "import", "pkg:alpm/arch/sesame")

	p.publishWith(t, "2.3", "", srcInfo())
	upstream.Commit(map[string]string{"text": "close"})
	upstream.Tag("v2")
	if _, printed := p.run(t, "", "import", "pkg:alpm/arch/sesame"); !strings.Contains(printed, "v2 is now commit "+upstream.Head()) {
		t.Errorf("the moved tag is not named:\n%s", printed)
	}
	if requested := p.requested(t); len(requested) > 0 {
		t.Errorf("requested %+v", requested)
	}
}

func TestImportForPacmanNeedsTheURLOfPKGBUILDs(t *testing.T) {
	t.Parallel()
	if status, printed := newPacmanUser(t).run(t, "", "import", "--packaging="); status != failure.Usage || !strings.Contains(printed, "pass --packaging URL") {
		t.Errorf("status %d\n%s", status, printed)
	}
}

func TestAPackageOfArchLinuxIsNotRequestedForAnotherArchitecture(t *testing.T) {
	t.Parallel()
	if status, printed := newPacmanUser(t).run(t, "", "import", "--arch=arm64"); status == failure.OK || !strings.Contains(printed, "pass --arch amd64") {
		t.Errorf("status %d\n%s", status, printed)
	}
}
