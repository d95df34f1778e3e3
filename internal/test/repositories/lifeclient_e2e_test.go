//go:build e2e

package repositories_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pack builds a package that installs one file: life/NAME, which contains its version.
func (l *repoFixture) pack(f *packageFile) {
	l.must(os.RemoveAll(l.in("tree")))
	l.packTree(f)
}

// packTree is like pack, but also includes the files that are already in the directory
// "tree".
func (l *repoFixture) packTree(f *packageFile) {
	l.Write(l.t, "tree/life/"+f.name, f.version())
	if l.tool.format == policy.IndexApt {
		f.path = fmt.Sprintf("%s_%s_amd64.deb", f.name, f.version())
		l.Write(l.t, "tree/DEBIAN/control", fmt.Sprintf(
			"Package: %s\nVersion: %s\nArchitecture: amd64\nSection: misc\nPriority: optional\nMaintainer: A Person <person@example.org>\nDescription: lives\n", f.name, f.version())+f.fields)
		l.Run(l.t, 0, "dpkg-deb", "--nocheck", "--root-owner-group", "-Zgzip", "--build", "tree", f.path)
		return
	}
	f.path = fmt.Sprintf("%s-%s-x86_64.pkg.tar.zst", f.name, f.version())
	l.Write(l.t, "tree/.PKGINFO", fmt.Sprintf("pkgname = %s\npkgbase = %[1]s\npkgver = %s\narch = x86_64\nsize = 1\n", f.name, f.version())+f.fields)
	members := testkit.Must(fs.Glob(os.DirFS(l.in("tree")), "*"))
	l.Run(l.t, 0, append([]string{"bsdtar", "--zstd", "-cf", f.path, "-C", "tree"}, members...)...)
}

func (l *repoFixture) packed(name string, number int) *packageFile {
	f := &packageFile{name: name, number: number}
	l.pack(f)
	return f
}

// startClient sets up apt or pacman in the directory client. It trusts only the certificate of
// the index, keeps its copy of the index from step to step, and installs into client/root.
func (l *repoFixture) startClient() {
	for _, dir := range []string{"lists/partial", "db/sync", "gpg", "none"} {
		l.must(os.MkdirAll(l.in("client/"+dir), 0o700))
	}
	if l.tool.format == policy.IndexApt {
		l.Write(l.t, "client/sources.list", fmt.Sprintf("deb [signed-by=%s] %s stable main\n", l.in("certificate.asc"), l.server))
		l.Write(l.t, "client/apt.conf", fmt.Sprintf(`Dir "%[1]s/root"; Dir::Etc "%[1]s/none"; Dir::Etc::parts "%[1]s/none"; Dir::Etc::sourceparts "%[1]s/none";
Dir::Etc::preferencesparts "%[1]s/none"; Dir::Etc::sourcelist "%[1]s/sources.list"; Dir::State::lists "%[1]s/lists"; Dir::State::status "%[1]s/root/var/lib/dpkg/status";
APT::Architecture "amd64"; APT::Sandbox::User "root"; APT::Update::Error-Mode "any"; Acquire::Languages "none";
Acquire::http::Proxy "DIRECT"; DPkg::Use-Pty "false";
DPkg::Options { "--root=%[1]s/root"; "--log=%[1]s/dpkg.log"; "--force-not-root,architecture,unsafe-io,bad-path"; };
`, l.in("client")))
		l.Environ = append(l.Environ, "APT_CONFIG="+l.in("client/apt.conf"))
		return
	}
	l.Write(l.t, "client/gpg/gpg.conf", "disable-dirmngr\ntrusted-key "+l.IndexCertificate.Fingerprint()+"\n")
	l.Write(l.t, "client/pacman.conf", fmt.Sprintf("[options]\nRootDir = %[1]s/root\nDBPath = %[1]s/db\nCacheDir = %[1]s/root/cache\nGPGDir = %[1]s/gpg\nHookDir = %[1]s/none\n"+
		"LogFile = %[1]s/log\nArchitecture = x86_64\n[main]\nSigLevel = PackageNever DatabaseRequired\nServer = %s\n", l.in("client"), l.server))
	l.Write(l.t, "client/gpg/pubring.gpg", "") // pacman looks for this file
	l.Run(l.t, 0, "gpg", "--homedir", "client/gpg", "--batch", "--no-autostart", "--import", "certificate.asc")
	l.Run(l.t, 0, "gpg", "--homedir", "client/gpg", "--batch", "--no-autostart", "--check-trustdb")
}

// install installs all listed packages with the client on an empty system, and returns the
// installed version of each.
func (l *repoFixture) install() map[string]string {
	l.must(errors.Join(os.RemoveAll(l.in("client/root")), os.RemoveAll(l.in("client/db/local"))))
	for _, dir := range []string{"cache", "var/lib/dpkg/updates", "var/lib/apt", "var/cache/apt/archives/partial", "var/log/apt"} {
		l.must(os.MkdirAll(l.in("client/root/"+dir), 0o755))
	}
	if l.tool.format == policy.IndexApt {
		l.Write(l.t, "client/root/var/lib/dpkg/status", "")
		l.Run(l.t, 0, "apt-get", "update")
		l.Run(l.t, 0, "apt-get", "--yes", "install", "?true")
	} else {
		l.installWithPacman()
	}
	files, err := os.ReadDir(l.in("client/root/life"))
	if !errors.Is(err, fs.ErrNotExist) {
		l.must(err)
	}
	installed := map[string]string{}
	for _, f := range files {
		installed[f.Name()] = string(l.read("client/root/life/" + f.Name()))
	}
	return installed
}

func (l *repoFixture) installWithPacman() {
	pacman := func(args ...string) string {
		return l.Run(l.t, 0, append([]string{"pacman", "--config", "client/pacman.conf", "--noconfirm"}, args...)...)
	}
	pacman("-Sy")
	pacman("-Fy")
	names := strings.Fields(pacman("-Slq"))
	if len(names) == 0 {
		return
	}
	pacman(append([]string{"-S"}, names...)...)
	lists := pacman("-Fl")
	for _, name := range names {
		if !strings.Contains(lists, name+" life/"+name+"\n") {
			l.t.Fatalf("pacman knows no files of %s:\n%s", name, lists)
		}
	}
}

var checksumLine = regexp.MustCompile(`the trust file has policy 1 with the checksum [0-9a-f]{16,}`)

// installChecked removes the packages that are neither rebuilt nor exempt from the
// repository. It then checks that a machine with the install-time check upgrades to the
// remaining packages.
func (l *repoFixture) installChecked(programs string) {
	l.addRebuilt()
	proven := func(f *packageFile) bool { return f.exempt || !f.release.IsZero() }
	if others := slices.DeleteFunc(l.listed.sorted(), proven); len(others) > 0 {
		l.applyEdit(edit{remove: others})
	}
	var first []*packageFile
	for name := range l.listed {
		first = append(first, l.packed(name, 0))
	}
	l.t.Run("with the check", func(t *testing.T) {
		manager := hostApt
		if l.tool.format == policy.IndexPacman {
			testkit.Require(t, testkit.Capabilities)
			manager = pacmanOf("/", "")
		}
		m := manager.start(t, l.machineSetup(programs, first, l.source(l.server)))
		out, err := m.shell(m.verifier(l.enable(l.server)...) + "\n" + m.update + "\n" + m.upgrade).CombinedOutput()
		if err != nil {
			t.Fatalf("upgrading to %v: %v\n%s", l.listed.sorted(), err, out)
		}
		// enable gets no --suite, because the policy has only one.
		harness.Expect(t, string(out), "suite "+evidencetest.Suite, "built by at least 2 operators; reproduced")
		if !checksumLine.Match(out) {
			t.Errorf("enable printed no checksum:\n%s", out)
		}
	})
}
