//go:build long

package repositories_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// oldVersion is the version to which the guide takes reprepro back. As text, it sorts after the newer versions.
const oldVersion = "1.9"

func TestLongMirrorToolsCopyTheRepository(t *testing.T) {
	t.Parallel()
	checkMirrors(t, 4, oldVersion, "1.10")
}

func TestLongMirrorToolsCopyALargeRepository(t *testing.T) {
	t.Parallel()
	checkMirrors(t, 500, "1.8", oldVersion, "1.10", "1.11", "1.12")
}

// mirrorTool is a section of the guide for mirrors.
type mirrorTool struct {
	name   string
	served string // below the directory of the guide's machines
}

var (
	rsyncMirror    = mirrorTool{"rsync", "mirror/rsync"}
	aptMirror      = mirrorTool{"apt-mirror", "mirror/apt-mirror/mirror/apt.example.org"}
	debmirror      = mirrorTool{"debmirror", "mirror/debmirror"}
	aptlyMirror    = mirrorTool{"aptly", "home/.aptly/public"}
	repreproMirror = mirrorTool{"reprepro", "mirror/reprepro"}

	keepingSignature = []mirrorTool{rsyncMirror, aptMirror, debmirror}
	mirrorTools      = append([]mirrorTool{aptlyMirror, repreproMirror}, keepingSignature...)
)

// checkMirrors follows the guide for mirrors. The vendor publishes the last version after each tool has made
// its first copy, so that the tools must also update their copies.
func checkMirrors(t *testing.T, packages int, versions ...string) {
	t.Helper()
	m := newMirrorFixture(t)
	newest := versions[len(versions)-1]
	for _, version := range versions[:len(versions)-1] {
		m.publish(t, version, packages)
	}
	for _, section := range []string{"copy-the-evidence", aptMirror.name, aptlyMirror.name, repreproMirror.name} {
		m.follow(t, section, "once")
	}
	for _, tool := range mirrorTools {
		m.follow(t, tool.name, "regularly")
	}
	m.publish(t, newest, packages)

	for _, tool := range keepingSignature {
		t.Run(tool.name, func(t *testing.T) {
			m.follow(t, tool.name, "regularly")
			m.wantPool(t, tool, versions...)
			user := m.newUser(t, tool, m.IndexCertificate)
			user.run(t, user.enableCommand())
			harness.Expect(t, user.install(t, oldVersion), "2 packages from example")
			harness.Expect(t, user.upgrade(t, newest), "2 packages from example")
		})
	}
	t.Run(aptlyMirror.name, func(t *testing.T) {
		m.follow(t, aptlyMirror.name, "regularly")
		m.wantPool(t, aptlyMirror, versions...)
		user := m.newUser(t, aptlyMirror, m.ownKey)
		user.install(t, oldVersion)
		user.upgrade(t, newest)

		refusal, _ := user.shell(user.enableCommand()).CombinedOutput()
		harness.Expect(t, string(refusal), "error: the trust file is missing from the repository")
	})
	// reprepro 5.3 holds one version of a package, so its operator must choose the old version with a filter.
	t.Run(repreproMirror.name, func(t *testing.T) {
		m.follow(t, repreproMirror.name, "regularly")
		m.wantPool(t, repreproMirror, newest)
		m.newUser(t, repreproMirror, m.ownKey).install(t, newest)
		verified := m.follow(t, "verify-on-the-mirror", "regularly")
		if n := strings.Count(verified, "\nverified"); n != packages {
			t.Errorf("%d packages are verified on the mirror, want %d", n, packages)
		}
		m.follow(t, repreproMirror.name, "older")
		m.newUser(t, repreproMirror, m.ownKey).install(t, oldVersion)
	})
	t.Run("debootstrap", func(t *testing.T) {
		m.follow(t, "debootstrap", "once")
		fetched := m.machine.Run(t, "ls /srv/system/var/cache/apt/archives")
		harness.Expect(t, fetched, "hello_"+newest+"_amd64.deb", "hello-data_"+newest+"_all.deb")
	})
	t.Run("missing evidence", func(t *testing.T) { m.checkMissingEvidence(t, newest) })
}

// checkMissingEvidence wants the guide's script to pass over a package without evidence, such as an exempt
// package, but to fail if machines would lack a file that they always need.
func (m *mirrorFixture) checkMissingEvidence(t *testing.T, version string) {
	t.Helper()
	const copyEvidence = "/srv/copy-evidence /srv/debmirror"
	hello, _, err := osfile.Digest(filepath.Join(m.catalogues[version], "hello_"+version+"_amd64.deb"))
	testkit.Check(t, err)
	testkit.Check(t, os.Remove(filepath.Join(m.vendor.Dir, "www", evidencelayout.EvidencePath("stable", hello))))
	m.machine.Run(t, copyEvidence)

	testkit.Check(t, os.Remove(filepath.Join(m.vendor.Dir, "www", evidencelayout.NoticesPath("stable"))))
	if err := m.machine.Command(copyEvidence).Run(); err == nil {
		t.Error("the script succeeds without the withdrawals")
	}
}

// wantPool wants a mirror to have exactly the packages of these versions.
func (m *mirrorFixture) wantPool(t *testing.T, tool mirrorTool, versions ...string) {
	t.Helper()
	var want []string
	for _, version := range versions {
		want = append(want, packagesBelow(t, m.catalogues[version])...)
	}
	slices.Sort(want)
	got := packagesBelow(t, filepath.Join(m.machine.Guide.Dir, tool.served, "pool"))
	if !slices.Equal(got, want) {
		t.Errorf("the mirror has %d packages, which are not the %d packages of the versions %s", len(got), len(want), versions)
	}
}

// packagesBelow returns the sorted digests of the packages below a directory.
func packagesBelow(t *testing.T, dir string) []string {
	t.Helper()
	files := filesBelow(t, dir)
	maps.DeleteFunc(files, func(path, _ string) bool { return filepath.Ext(path) != ".deb" })
	return slices.Sorted(maps.Values(files))
}

// mirrorUser is a machine whose apt knows only a mirror.
type mirrorUser struct {
	userMachine

	url, trust string
}

func (m *mirrorFixture) newUser(t *testing.T, tool mirrorTool, key *openpgp.Certificate) mirrorUser {
	t.Helper()
	url := m.mirrors.URL + "/" + tool.served
	machine := startHostApt(t, machineSetup{
		programs:  filepath.Join(m.machine.Guide.Dir, "bin"),
		sources:   []source{{name: "stable", url: url, key: repositoryKey{Certificate: key}, signed: signedIndex}},
		installed: []string{buildDeb(t, "base", "1")},
	})
	return mirrorUser{machine, url, filepath.Join(m.vendor.Dir, "trust.json")}
}

func (u mirrorUser) run(t *testing.T, script string) string {
	t.Helper()
	out, err := u.shell(script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func (u mirrorUser) enableCommand() string {
	return u.verifier("enable", "example", "--apt", u.url, "--trust", u.trust)
}

// install installs a version of hello, which is for amd64, and of hello-data, which is for all.
func (u mirrorUser) install(t *testing.T, version string) string {
	t.Helper()
	u.run(t, u.update)
	printed := u.run(t, u.commands.install+" hello="+version+" hello-data="+version)
	u.wantInstalled(t, version)
	return printed
}

func (u mirrorUser) upgrade(t *testing.T, want string) string {
	t.Helper()
	printed := u.run(t, u.commands.upgrade)
	u.wantInstalled(t, want)
	return printed
}

func (u mirrorUser) wantInstalled(t *testing.T, version string) {
	t.Helper()
	for _, name := range []string{"hello", "hello-data"} {
		got, err := os.ReadFile(filepath.Join(u.root, "usr/share", name+".version"))
		testkit.Check(t, err)
		if string(got) != version {
			t.Errorf("%s %s is installed, want %s", name, got, version)
		}
	}
}
