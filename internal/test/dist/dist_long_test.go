//go:build long

package dist_test

import (
	"debug/buildinfo"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// makeDist builds packages as `make dist` does, and returns their directory.
func makeDist(t *testing.T, source, version string, environ ...string) string {
	t.Helper()
	dir := t.TempDir()
	harness.Succeed(t, source, append(environ, "VERSION="+version, "SOURCE_DATE_EPOCH=1790000000"), ".ci/dist", dir)
	return dir
}

// one returns the only file that fits a pattern.
func one(t *testing.T, dir, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(files) != 1 {
		t.Fatalf("%s: got %q, %v, want one file", pattern, files, err)
	}
	return files[0]
}

func TestLongPackages(t *testing.T) {
	t.Parallel()
	source := harness.SourceWithoutGit(t)
	dist := makeDist(t, source, "v0.9.0")

	t.Run("AreTheSameWhenBuiltElsewhere", func(t *testing.T) {
		elsewhere := filepath.Join(t.TempDir(), "a directory with another name")
		harness.Succeed(t, "", nil, "cp", "-r", source, elsewhere)
		again := makeDist(t, elsewhere, "v0.9.0", "GOARCH=amd64", "TZ=Asia/Tokyo", "LC_ALL=C.UTF-8", "GOMAXPROCS=1", "GOAMD64=v3", "GOFLAGS=-buildvcs=true", "CGO_ENABLED=1",
			"CC=false", "CGO_CFLAGS=-O0", "CGO_CPPFLAGS=-DOTHER", "CGO_LDFLAGS=-s")
		first, second := harness.Succeed(t, dist, nil, "cat", "SHA256SUMS"), harness.Succeed(t, again, nil, "cat", "SHA256SUMS")
		differs := func(line string) bool { return !strings.Contains(first, line) }
		lines := slices.Collect(strings.Lines(second))
		if slices.ContainsFunc(lines, differs) || len(lines) != 15 || strings.Count(first, "\n") != 30 { // 15 for each architecture
			t.Errorf("got\n%s\nthe first time, and then\n%s", first, second)
		}
		harness.Succeed(t, dist, nil, "sha256sum", "--quiet", "-c", "SHA256SUMS")
	})

	t.Run("HoldTheSameFilesBelowUsrInEachFormat", func(t *testing.T) {
		deb := harness.Succeed(t, dist, nil, "bash", "-c", `dpkg-deb --fsys-tarfile reprosign_*_amd64.deb | tar -t`)
		files := packaged(deb)
		if !slices.Contains(files, "/usr/bin/reprosign-signer") || !slices.Contains(files, "/usr/share/man/man1/reprosign.1.gz") {
			t.Errorf("a program or a manual page is missing: %q", files)
		}
		for _, file := range files {
			if !strings.HasPrefix(file, "/usr/") {
				t.Errorf("%s is not below /usr", file)
			}
		}
		if rpm := packaged(harness.Succeed(t, dist, nil, "rpm", "-qlp", one(t, dist, "reprosign-0*.x86_64.rpm"))); !slices.Equal(rpm, files) {
			t.Errorf("the rpm has %q, the deb %q", rpm, files)
		}
		if pacman := packaged(harness.Succeed(t, dist, nil, "pacman", "-Qlqp", one(t, dist, "reprosign-0*-x86_64.pkg.tar.zst"))); !slices.Equal(pacman, files) {
			t.Errorf("the package for pacman has %q, the deb %q", pacman, files)
		}
	})

	t.Run("AreStaticExceptForPKCS11", func(t *testing.T) {
		tarballs, _ := filepath.Glob(dist + "/*_linux_*.tar.gz")
		for _, tarball := range tarballs {
			dir := t.TempDir()
			harness.Succeed(t, dir, nil, "tar", "-xzf", tarball, "--wildcards", "*/bin/*")
			programs, _ := filepath.Glob(dir + "/*/bin/*")
			separate := strings.HasPrefix(filepath.Base(tarball), cgoProgram)
			for _, program := range programs {
				if libraries := librariesOf(t, program); slices.Contains(libraries, "libc.so.6") != separate || !separate && len(libraries) > 0 {
					t.Errorf("%s needs the libraries %q", program, libraries)
				}
			}
		}
	})

	t.Run("ShipPKCS11SeparatelyAndRequireLibc", func(t *testing.T) {
		for script, requirement := range map[string]string{
			`dpkg-deb -I $0_*_amd64.deb && dpkg-deb -c $0_*_amd64.deb`:       "libc6 (>= 2.",
			`rpm -qp --requires --list $0-*.x86_64.rpm`:                      "libc.so.6(GLIBC_2.",
			`pacman -Qip $0-*-x86_64.pkg.* && pacman -Qlp $0-*-x86_64.pkg.*`: "glibc>=2.",
		} {
			harness.Expect(t, harness.Succeed(t, dist, nil, "sh", "-c", script, cgoProgram), requirement, "/usr/bin/"+cgoProgram)
		}
	})

	t.Run("ShipTheVerifierWithoutDependencies", func(t *testing.T) {
		for _, script := range []string{
			`test -z "$(dpkg-deb -f $0_*_amd64.deb Pre-Depends Depends Recommends)" && dpkg-deb -c $0_*_amd64.deb`,
			`! rpm -qp --requires $0-*.x86_64.rpm | grep -v '^rpmlib(' && rpm -qlp $0-*.x86_64.rpm`,
			`LC_ALL=C pacman -Qip $0-*-x86_64.pkg.* | grep 'Depends On *: None' && pacman -Qlp $0-*-x86_64.pkg.*`,
		} {
			harness.Expect(t, harness.Succeed(t, dist, nil, "sh", "-c", script, "reprosign-verify"), "/usr/bin/reprosign-verify", "/man1/reprosign-verify.1.gz")
		}
	})

	t.Run("MakeAptInstallNeitherPostgreSQLNorDiffoscope", func(t *testing.T) {
		installed := harness.Succeed(t, dist, nil, "dpkg-deb", "--field", one(t, dist, "reprosign_*_amd64.deb"), "Depends", "Recommends")
		for _, name := range []string{"diffoscope", "postgresql"} {
			if strings.Contains(installed, name) {
				t.Errorf("apt would install %s:\n%s", name, installed)
			}
		}
	})

	t.Run("HaveASmallVerifierForEachSystem", func(t *testing.T) {
		const maxSize = 11 << 20
		for _, system := range []string{"linux", "darwin", "windows"} {
			for _, arch := range []string{"amd64", "arm64"} {
				dir := t.TempDir()
				harness.Succeed(t, dir, nil, "tar", "-xzf", one(t, dist, "reprosign-verify_*_"+system+"_"+arch+".tar.gz"))
				program := one(t, dir, "*/bin/reprosign-verify*")
				harness.Expect(t, testkit.Must(buildinfo.ReadFile(program)).String(), "GOOS="+system, "GOARCH="+arch)
				if size := testkit.Must(os.Stat(program)).Size(); size > maxSize {
					t.Errorf("%s has %d bytes, want at most %d", program, size, maxSize)
				}
			}
		}
	})

	t.Run("RunFromTheTarball", func(t *testing.T) {
		dir := t.TempDir()
		harness.Succeed(t, dir, nil, "tar", "-xzf", one(t, dist, "reprosign_*_linux_amd64.tar.gz"))
		harness.Succeed(t, dir, nil, "tar", "-xzf", one(t, dist, cgoProgram+"_*_linux_amd64.tar.gz"))
		for _, program := range append(mains(t), cgoProgram) {
			if got, want := harness.Succeed(t, dir, nil, one(t, dir, "*/bin/"+program), "--version"), program+" version v0.9.0\n"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})

	t.Run("RunFromTheContainerImage", func(t *testing.T) {
		root := t.TempDir()
		layout := one(t, dist, "*_oci_amd64")
		harness.Succeed(t, root, nil, "skopeo", "copy", "--quiet", "oci-archive:"+layout+".tar", "dir:"+root+"/image")
		harness.Succeed(t, root, nil, "skopeo", "copy", "--quiet", "oci:"+layout, "dir:"+root+"/image") // checks the digests
		manifest := harness.Succeed(t, root, nil, "cat", "image/manifest.json")
		layer := regexp.MustCompile(`"layers":\[{[^}]*"digest":"sha256:(\w+)"`).FindStringSubmatch(manifest)
		if layer == nil {
			t.Fatalf("no layer in %s", manifest)
		}
		harness.Succeed(t, root, nil, "tar", "-xzf", "image/"+layer[1])
		if got := harness.Succeed(t, root, nil, "chroot", "--userspec=65532:65532", root, "/usr/bin/reprosign", "--version"); got != "reprosign version v0.9.0\n" {
			t.Errorf("got %q", got)
		}
		harness.Succeed(t, root, nil, "openssl", "verify", "-CAfile", "etc/ssl/certs/ca-certificates.crt", "etc/ssl/certs/ca-certificates.crt")
	})

	before := makeDist(t, source, "v0.8.9", "GOARCH=amd64", "FORMATS=deb", "PACKAGES=reprosign")
	for _, suite := range []string{"bookworm", "trixie"} {
		t.Run("InstallUpgradeRemoveAndSignOn/"+suite, func(t *testing.T) {
			root := debianWithSystemd(t, suite)
			harness.Succeed(t, "", nil, "cp", one(t, before, "*.deb"), root+"/packages/old.deb")
			harness.Succeed(t, "", nil, "cp", one(t, dist, "reprosign_*_amd64.deb"), root+"/packages/new.deb")
			harness.Succeed(t, "", nil, "cp", one(t, dist, cgoProgram+"_*_amd64.deb"), root+"/packages/pkcs11.deb")
			harness.Succeed(t, "", nil, "cp", one(t, dist, "reprosign-verify_*_amd64.deb"), root+"/packages/verify.deb")
			trust := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt}).Envelope
			testkit.Check(t, os.WriteFile(root+"/packages/trust.json", testkit.Must(trust.Encode()), 0o600))
			// Its systemd runs the scripts, and has its own network, so that nothing is fetched.
			boot := exec.CommandContext(t.Context(), "systemd-nspawn", "--register=no", "--keep-unit", "--private-network", "--console=pipe",
				"--directory="+root, "--boot", "--", "--unit=test.service")
			boot.Env = append(os.Environ(), "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1")
			if said, err := boot.CombinedOutput(); err != nil {
				output, _ := os.ReadFile(root + "/packages/output")
				t.Fatalf("%v; systemd-nspawn is in the package systemd-container\n%s%s", err, said, output)
			}
		})
	}
}

// packaged returns the files in a list, sorted. Directories end with a slash; not every format lists
// them. Debian's zsh has a directory of its own.
func packaged(list string) []string {
	var files []string
	for line := range strings.Lines(list) {
		line = strings.TrimPrefix(strings.TrimSpace(line), ".")
		if !strings.HasSuffix(line, "/") {
			files = append(files, strings.Replace(line, "/zsh/vendor-completions", "/zsh/site-functions", 1))
		}
	}
	slices.Sort(files)
	return files
}

// librariesOf returns the shared libraries that a program needs.
func librariesOf(t *testing.T, program string) []string {
	t.Helper()
	file, err := elf.Open(program)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	libraries, err := file.ImportedLibraries()
	if err != nil {
		t.Fatal(err)
	}
	return libraries
}

// cgoProgram is the one program that requires cgo.
const cgoProgram = "reprosign-pkcs11"

// mains returns the names of all other programs.
func mains(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob(testkit.Path("cmd/*/main.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("got %q, %v", files, err)
	}
	for i := range files {
		files[i] = filepath.Base(filepath.Dir(files[i]))
	}
	return slices.DeleteFunc(files, func(name string) bool { return name == cgoProgram })
}

// debianWithSystemd returns a new Debian system with what the package depends on, and the files of
// testdata/packages in /packages.
func debianWithSystemd(t *testing.T, suite string) string {
	t.Helper()
	root := harness.InstallDebian(t, suite, "age", "init", "bubblewrap", "build-essential", "gpg", "gpg-agent", "passwd", "postgresql", "uidmap", "xz-utils")
	harness.BuildNATS(t, root+"/usr/local/bin") // a unit names it, and only hosts of the bus install it
	harness.Succeed(t, "", nil, "cp", "-r", "../testdata/packages", root+"/packages")
	harness.Succeed(t, "", nil, "mv", root+"/packages/test.service", root+"/etc/systemd/system/")
	return root
}

func TestLongVersionsOfPackagesSortAsTheTagsDo(t *testing.T) {
	// From the oldest to the newest.
	versions := []string{
		"v0.3.0", "v0.3.0-5-g75a34a1c0ffe", "v0.3.0-12-g05a34a1c0ffe", "v0.3.1-rc.1", "v0.3.1-rc.1-2-g75a34a1c0ffe", "v0.3.1-rc.2", "v0.3.1",
		"v0.10.0",
	}
	for format, newer := range map[string]string{
		"deb":       `dpkg --compare-versions "$1" lt "$2"`,
		"rpm":       `test "$(rpm --eval "%{lua: print(rpm.vercmp('$1', '$2'))}")" = -1`,
		"archlinux": `test "$(vercmp "$1-1" "$2-1")" = -1`,
	} {
		previous := ""
		for _, version := range versions {
			current := strings.TrimSpace(harness.Succeed(t, testkit.Path(), []string{"VERSION=" + version}, ".ci/version", format))
			if previous != "" {
				harness.Succeed(t, "", nil, "sh", "-c", newer, "sh", previous, current)
			}
			previous = current
		}
	}
}

func TestLongVersionComesFromTheTagsOfGit(t *testing.T) {
	dir := t.TempDir()
	git := func(args ...string) {
		harness.Succeed(t, dir, []string{"GIT_CONFIG_GLOBAL=/dev/null"}, "git", append([]string{"-c", "user.name=A", "-c", "user.email=a@example.org"}, args...)...)
	}
	version := func(want string) {
		t.Helper()
		if got := harness.Succeed(t, dir, nil, ".ci/version"); !regexp.MustCompile("^" + want + "\n$").MatchString(got) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
	harness.Succeed(t, "", nil, "mkdir", dir+"/.ci")
	harness.Succeed(t, "", nil, "cp", testkit.Path(".ci/version"), dir+"/.ci/")
	version("")
	git("init", "-q")
	git("add", ".")
	git("commit", "-qm", "One")
	version(`v0\.0\.0-1-g[0-9a-f]{12}`)
	git("tag", "v0.1.0")
	version(`v0\.1\.0`)
	git("commit", "-qm", "Two", "--allow-empty")
	git("tag", "unrelated")
	version(`v0\.1\.0-1-g[0-9a-f]{12}`)
	harness.Succeed(t, dir, nil, "sh", "-c", "echo >>.ci/version")
	version(`v0\.1\.0-1-g[0-9a-f]{12}-dirty`)
}

func TestLongScriptsOfPackagesPassShellcheck(t *testing.T) {
	scripts, err := filepath.Glob(testkit.Path("deploy/package/*.sh"))
	if err != nil || len(scripts) != 4 {
		t.Fatalf("got %q, %v", scripts, err)
	}
	for _, path := range testkit.Must(filepath.Glob(testkit.Path(".ci/*"))) {
		if filepath.Base(path) != "api-exceptions" {
			scripts = append(scripts, path)
		}
	}
	scripts = append(scripts, testkit.Path("deploy/hooks/object-store"))
	harness.Succeed(t, "", nil, "shellcheck", append(scripts, "../testdata/packages/debian.sh", "../testdata/packages/adopt.sh", "../testdata/packages/init.sh")...)
}
