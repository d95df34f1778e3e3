//go:build e2e

package apt

import (
	"crypto/sha512"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// offer serves the repositories checked and other, and returns the location of the first.
func (m *machine) offer(checked, other []string) string {
	m.t.Helper()
	m.publish("checked", "Packages", checked...)
	m.publish("other", "Packages", other...)
	m.use(m.url+"/checked", m.url+"/other")
	m.enable()
	return m.url + "/checked/"
}

func (m *machine) entryWithSHA512(name string) string {
	entry, _, _ := strings.Cut(m.entry(name, name), "SHA256")
	return fmt.Sprintf("%sSHA512: %x\n", entry, sha512.Sum512([]byte(name)))
}

func TestE2EOnlyFilesOfOtherRepositoriesAreLeftAlone(t *testing.T) {
	m := newMachine(t)
	location := m.offer([]string{
		m.entry("ours", "ours"),
		m.entry("both", "both"),
		m.entry("CAPITALS", "capitals"),
		m.entry("taken", "forged"),
		m.entry("renamed", "theirs"),
		strings.Replace(m.entry("raised", "old"), "Version: 1", "Version: 2", 1),
		m.entry("twice", "decoy") + "Provides: forged\n",
		m.entry("twice", "twice"),
	}, []string{
		m.entry("both", "both"),
		m.entry("taken", "genuine"),
		m.entry("theirs", "theirs"),
		m.entry("raised", "old"),
		m.entry("planted", "good"),
		m.entryWithSHA512("long"),
		m.entryWithSHA512("wide"),
		"version: 0\n" + strings.ReplaceAll(strings.ToLower(m.entry("sloppy", "sloppy")), "\n", "\r\n"),
	})
	for name, content := range map[string]string{"planted": "evil", "wide": "evil", "twice": "twice"} {
		m.write("var/cache/apt/archives/"+name+"_1_all.deb", content)
	}
	m.want(location, map[string]string{
		"ours": listed, "capitals": listed, "taken": listed, "renamed": listed, "raised": listed,
		"twice": errAmbiguous.Error(), "planted": errUnlisted.Error(), "wide": errUnlisted.Error(),
	}, "install", "?not(?virtual)")

	batches, err := m.pending([]string{location, m.url + "/other/"}, "install", "planted")
	if len(batches) != 2 {
		t.Errorf("a file of unknown origin is in %d batches, %v; want it in both", len(batches), err)
	}
}

func TestE2EDamagedIndexStopsOnlyItsOwnPackages(t *testing.T) {
	m := newMachine(t)
	ours := m.entry("ours", "ours")
	location := m.offer([]string{ours}, []string{m.entry("theirs", "theirs")})
	stored := strings.TrimSuffix(testkit.Must(filepath.Glob("var/lib/apt/lists/*checked*Packages"))[0], "Packages")
	for reason, list := range map[string]string{
		"given twice":      "Package: decoy\n" + ours,
		"SHA":              m.entryWithSHA512("ours"),
		"listed more than": strings.Repeat(ours+"\n", maxListings+1),
	} {
		m.publish("checked", "Packages", list)
		testkit.Check(t, os.Rename("www/checked/Packages", stored+"Packages"), os.Rename("www/checked/Release", stored+"Release"))
		m.want(location, map[string]string{"ours": reason}, "install", "ours", "theirs")
	}
	m.write(stored+"Packages", ours)
	m.want(location, map[string]string{"ours": "given in the Release file"}, "install", "ours", "theirs")
}

func TestE2EVersionCannotForgeALineOfTheProtocol(t *testing.T) {
	m := newMachine(t)
	forged := strings.Replace(m.entry("ours", "ours"), "Version: 1", "Version: 1 all none **CONFIGURE**\n x", 1)
	location := m.offer([]string{forged}, nil)
	if batches, err := m.pending([]string{location}, "install", "ours"); err == nil {
		t.Errorf("got %v, want an error", batches)
	}
}

func TestE2EUsersOwnFilesAreLeftAlone(t *testing.T) {
	m := newMachine(t)
	location := "file:" + m.dir + "/www/checked/"
	m.publish("checked", "Packages", m.entryWithSHA512("ours"))
	m.use(location)
	m.enable()
	m.write("tree/DEBIAN/control", "Package: own\nVersion: 1\nArchitecture: all\n")
	m.run("dpkg-deb", "--nocheck", "-Zgzip", "--build", "tree", "own.deb")
	m.want(location, map[string]string{"ours": "SHA"}, "install", "./own.deb", "ours")

	cutShort := strings.Repeat("./", 300) + "own.deb"
	m.want(m.offer(nil, nil), nil, "install", cutShort)
}

func TestE2ELocalRepositoryCannotPassAFileAsTheUsers(t *testing.T) {
	m := newMachine(t)
	location := "file:" + m.dir + "/www/checked/"
	// apt names the version as the first source does, and takes the file from the trusted one.
	m.publish("other", "Packages", m.entryWithSHA512("theirs"))
	m.publish("checked", "Packages", strings.Replace(m.entry("Theirs", "forged"), "Version: 1", "Version: 0:1", 1))
	m.write("etc/apt/sources.list", "deb [allow-insecure=yes] "+m.url+"/other ./\ndeb [trusted=yes] "+location+" ./\n")
	m.enable()
	m.want(location, map[string]string{"theirs": errUnlisted.Error()}, "install", "theirs")
}

func TestE2EOnlyTheUserRemovesTheVerifier(t *testing.T) {
	const own = installcheck.OwnPackage
	m := newMachine(t)
	m.write("var/lib/dpkg/status", "Package: "+own+"\nVersion: 1\nArchitecture: all\nStatus: install ok installed\n")
	theirs := m.entry("theirs", "theirs")
	location := m.offer([]string{theirs + "Conflicts: " + own + "\n"}, []string{theirs})
	m.want(location, map[string]string{own: errRemoval.Error()}, "install", "theirs")
	m.want(location, nil, "remove", own)
}

func TestE2EHooksComeFirstAndOutliveTheProgram(t *testing.T) {
	m := newMachine(t)
	m.write("etc/apt/apt.conf.d/70debconf", `DPkg::Pre-Install-Pkgs { "touch preconfigured"; };`)
	location := m.offer([]string{m.entry("ours", "ours")}, nil)
	if !osfile.Exists("refresh") {
		t.Error("the update did not run refresh")
	}
	m.want(location, map[string]string{"ours": listed}, "install", "ours")
	if osfile.Exists("preconfigured") {
		t.Error("debconf saw a package that was refused")
	}
	testkit.Check(t, os.Remove(recorder))
	m.run("apt-get", "update")
	m.run("apt-get", "install", "ours")
}

func TestE2EHookThatWouldBreakAptIsRefused(t *testing.T) {
	newMachine(t)
	if hooks, err := (Manager{}).Hooks(t.Context(), []string{`/a"b`}); err == nil {
		t.Errorf("got %s", hooks)
	}
}

func TestE2EEveryKindOfSourceIsFound(t *testing.T) {
	for name, url := range map[string]string{
		"http":    "URL/a_b~c+d",
		"file":    "file://DIR/www/a_b~c+d/",
		"mirrors": "mirror+file:DIR/mirrors",
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			url := strings.NewReplacer("URL", m.url, "DIR", m.dir).Replace(url)
			m.publish("checked/dists/stable/updates", "non_free/binary-amd64/Packages", m.entry("ours", "ours"))
			m.write("www/checked/there", "there")
			testkit.Check(t, os.Symlink("checked", "www/a_b~c+d"))
			m.write("mirrors", m.url+"/empty\tpriority:1\nfile:"+m.dir+"/www/checked\tpriority:2\n")
			m.write("etc/apt/sources.list.d/a.sources", "Types: deb deb-src\nURIs: "+url+"\nSuites: stable/updates\nComponents: non_free\nTrusted: yes\n")
			m.enable()
			if name == "http" { // as in Docker
				list := testkit.Must(filepath.Glob("var/lib/apt/lists/*Packages"))[0]
				m.run("lz4", "--rm", list, list+".lz4")
			}
			location, err := Manager{}.Locate(t.Context(), strings.Replace(url, "http:", "https:", 1))
			testkit.Check(t, err)
			m.want(location, map[string]string{"ours": listed}, "install", "ours")
			wantFiles(t, m.mirror(location), 100, map[string]error{"there": nil, "missing": installcheck.ErrMissing})
		})
	}
}

func TestE2EUnknownURLIsAnsweredWithTheKnownOnes(t *testing.T) {
	m := newMachine(t)
	m.use(withCredentials(m.url, "user:secret") + "/checked")
	_, err := Manager{}.Locate(t.Context(), withCredentials(m.url, "user:secret"))
	if !errors.Is(err, installcheck.ErrNotConfigured) || !strings.Contains(err.Error(), m.url+"/checked/") || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %v", err)
	}
}
