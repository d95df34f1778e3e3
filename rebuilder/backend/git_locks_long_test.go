//go:build long

package backend_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/lockfile/lockfiletest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// lockedNPM publishes n packages, and returns a project that requires them.
func lockedNPM(r *lockfiletest.Registry, n int) map[string]string {
	var required, locked []string
	for i := range n {
		name := fmt.Sprint("p", i)
		required = append(required, `"`+name+`": "1"`)
		locked = append(locked, fmt.Sprintf(`"node_modules/%s": {"version": "1.0.0", "resolved": "https://registry.npmjs.org/%[1]s/-/%[1]s-1.0.0.tgz", "integrity": %q}`, name, r.NPM(name, "1.0.0", "")))
	}
	manifest := `{"dependencies": {` + strings.Join(required, ",") + "}}"
	return map[string]string{
		"package.json":      manifest,
		"package-lock.json": `{"lockfileVersion": 3, "packages": {"": ` + manifest + "," + strings.Join(locked, ",\n") + "}}",
	}
}

func TestLongPlainCommandsFindAllLockedFilesInTheSandbox(t *testing.T) {
	r := lockfiletest.New(t)
	files, goProxy := lockedGo(t)
	maps.Copy(files, lockedNPM(r, 1))
	maps.Copy(files, map[string]string{
		"r.txt":      "a==1.0 --hash=sha256:" + r.Wheel("a", "any"),
		"Cargo.toml": "[package]\nname = 'hello'\nversion = '1.2.0'\n[dependencies]\na = '1'",
		"Cargo.lock": "version = 3\n" + r.Crate("a", "1.0.0") + "[[package]]\nname = 'hello'\nversion = '1.2.0'\ndependencies = ['a']\n",
		"src/lib.rs": "extern crate a;",
	})
	g := withLocks(t, "r.txt, package-lock.json, Cargo.lock, server/go.sum, tools/lint.sum", `test -z "$(git status --porcelain)"
  cargo package --locked
  pip install --target lib -r r.txt
  npm ci
  (cd server && go build && go run -modfile=../tools/lint.mod example.org/lint)
  git diff --exit-code >out.txt`, files)
	newFixture(t).built(g.mirrored(r, backend.GoDownloads{Proxy: goProxy + "," + goEnv(t, "GOPROXY"), SumDB: goEnv(t, "GOSUMDB")}), g.job())
}

func TestLongBuildThatRequiresWhatIsNotLockedIsToldOfLocks(t *testing.T) {
	r := lockfiletest.New(t)
	for _, command := range []string{"npm install other", "cargo build"} {
		files := lockedNPM(r, 1)
		files["Cargo.lock"] = r.Crate("a", "1.0.0")
		files["Cargo.toml"] = "[package]\nname = 'hello'\nversion = '1.2.0'\n[dependencies]\nother = '1'"
		files["src/lib.rs"] = ""
		g := withLocks(t, "package-lock.json, Cargo.lock", command, files)
		wantOutcome(t, newFixture(t).run(g.mirrored(r, backend.GoDownloads{}), g.job()), attest.BuildFailed, "under locks in")
	}
}

func TestLongTwoThousandLockedFilesAreCachedAndLeaveTheVoteSmall(t *testing.T) {
	const n = 2000
	r := lockfiletest.New(t)
	g := withLocks(t, "package-lock.json", `test "$(find "$npm_config_cache" -type f | wc -l)" = 2000 >out.txt`, lockedNPM(r, n))
	b := g.mirrored(r, backend.GoDownloads{Dir: t.TempDir()})
	var inputs []attest.Digest
	for _, requests := range []int64{n, 0} {
		report := newFixture(t).built(b, g.job())
		t.Logf("with %d requests: %v", requests, report.Finished.Sub(report.Started))
		if got := r.Requests.Swap(0); got != requests || len(report.Inputs) < n {
			t.Errorf("got %d requests for %d inputs, want %d", got, len(report.Inputs), requests)
		}
		if stated := fmt.Sprint(g.plan.Recipe, report.Environment, report.Evidence); len(stated) > n {
			t.Errorf("recipe and vote grow with the files: %s", stated)
		}
		inputs = append(inputs, testkit.Must(report.Inputs.Digest()))
	}
	if inputs[0] != inputs[1] {
		t.Error("the cache changes the digest of the inputs")
	}
}
