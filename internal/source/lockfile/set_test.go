package lockfile_test

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/lockfile/lockfiletest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

type files = lockfiletest.Files

// read reads the lock files in a tree, and ignores its other files.
func read(tree files) (lockfile.Set, error) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(tree)), func(name string) bool { return !lockfile.Known(name) })
	return lockfile.Read(lockfiletest.Tree(tree), names)
}

const (
	someSHA256    = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
	someHash      = " --hash=sha256:" + someSHA256
	someIntegrity = `"integrity": "sha1-qUqP5cyxm6YcTAhz05Hph5gvu9M="`
	crateStart    = "version = 3\n[[package]]\nname = 'a'\nversion = '1.0.0'\n"
	publicSource  = "source = 'registry+https://github.com/rust-lang/crates.io-index'\n"
	pylockStart   = "lock-version = '1.0'\n[[packages]]\nname = 'a'\n"
)

// npmLock has the package a, with these members, in line 2.
func npmLock(members string) string {
	return `{"lockfileVersion": 3, "packages": {"": {},` + "\n" + `"node_modules/a": {"version": "1.0.0", ` + members + `}}}`
}

var badLocks = []struct{ name, content, want string }{
	{"package-lock.json", npmLock(`"dev": true`), "line 2: a has no valid integrity"},
	{"package-lock.json", npmLock(`"integrity": "md5-CY9rzUYh03PK3k6DJie09g== sha512-AAAA"`), "line 2: a has no valid integrity"},
	{"package-lock.json", npmLock(`"inBundle": true, "resolved": "https://example.org/a.tgz"`), "line 2: a has no valid integrity"},
	{"package-lock.json", npmLock(`"resolved": "git+ssh://git@example.org/a.git#1234", ` + someIntegrity), "line 2: a comes from Git"},
	{"package-lock.json", npmLock(`"resolved": "file:///a.tgz", ` + someIntegrity), "line 2: a comes from Git or a local path"},
	{"package-lock.json", npmLock(`"resolved": "https://u:p@example.org/a.tgz", ` + someIntegrity), "line 2: the URL of a has a user"},
	{"package-lock.json", npmLock(`"link": true, "resolved": "../a"`), `line 2: "a" is a directory outside`},
	{"package-lock.json", npmLock(`"name": "../b; \u001b", ` + someIntegrity), `line 2: "../b, \x1b@1.0.0" is not the name`},
	{"package-lock.json", npmLock("\n<<<<<<< HEAD"), "line 3: invalid JSON"},
	{"package-lock.json", npmLock(someIntegrity + ",\n" + someIntegrity), "line 3: invalid JSON"},
	{"package-lock.json", npmLock(`"integrity": 7`), "line 2: a value is missing or has the wrong type"},
	{"package-lock.json", `{"lockfileVersion": 5}`, "line 1: lockfileVersion"},
	{"npm-shrinkwrap.json", `{"lockfileVersion": 1, "dependencies": {"a": {"version": "github:a/a#1234"}}}`, "line 1: a comes from Git"},
	{"Cargo.lock", crateStart + publicSource, "line 2: a has no valid checksum"},
	{"Cargo.lock", crateStart + "source = 'git+https://example.org/a#1234'", "line 2: a comes from Git"},
	{"Cargo.lock", "[[package]]\nname = '../a'\nversion = '1'\n" + publicSource, `line 1: "../a 1" is not the name`},
	{"Cargo.lock", crateStart + "name = 'b'", `line 5: "name" is given twice`},
	{"Cargo.lock", crateStart + "=======\n\n", "line 5: invalid TOML"},
	{"Cargo.lock", strings.Repeat("a.", 300) + "a = 1", "line 1: a key has more than"},
	{"Cargo.lock", "", "line 1: it has no [[package]]"},
	{"pylock.toml", "lock-version = '2.0'", "line 1: lock-version"},
	{"pylock.toml", pylockStart + "vcs = {url = 'https://example.org/a.git'}", "line 2: a has no wheel or sdist"},
	{"pylock.toml", pylockStart + "directory.path = '../a'", "line 2: a has no wheel or sdist"},
	{"pylock.toml", pylockStart + "[[packages.wheels]]\npath = '../a-1-py3-none-any.whl'", "line 4: a comes from Git or a local path"},
	{"pylock.toml", pylockStart + "wheels = [\n{url = 'https://example.org/a-1-py3-none-any.whl'}]", "line 5: a file of a has no valid sha256"},
	{"pylock.toml", pylockStart + "sdist = {name = 'a-/../a.zip', url = 'https://example.org/a', hashes.sha256 = '" + someSHA256 + "'}", `line 2: "a-/../a.zip" is not`},
	{"r.txt", "a==1 \\\n" + someHash + "\n# via b\nb==1", "line 4: b has no --hash"},
	{"r.txt", "a>=1" + someHash, `line 1: "a>=1" is not NAME==VERSION`},
	{"r.txt", "a==1 --hash=md5:" + someSHA256, "line 1: a --hash is not sha256"},
	{"r.txt", "a==1" + someHash + "\n" + someHash, "line 2: --hash belongs to no requirement"},
	{"r.txt", "a @ git+https://example.org/a" + someHash, "line 1: a requirement comes from Git"},
	{"r.txt", "-e .", "line 1: -e names Git, a URL or a local path; remove the line, as uv export --no-emit-workspace does"},
	{"r.txt", "./member", "line 1: a requirement is a local directory; remove the line, as uv export --no-emit-workspace does"},
	{"r.txt", "../a-1-py3-none-any.whl", "line 1: a requirement comes from Git, a URL or a local path"},
	{"r.txt", "https://example.org/a-1-py3-none-any.whl", "line 1: a requirement comes from Git, a URL"},
	{"r.txt", "a==1 --hash=sha512:" + someSHA256 + someSHA256, "line 1: a has no --hash with sha256"},
	{"package-lock.json", npmLock(`"resolved": "file:../a.tgz", ` + someIntegrity), "line 2: a comes from Git or a local path"},
	{"package-lock.json", npmLock(`"resolved": "file:~/a.tgz", ` + someIntegrity), "line 2: a comes from Git or a local path"},
	{"r.txt", "-r other.txt", "line 1: it includes a file that is not in locks"},
	{"r.txt", "-i file:///index", "line 1: the index comes from Git or a local path"},
	{"r.txt", strings.Repeat("--extra-index-url https://example.org\n", 8), "line 8: more than 8 indexes"},
	{"r.txt", "\xff\xfea\x00", "it is not UTF-8"},
}

func TestBadEntriesAreRefusedWithFileAndLine(t *testing.T) {
	for _, c := range badLocks {
		for _, content := range []string{c.content, "\ufeff" + strings.ReplaceAll(c.content, "\n", "\r\n")} {
			if _, err := read(files{c.name: content}); !strings.HasPrefix(fmt.Sprint(err), c.name+": "+c.want) {
				t.Errorf("%q: got %v, want %s", content, err, c.want)
			}
		}
	}
}

func TestPatchesCommittedFilesAndLongerHashesAreAccepted(t *testing.T) {
	for _, c := range []struct {
		name, content string
		downloads     bool
	}{
		{"package-lock.json", strings.Replace(npmLock(`"patched": {"path": "patches/a.patch"}, `+someIntegrity), ": 3", ": 4", 1), true},
		{"package-lock.json", npmLock(`"resolved": "file:vendor/a-1.0.0.tgz", ` + someIntegrity), false},
		{"web/package-lock.json", npmLock(`"resolved": "file:../a.tgz", ` + someIntegrity), false},
		{"package-lock.json", `{"lockfileVersion": 1, "dependencies": {"a": {"version": "file:a.tgz", ` + someIntegrity + `}}}`, false},
		{"pylock.toml", pylockStart + "[[packages.wheels]]\npath = 'vendor/a-1-py3-none-any.whl'", false},
		{"pylock.toml", pylockStart + "archive.path = 'a-1.tar.gz'", false},
		{"r.txt", "./vendor/a-1-py3-none-any.whl ; os_name == 'posix'" + someHash, false},
		{"r.txt", "a==1 --hash=sha512:" + someSHA256 + someSHA256 + someHash, true},
	} {
		set, err := read(files{c.name: c.content})
		if err != nil {
			t.Errorf("%s: %v", c.content, err)
		}
		if got := !set.Empty(); got != c.downloads {
			t.Errorf("%s: downloads something: got %t, want %t", c.content, got, c.downloads)
		}
	}
}

func TestAnNPMThatWouldLeaveOutPatchesIsStopped(t *testing.T) {
	set, err := read(files{"package-lock.json": `{"lockfileVersion": 4}`})
	testkit.Check(t, err)
	_, script := set.Offline("/in", "/scratch")
	for version, want := range map[string]bool{"9.2.0": true, "11.19.1": true, "12.0.2": false, "20.0.0": false} {
		err := exec.Command("sh", "-ec", "npm() { echo "+version+"; }\n"+script).Run()
		if stopped := err != nil; stopped != want {
			t.Errorf("npm %s is stopped: got %t, want %t", version, stopped, want)
		}
	}
}

func TestLockFilesAboveTheLimitsAreRefused(t *testing.T) {
	crate := "[[package]]\nname = 'a'\nversion = '1'\n" + publicSource + "checksum = '" + someSHA256 + "'\n"
	for want, content := range map[string]string{
		"line 81921: more than 16384 packages": strings.Repeat(crate, lockfile.MaxFiles+1),
		"more than 1048576 commas":             "a = [" + strings.Repeat("1,", 1<<20),
		"larger than 32 MiB":                   strings.Repeat(" ", lockfile.MaxText+1),
	} {
		if _, err := read(files{"Cargo.lock": content}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestRequirementsAreReadAsPipReadsThem(t *testing.T) {
	set, err := read(files{"r.txt": "# a comment \\\n--only-binary :all: --pre\nA_b[c, d] == 1.0 ; os_name == 'a-b' \\\n\t--hash sha256:" + someSHA256 + " # via c"})
	testkit.Check(t, err)
	if p := set.Python(); len(p) != 1 || p[0].Name != "a-b" || p[0].Version != "1.0" || p[0].Marker != "os_name == 'a-b'" || p[0].Place.Line != 3 {
		t.Errorf("got %+v", p)
	}
}

func FuzzLockIsReadOrRefusedInOnePlainLine(f *testing.F) {
	for _, c := range badLocks {
		f.Add(c.content)
	}
	f.Fuzz(func(t *testing.T, content string) {
		for _, name := range []string{"package-lock.json", "Cargo.lock", "pylock.toml", "r.txt"} {
			_, err := read(files{name: content})
			if said := fmt.Sprint(err); err != nil && (!strings.HasPrefix(said, name+": ") || strings.Count(said, ";") != 1 || strings.ContainsFunc(said, unicode.IsControl)) {
				t.Errorf("got %q", said)
			}
		}
	})
}
