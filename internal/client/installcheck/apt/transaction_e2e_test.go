//go:build e2e

package apt

import (
	"crypto/sha512"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/repoindex"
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
}

func TestE2EAnotherSourceAccountsOnlyForItsOwnArchitecture(t *testing.T) {
	m := newMachine(t)
	foreign := strings.Replace(m.entry("library", "old"), "Architecture: all", "Architecture: amd64", 1)
	location := m.offer([]string{m.entry("library", "old")}, []string{foreign + "Depends: unobtainable\n"})
	m.want(location, map[string]string{"library": listed}, "install", "library")
}

func TestE2EOneUnusualEntryLeavesAnotherSourceUsable(t *testing.T) {
	m := newMachine(t)
	twice := "Version: 0\n" + strings.Replace(m.entry("twice", "twice"), "Version: 1", "Version: 1:1", 1)
	location := m.offer(nil, []string{twice, m.entry("after", "after"), m.entry("planted", "good")})
	m.write("var/cache/apt/archives/planted_1_all.deb", "evil")
	m.want(location, map[string]string{"planted": errUnlisted.Error()}, "install", "twice", "after", "planted")
}

func TestE2EListsAreReadAsTheSignerReadsThem(t *testing.T) {
	m := newMachine(t)
	ours := m.entry("ours", "ours")
	location := m.offer([]string{ours}, nil)
	s := testkit.Must(Manager{}.Open(t.Context()))
	x := sourcesOf(s, location).Verified[0]
	stored := filepath.Join(x.Dir, x.ID)
	wantError := func(reason string) {
		t.Helper()
		err := s.Read(x, nil, func(repoindex.Entry) error { return nil })
		if !strings.Contains(fmt.Sprint(err), reason) {
			t.Errorf("got %v, want %q", err, reason)
		}
	}
	for reason, list := range map[string]string{
		"given twice":                "Package: decoy\n" + ours,
		"no SHA256":                  m.entryWithSHA512("ours"),
		"continues on the next line": strings.Replace(ours, "SHA256: ", "SHA256:\n ", 1),
	} {
		m.publish("checked", "Packages", list)
		testkit.Check(t, os.Rename("www/checked/Packages", stored+"Packages"), os.Rename("www/checked/Release", stored+"Release"))
		wantError(reason)
	}
	m.write(stored+"Packages", ours)
	wantError("given in the Release file")
	m.write(stored+"Release", "Date: Wed, 01 Jan 2020 00:00:00 UTC\n")
	wantError("no SHA-256 of the list")
}

func TestE2EAVersionThatIsListedTooOftenIsRefused(t *testing.T) {
	m := newMachine(t)
	location := m.offer(slices.Repeat([]string{m.entry("ours", "ours")}, maxListings+1), nil)
	m.want(location, map[string]string{"ours": "listed more than"}, "install", "ours")
}

func TestE2EAptForgetsAReplacedListOfTheSameSizeAndTime(t *testing.T) {
	m := newMachine(t)
	location := m.offer([]string{m.entry("forged", "same")}, nil)
	s := testkit.Must(Manager{}.Open(t.Context()))
	x := sourcesOf(s, location).Verified[0]
	list := filepath.Join(x.Dir, x.Lists[0].File)
	before := testkit.Must(os.Stat(list))
	testkit.Check(t, s.ChangeIndexes(func() error {
		m.write(list, m.entry("honest", "same"))
		return os.Chtimes(list, before.ModTime(), before.ModTime())
	}))
	if names := testkit.Must(exec.CommandContext(t.Context(), "apt-cache", "pkgnames").Output()); string(names) != "honest\n" {
		t.Errorf("apt knows %q", names)
	}
}

func TestE2EUpcomingHasUpgradesTheirNewDependenciesAndTheCache(t *testing.T) {
	m := newMachine(t)
	m.write("var/lib/dpkg/status", "Package: old\nVersion: 0\nArchitecture: all\nStatus: install ok installed\n")
	m.offer([]string{m.entry("old", "old") + "Depends: new\n", m.entry("new", "new"), m.entry("unrelated", "unrelated")}, nil)
	m.write("var/cache/apt/archives/cached_1%3a2_all.deb", "cached")
	got := testkit.Must(Manager{}.Open(t.Context())).Upcoming(t.Context())
	want := []installcheck.Version{{Name: "new", Version: "1"}, {Name: "old", Version: "1"}, {Name: "cached", Version: "1:2"}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestE2EVersionCannotForgeALineOfTheProtocol(t *testing.T) {
	m := newMachine(t)
	forged := strings.Replace(m.entry("ours", "ours"), "Version: 1", "Version: 1 all none **CONFIGURE**\n x", 1)
	location := m.offer([]string{forged}, nil)
	begun := m.begin("install", "ours")
	if packages, err := begun.Packages(t.Context(), sourcesOf(begun, location)); err == nil {
		t.Errorf("got %v, want an error", packages)
	}
}

func TestE2EOnlyNamedFilesAreTheUsersOwn(t *testing.T) {
	m := newMachine(t)
	location := "file:" + m.dir + "/www/checked/"
	m.publish("checked", "Packages", m.entry("ours", "ours"))
	m.use(location)
	m.enable()
	m.write("tree/DEBIAN/control", "Package: own\nVersion: 1\nArchitecture: all\n")
	m.run("dpkg-deb", "--nocheck", "-Zgzip", "--build", "tree", "own.deb")
	m.want(location, map[string]string{"ours": listed}, "install", "./own.deb", "ours")
	m.want(location, nil, "install", "--with-source", "./own.deb", "own")

	digest, size, err := osfile.Digest("own.deb")
	testkit.Check(t, err)
	m.write("own.changes", fmt.Sprintf("Format: 1.8\nChecksums-Sha256:\n %v %d own.deb\n", digest, size))
	m.want(location, nil, "install", "./own.changes")

	// apt cuts this command line short, and the test does not run as a child of apt.
	cutShort := strings.Repeat("./", 300) + "own.deb"
	m.want(location, map[string]string{"own": errUnlisted.Error()}, "install", cutShort)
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
		t.Errorf("got %v", hooks)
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

func TestE2EAFileThatAptLacksIsNotBlamedOnTheRepository(t *testing.T) {
	m := newMachine(t)
	location := "file:" + m.dir + "/www/checked/"
	m.publish("checked", "Packages", m.entry("ours", "ours"))
	m.use(location)
	m.enable()
	begun := m.begin("install", "--no-download", "ours")
	_, err := begun.Packages(t.Context(), sourcesOf(begun, location))
	if !strings.Contains(fmt.Sprint(err), "--no-download") {
		t.Errorf("got %v", err)
	}
	m.want(location, map[string]string{"ours": listed}, "install", "ours")
}
