package lockfile_test

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/lockfile/lockfiletest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// download returns the names of the files that a build for amd64 gets.
func download(t *testing.T, d lockfile.Downloader, tree files) (names []string, err error) {
	t.Helper()
	set, err := read(tree)
	testkit.Check(t, err)
	stored, err := d.Download(t.Context(), &set, "x86_64", t.TempDir())
	for _, s := range stored {
		names = append(names, path.Base(s.Path))
	}
	return names, err
}

// oneOfEach publishes a package of each kind, and returns their lock files.
func oneOfEach(r *lockfiletest.Registry) files {
	return files{
		"package-lock.json": npmLock(`"integrity": "` + r.NPM("a", "1.0.0", "") + `"`),
		"Cargo.lock":        r.Crate("a", "1.0.0"),
		"r.txt":             "a==1.0 --hash=sha256:" + r.Wheel("a", "any"),
	}
}

func TestOnlyWheelsOfTheArchitectureAreDownloaded(t *testing.T) {
	r := lockfiletest.New(t)
	r.Wheel("a", "linux_x86_64") // not locked
	locks := files{"r.txt": "a==1.0", "pylock.toml": pylockStart}
	var want []string
	for i, platform := range []string{"any", "manylinux2014_x86_64.manylinux_2_17_x86_64", "musllinux_1_2_x86_64", "macosx_10_9_x86_64", "win_amd64", "manylinux_2_17_aarch64"} {
		sum := r.Wheel("a", platform)
		name := "a-1.0-py3-none-" + platform + ".whl"
		locks["r.txt"] += " --hash=sha256:" + sum
		locks["pylock.toml"] += "[[packages.wheels]]\nurl = 'https://files.pythonhosted.org/packages/" + name + "'\n[packages.wheels.hashes]\nsha256 = '" + sum + "'\n"
		if i < 3 {
			want = append(want, name)
		}
	}
	for name, content := range locks {
		if got, err := download(t, lockfile.Downloader{Mirrors: r.Mirrors}, files{name: content}); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, want)
		}
	}
}

func TestEntriesThatNPMDoesNotDownloadAreLeftOut(t *testing.T) {
	r := lockfiletest.New(t)
	integrity := `"integrity": "` + r.NPM("a", "1.0.0", "") + `"`
	for members, want := range map[string]int{
		`"inBundle": true`:                                      0,
		`"inBundle": true, ` + integrity:                        1,
		`"link": true, "resolved": "../a"`:                      0,
		`"optional": true, "os": "darwin", ` + integrity:        0,
		`"optional": true, "cpu": ["!x64"], ` + integrity:       0,
		`"optional": true, "os": ["!win32"], ` + integrity:      1,
		`"optional": true, "cpu": ["arm", "x64"], ` + integrity: 1,
		`"resolved": false, ` + integrity:                       1,
	} {
		if got, err := download(t, lockfile.Downloader{Mirrors: r.Mirrors}, files{"web/package-lock.json": npmLock(members)}); err != nil || len(got) != want {
			t.Errorf("%s: got %d files, %v, want %d", members, len(got), err, want)
		}
	}
}

func TestOldCargoLockIsDownloadedByTheMirrorsTemplate(t *testing.T) {
	r := lockfiletest.New(t)
	r.Put("/index/config.json", `{"dl": "`+r.Mirrors.NPM+`/{prefix}/{crate}-{version}"}`)
	r.Put("/npm/1/a-1.0.0", "test")
	lock := crateStart + publicSource + "[metadata]\n'checksum a 1.0.0 (registry+https://github.com/rust-lang/crates.io-index)' = '" + someSHA256 + "'"
	if got, err := download(t, lockfile.Downloader{Mirrors: r.Mirrors}, files{"Cargo.lock": lock}); len(got) != 1 {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestCacheSparesAllRequestsUnlessItIsDamaged(t *testing.T) {
	r := lockfiletest.New(t)
	locks := oneOfEach(r)
	d := lockfile.Downloader{Mirrors: r.Mirrors, Cache: t.TempDir()}
	requests := func() int64 {
		_, err := download(t, d, locks)
		testkit.Check(t, err)
		return r.Requests.Swap(0)
	}
	cold := requests()
	cached := requests()
	for _, kept := range testkit.Must(filepath.Glob(d.Cache + "/*")) {
		testkit.Check(t, os.Truncate(kept, 70))
	}
	if damaged := requests(); cached != 0 || damaged != cold {
		t.Errorf("got %d requests at first, %d with the cache, and %d with a damaged one", cold, cached, damaged)
	}
}

func TestMirrorIsNotTrusted(t *testing.T) {
	const page = "/python/simple/a/"
	type registry = *lockfiletest.Registry
	for want, change := range map[string]func(registry, files){
		"package-lock.json: line 2: a 1.0.0: the server sent a web page":   func(r registry, _ files) { r.Put("/npm/a/-/a-1.0.0.tgz", "<!DOCTYPE html>") },
		"r.txt: line 1: a 1: the index lists no file":                      func(_ registry, locks files) { locks["r.txt"] = "a==1" + someHash },
		"Cargo.lock: line 1: a 1.0.0: HTTP status 404":                     func(r registry, _ files) { r.Put("/crates/a/1.0.0/download", "") },
		"the mirror does not serve the config.json":                        func(r registry, _ files) { r.Put("/index/config.json", "<html>") },
		"r.txt: line 1: a 1.0: the index lists no file with the hash 9f86": func(_ registry, locks files) { locks["r.txt"] += someHash },
		"lists no file":   func(r registry, _ files) { r.Put(page, strings.ReplaceAll(r.Get(page), "a-1.0", "a-%2F..%2Fa")) },
		"under two names": func(r registry, _ files) { r.Put(page, strings.ReplaceAll(r.Get(page), "any", "win32")+r.Get(page)) },
		"two files under one name": func(r registry, locks files) {
			locks["r.txt"] += " --hash=sha256:" + r.PythonFile("a", "a-1.0-py3-none-any.whl", "other")
		},
		"cannot be read": func(r registry, _ files) {
			r.Put(page, strings.ReplaceAll(r.Get(page), "../..", "file://"+t.TempDir()))
		},
	} {
		r := lockfiletest.New(t)
		locks := oneOfEach(r)
		change(r, locks)
		_, err := download(t, lockfile.Downloader{Mirrors: r.Mirrors}, locks)
		failed, ok := errors.AsType[*lockfile.DownloadError](err)
		if !ok || !strings.Contains(failed.Found, want) || strings.Contains(failed.Found, "127.") || strings.Contains(err.Error(), lockfiletest.Password) {
			t.Errorf("got %v, want %q and no secret", err, want)
		}
	}
}

func TestPasswordOfAMirrorGoesToNoOtherServer(t *testing.T) {
	r := lockfiletest.New(t)
	other := lockfiletest.New(t)
	r.Put("/index/config.json", other.Get("/index/config.json"))
	if _, err := download(t, lockfile.Downloader{Mirrors: r.Mirrors}, files{"Cargo.lock": other.Crate("a", "1.0.0")}); !strings.Contains(fmt.Sprint(err), "status 401") {
		t.Errorf("got %v, want status 401", err)
	}
}

func TestInvalidMirrorIsRefusedWithoutItsPassword(t *testing.T) {
	err := lockfile.Mirrors{NPM: "user:" + lockfiletest.Password + "@example.org"}.Check()
	if !errors.Is(err, lockfile.ErrMirror) || strings.Contains(err.Error(), lockfiletest.Password) {
		t.Errorf("got %v", err)
	}
}

func TestFilesThatAreTooLargeOrContradictAreRefused(t *testing.T) {
	r := lockfiletest.New(t)
	crate := r.Crate("a", "1.0.0")
	r.Wheel("a", "any")
	for want, locks := range map[string]files{
		"Cargo.lock: line 2: a 1.0.0: the file has a different digest": {"Cargo.lock": crateStart + publicSource + "checksum = '" + someSHA256 + "'"},
		"r.txt: line 1: a 1.0: the index has a digest other than":      {"r.txt": "a==1.0" + someHash},
		"pylock.toml: line 2: a: the index has a digest other than": {
			"pylock.toml": pylockStart + "archive = {url = 'https://files.pythonhosted.org/a-1.0-py3-none-any.whl', hashes.sha256 = '" + someSHA256 + "'}",
		},
		"Cargo.lock: line 1: with a 1.0.0, the locked files are larger": {"Cargo.lock": crate},
		"b/Cargo.lock: line 2: a 1.0.0 has a different digest than in Cargo.lock: line 1": {
			"Cargo.lock": crate, "b/Cargo.lock": crateStart + publicSource + "checksum = '" + someSHA256 + "'",
		},
		"pylock.toml: line 2: a-1.zip is larger than 2 GiB": {
			"pylock.toml": pylockStart + "sdist = {url = 'https://files.pythonhosted.org/a-1.zip', size = 3_000_000_000, hashes.sha256 = '" + someSHA256 + "'}",
		},
	} {
		_, err := lockfile.DownloadAtMost(lockfile.Downloader{Mirrors: r.Mirrors}, t.Context(), new(testkit.Must(read(locks))), "amd64", t.TempDir(), 10)
		if _, ok := errors.AsType[*lockfile.Refusal](err); !ok || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
