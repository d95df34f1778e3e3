package export_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	sourcesPath = "/etc/apt/sources.list.d/widget.sources"
	pinPath     = "/etc/apt/preferences.d/widget.pref"
)

// addRepository gives the machine a local repository whose Release file begins with fields. Each
// package has the form NAME=VERSION.
func (m aptMachine) addRepository(name, fields string, packages ...string) {
	m.t.Helper()
	var list strings.Builder
	for _, p := range packages {
		name, version, _ := strings.Cut(p, "=")
		fmt.Fprintf(&list, "Package: %s\nVersion: %s\nArchitecture: all\nFilename: none.deb\nSize: 1\n\n", name, version)
	}
	dir := filepath.Join(m.root, name)
	writeAt(m.t, dir+"/Packages", []byte(list.String()))
	digest := attest.SHA256([]byte(list.String()))
	writeAt(m.t, dir+"/Release", fmt.Appendf(nil, "%sDate: Thu, 01 Jan 2015 00:00:00 UTC\nSHA256:\n %v %d Packages\n", fields, digest, list.Len()))
	writeAt(m.t, m.root+"/etc/apt/sources.list.d/"+name+".list", []byte("deb [trusted=yes] copy:"+dir+" ./\n"))
	m.run("apt-get update -o APT::Sandbox::User=root")
}

// wantCandidate checks the version of a package that apt chooses if the given version is
// installed. installed is empty before the first installation.
func (m aptMachine) wantCandidate(name, installed, want string) {
	m.t.Helper()
	var status string
	if installed != "" {
		status = "Package: " + name + "\nStatus: install ok installed\nVersion: " + installed + "\nArchitecture: all\n"
	}
	writeAt(m.t, m.root+"/status", []byte(status))
	printed := m.run("apt-cache -o Dir::State::status=" + m.root + "/status -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= policy " + name)
	if !strings.Contains(printed, "Candidate: "+want+"\n") {
		m.t.Errorf("with %q installed, apt does not choose %s:\n%s", installed, want, printed)
	}
}

// install installs a deb in place of any other version.
func (m aptMachine) install(deb string) {
	m.t.Helper()
	m.run("dpkg --root=" + m.root + " --log=/dev/null --force-not-root,script-chrootless,bad-path,unsafe-io --install " + deb)
}

func (m aptMachine) read(path string) string {
	m.t.Helper()
	return string(testkit.Must(os.ReadFile(m.root + path)))
}

// newKeyringMachine returns a machine that has run the page's first line, and has widget-keyring 1.0.
func newKeyringMachine(t *testing.T, a *admins) aptMachine {
	m, offer := newAptMachine(t, a)
	m.run(offer.Install[0])
	m.install(a.buildKeyring("1.0", "022"))
	return m
}

// addNextKey exports a policy in which a further key signs the index.
func (a *admins) addNextKey() {
	next := a.world.Certify(a.t, "Next")
	a.signIndexWith(a.world.Policy.Suites[0].IndexCertificates(evidencetest.IndexName)[0].Fingerprint, next.Fingerprint())
	a.export(next.Armor())
}

func TestAptChoosesTheVendorsProductOverTheDistributionsPackage(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	for _, c := range []struct {
		vendor, distribution string
		isOldApt             bool
	}{
		{"Origin: log.example.org\n", "Origin: Debian\n", false},
		{"", "Origin: Ubuntu\n", true},
		{"Origin: Debian tools by Example\n", "Origin: Debian Backports\n", false},
	} {
		m, offer := newAptMachine(t, a)
		if c.isOldApt {
			offer.Install = offer.OldApt
		}
		m.run(offer.Install[0] + " && rm /etc/apt/sources.list.d/widget.*")
		m.addRepository("mirror", c.vendor+"Suite: stable\n", "widget=1.0", "widget=1.1", "openssl=1.0")
		m.addRepository("distribution", c.distribution+"Suite: stable\n", "widget=3.1-1", "openssl=3.0-1")
		m.wantCandidate("widget", "", "1.1")
		m.wantCandidate("widget", "1.0", "1.1")
		m.wantCandidate("widget", "1.2", "1.2") // The vendor has rolled this version back.
		m.wantCandidate("openssl", "", "3.0-1")

		m.addRepository("security", c.distribution+"Suite: stable-security\n", "widget=3.1-2")
		m.wantCandidate("widget", "1.1", "1.1")
		m.wantCandidate("widget", "3.1-1", "3.1-2")
	}
}

func TestAnErrorPageDoesNotBecomeAPin(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	m, offer := newAptMachine(t, a)
	writeAt(t, filepath.Join(a.dir, "web/install/widget.pref"), []byte("<!doctype html>\n<title>Not found</title>\n"))
	m.run("if " + offer.Install[0] + "; then exit 1; fi; apt-cache policy")
	m.wantEntries("")
}

func TestTheKeyringPackageBringsThePinAndLaterProductsAndKeepsTheCustomersChanges(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	m, _ := newAptMachine(t, a)
	first := a.buildKeyring("1.0", "022")
	m.install(first)
	m.run("sed -i 's/Priority: 99/Priority: -1/' " + pinPath)

	a.releaseTagsOf("widget", "my_gadget")
	a.export()
	m.install(a.buildKeyring("1.1", "022"))
	a.wantInFile("web/install/widget.pref", "Package: widget-keyring widget my-gadget\n")
	want := strings.Replace(a.files()["web/install/widget.pref"], "Priority: 99", "Priority: -1", 1)
	if diff := cmp.Diff(want, m.read(pinPath)); diff != "" {
		t.Errorf("after an upgrade, the pin differs (-want +got):\n%s", diff)
	}
	m.install(first)
	if diff := cmp.Diff(want, m.read(pinPath)); diff != "" {
		t.Errorf("after a downgrade, the pin differs (-want +got):\n%s", diff)
	}

	m.run("rm " + pinPath)
	m.install(a.buildKeyring("1.2", "022"))
	if left := m.run("ls /etc/apt/preferences.d"); left != "" {
		t.Errorf("the customer has deleted the pin, but an upgrade leaves %s", left)
	}
}

func TestTheKeyringPackageChangesOnlyTheKeysOfAnEditedEntry(t *testing.T) {
	t.Parallel()
	const ownEntry = "# Our own mirror\n\nTypes: deb\nURIs: https://signed.example.com\nSuites: stable\nComponents: main\nSigned-By:\n /etc/own.gpg\n"
	a := newProject(t, "widget")
	m := newKeyringMachine(t, a)
	edited := func() string {
		head, rest, _ := strings.Cut(a.files()["web/install/widget.sources"], "URIs: ")
		_, rest, _ = strings.Cut(rest, "\n")
		return head + "URIs: https://ann:secret@mirror.example.com\n" + rest + "Architectures: amd64\n" + ownEntry
	}
	writeAt(t, m.root+sourcesPath, []byte(edited()))
	m.run("chmod 600 " + sourcesPath)

	a.addNextKey()
	a.exportWeb(export.Options{URLs: []string{"https://moved.example.org"}})
	m.install(a.buildKeyring("1.1", "022"))
	if diff := cmp.Diff(edited(), m.read(sourcesPath)); diff != "" {
		t.Errorf("the entry differs (-want +got):\n%s", diff)
	}
	if mode := m.run("stat -c %a " + sourcesPath); mode != "600\n" {
		t.Errorf("the file with the login has got the mode %s", mode)
	}
	m.wantEntries("widget.sources")
}

func TestAnUneditedEntryFollowsTheRepositoryToANewAddress(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	m := newKeyringMachine(t, a)
	a.addNextKey()
	a.exportWeb(export.Options{URLs: []string{"https://moved.example.org"}})
	m.install(a.buildKeyring("1.1", "022"))
	if diff := cmp.Diff(a.files()["web/install/widget.sources"], m.read(sourcesPath)); diff != "" {
		t.Errorf("the entry differs from the page's (-want +got):\n%s", diff)
	}
	m.run("dpkg --root=" + m.root + " --log=/dev/null --force-not-root,script-chrootless,bad-path --purge widget-keyring")
	if left := m.run("find /etc/apt -type f"); left != "" {
		t.Errorf("a purge leaves %s", left)
	}
}
