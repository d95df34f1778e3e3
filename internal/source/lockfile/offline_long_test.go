//go:build long

package lockfile_test

import (
	"crypto/sha1"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/lockfile/lockfiletest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// offline runs a command in a tree whose locked files were downloaded, with the tools in PATH, and
// checks that it prints some lines.
func offline(t *testing.T, r *lockfiletest.Registry, tree files, command string, want ...string) {
	t.Helper()
	set, err := read(tree)
	testkit.Check(t, err)
	downloads := t.TempDir()
	scratch := t.TempDir()
	_, err = lockfile.Downloader{Mirrors: r.Mirrors}.Download(t.Context(), &set, runtime.GOARCH, downloads)
	testkit.Check(t, err, os.CopyFS(scratch+"/source", lockfiletest.Tree(tree)))
	network := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the tool asked for %s", r.Host) }))
	defer network.Close()
	env, script := set.Offline(downloads, scratch)
	sh := exec.CommandContext(t.Context(), "sh", "-ec", "(:\n"+script+")\n"+command, "sh", downloads)
	sh.Dir = scratch + "/source"
	sh.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "http_proxy=" + network.URL, "https_proxy=" + network.URL}
	for name, value := range env {
		sh.Env = append(sh.Env, name+"="+value)
	}
	said, err := sh.CombinedOutput()
	if err != nil || !strings.Contains(string(said), strings.Join(want, "\n")) {
		t.Errorf("%v, want %q in:\n%s", err, want, said)
	}
}

func TestLongNPMInstallsEachVersionOfItsLockOffline(t *testing.T) {
	r := lockfiletest.New(t)
	r.NPM("old", "1.0.0", "")
	old := sha1.Sum([]byte(r.Get("/npm/old/-/old-1.0.0.tgz")))
	const requires = `"name": "hello", "version": "1.0.0", "optionalDependencies": {"mac": "1"},
		"dependencies": {"@s/a": "1", "alias": "npm:b@2", "old": "1", "member": "file:member"}`
	digests := strings.NewReplacer(
		"$a", r.NPM("@s/a", "1.0.0", `"dependencies": {"old": "2"},`), "$b", r.NPM("b", "2.0.0", ""), "$mac", r.NPM("mac", "1.0.0", `"os": ["darwin"],`),
		"$old", "sha1-"+base64.StdEncoding.EncodeToString(old[:]), "$new", r.NPM("old", "2.0.0", ""))
	const dependencies = `"dependencies": {
		"@s/a": {"version": "1.0.0", "integrity": "$a", "requires": {"old": "2"}, "dependencies": {"old": {"version": "2.0.0", "integrity": "$new"}}},
		"alias": {"version": "npm:b@2.0.0", "resolved": "https://registry.npmjs.org/b/-/b-2.0.0.tgz", "integrity": "$b"},
		"mac": {"version": "1.0.0", "integrity": "$mac", "optional": true},
		"member": {"version": "file:member"},
		"old": {"version": "1.0.0", "resolved": "http://registry.npmjs.org/old/-/old-1.0.0.tgz", "integrity": "$old"}}`
	const packages = `"packages": {"": {` + requires + `},
		"member": {"version": "1.0.0"},
		"node_modules/member": {"resolved": "member", "link": true},
		"node_modules/@s/a": {"version": "1.0.0", "integrity": "$a", "bin": {"a": "index.js"}, "dependencies": {"old": "2"}},
		"node_modules/@s/a/node_modules/old": {"version": "2.0.0", "integrity": "$new"},
		"node_modules/alias": {"name": "b", "version": "2.0.0", "integrity": "$b"},
		"node_modules/mac": {"version": "1.0.0", "integrity": "$mac", "optional": true, "os": ["darwin"]},
		"node_modules/old": {"version": "1.0.0", "resolved": "https://registry.yarnpkg.com/old/-/old-1.0.0.tgz#1234", "integrity": "$old"}}`
	for version, members := range map[string]string{"1": dependencies, "2": packages + "," + dependencies, "3": packages} {
		t.Run(version, func(t *testing.T) {
			offline(t, r, files{
				"package.json":        "{" + requires + "}",
				"member/package.json": `{"name": "member", "version": "1.0.0"}`,
				"package-lock.json":   `{"lockfileVersion": ` + version + `, "requires": true, ` + digests.Replace(members) + "}",
			}, "npm ci; npm pack; cd node_modules; .bin/a; node alias; node old; node @s/a/node_modules/old; test -e member/package.json -a ! -e mac",
				"@s/a 1.0.0", "b 2.0.0", "old 1.0.0", "old 2.0.0")
		})
	}
}

func TestLongCargoBuildsAndPackagesOffline(t *testing.T) {
	r := lockfiletest.New(t)
	offline(t, r, files{
		"Cargo.toml":        "[package]\nname = 'hello'\nversion = '1.0.0'\nedition = '2021'\n[dependencies]\na = '1'\n[workspace]\nmembers = ['member']",
		"src/main.rs":       `fn main() { println!("a is {}", a::VERSION) }`,
		"member/Cargo.toml": "[package]\nname = 'member'\nversion = '1.0.0'",
		"member/src/lib.rs": "",
		"Cargo.lock": "version = 3\n" + r.Crate("a", "1.0.0+b.2") +
			"[[package]]\nname = 'hello'\nversion = '1.0.0'\ndependencies = ['a']\n[[package]]\nname = 'member'\nversion = '1.0.0'\n",
	}, "cargo build --locked; cargo package --locked --workspace; target/debug/hello; tar -xOf target/package/hello-1.0.0.crate hello-1.0.0/Cargo.lock | grep source",
		"a is 1.0.0+b.2", `source = "registry+https://github.com/rust-lang/crates.io-index"`)
}

func TestLongPipInstallsOffline(t *testing.T) {
	r := lockfiletest.New(t)
	offline(t, r, files{
		"r.txt": "--index-url https://pypi.org/simple\na==1.0 --hash=sha256:" + r.Wheel("a", "any") + " --hash=sha256:" + r.Wheel("a", "win32") +
			"\nw==1.0 ; sys_platform == 'win32' --hash=sha256:" + r.Wheel("w", "win32"),
		"pylock.toml": "lock-version = '1.0'\n[[packages]]\nname = 'hello'\ndirectory = {path = '.'}\n[[packages]]\nname = 'b'\n" +
			"wheels = [{url = 'https://files.pythonhosted.org/packages/b-1.0-py3-none-any.whl', hashes = {sha256 = '" + r.Wheel("b", "any") + "'}}]",
	}, "pip install --target . -r r.txt; pip install --target . b; python3 -c 'import a, b'", "a any", "b any")
}
