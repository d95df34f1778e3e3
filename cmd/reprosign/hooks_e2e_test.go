//go:build e2e

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ERepreproHook(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	write(t, filepath.Join(p.dir, "our base/conf/distributions"), []byte("Codename: stable\nArchitectures: amd64 arm64\nComponents: main\nSignWith: ! "+hookPath(t, "reprepro-sign")+"\n"), nil)
	suite := filepath.Join(p.dir, "www/dists/stable")
	include := func(name string) (string, error) {
		return p.tool(t, "reprepro", "-b", "./our base", "--outdir", "./www", "includedeb", "stable", p.deb(t, name))
	}
	if out, err := include("hello"); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	p.wantSignedSuite(t, suite, "hello")

	p.signing.refuse(-1, "pool/main/w/world/world_1_amd64.deb: not decided")
	out, err := include("world")
	if err == nil || !strings.Contains(out, "refused: pool/main/w/world/world_1_amd64.deb: not decided") {
		t.Errorf("a refused index: %v\n%s", err, out)
	}
	p.wantSignedSuite(t, suite, "hello")

	p.signing.refuse(0)
	_, advice, _ := strings.Cut(out, "published the change with: ")
	advice, _, _ = strings.Cut(advice, "\n")
	p.mustTool(t, "sh", "-c", "cd / && "+advice)
	p.wantSignedSuite(t, suite, "hello", "world")
}

func TestE2EAptlyHook(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	staging, published := filepath.Join(p.dir, "staging"), filepath.Join(p.dir, "published")
	write(t, filepath.Join(p.dir, ".aptly.conf"), fmt.Appendf(nil,
		`{"rootDir": %q, "FileSystemPublishEndpoints": {"staging": {"rootDir": %q, "linkMethod": "hardlink"}}}`, filepath.Join(p.dir, "aptly"), staging), nil)
	p.mustTool(t, "aptly", "repo", "create", "-distribution=stable", "-component=main", "ours")
	sign := func() (string, error) { return p.tool(t, hookPath(t, "aptly-sign"), staging, published, "stable") }
	suite := filepath.Join(published, "dists/stable")
	p.mustTool(t, "aptly", "repo", "add", "ours", p.deb(t, "hello"))
	p.mustTool(t, "aptly", "publish", "repo", "-skip-signing", "-acquire-by-hash", "ours", "filesystem:staging:")
	if out, err := sign(); err != nil || !strings.Contains(out, "ok: "+suite+"\n") {
		t.Fatalf("%v:\n%s", err, out)
	}
	p.wantSignedSuite(t, suite, "hello")
	for _, name := range []string{"world", "again"} {
		p.mustTool(t, "aptly", "repo", "add", "ours", p.deb(t, name))
		p.mustTool(t, "aptly", "publish", "update", "-skip-signing", "stable", "filesystem:staging:")
		if out, err := sign(); err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
	}
	p.wantSignedSuite(t, suite, "hello", "world", "again")
	if kept, err := filepath.Glob(filepath.Join(published, "dists/.stable/????????")); err != nil || len(kept) != 2 {
		t.Errorf("%d indexes are kept, want the newest two: %v", len(kept), err)
	}
	if _, err := os.Stat(filepath.Join(published, "pool/main/h/hello/hello_1_amd64.deb")); err != nil {
		t.Error(err)
	}

	p.signing.refuse(-1, "evil")
	p.mustTool(t, "aptly", "repo", "add", "ours", p.deb(t, "evil"))
	p.mustTool(t, "aptly", "publish", "update", "-skip-signing", "stable", "filesystem:staging:")
	if out, err := sign(); err == nil || !strings.Contains(out, "refused: evil\n") {
		t.Errorf("a refused index: %v\n%s", err, out)
	}
	p.wantSignedSuite(t, suite, "hello", "world", "again")
}

func TestE2EPacmanHooks(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexPacman)
	dir := filepath.Join(p.dir, "main/os/x86_64")
	one, other := pacmanPackage(t, dir, "plain", "sesame-1:2.3-1-x86_64"), pacmanPackage(t, dir, "other-name", "sesame-doc-1:2.3-1-any")
	database := filepath.Join(dir, "main.db.tar.gz")
	for _, file := range []string{one, other} {
		write(t, file+".sig", []byte("a signature, which repo-add copies into the database"), nil)
	}
	p.mustTool(t, "repo-add", database, one) // as it was before there was a quorum
	lists := func(want string) {
		t.Helper()
		p.run(t, failure.OK, "verify", filepath.Join(dir, "main.db"), database+".evidence.json", "--signature", filepath.Join(dir, "main.db.sig"))
		if _, err := coverage.ReadPacman(bytes.NewReader(read(t, database))); err != nil {
			t.Errorf("a signer refuses the database: %v", err)
		}
		out, err := p.tool(t, "tar", "-tf", filepath.Join(dir, "main.db"), "--wildcards", "*/desc")
		if err != nil || strings.Join(strings.Fields(out), " ") != want {
			t.Errorf("%v, the database lists %s, want %s", err, out, want)
		}
	}
	p.mustTool(t, hookPath(t, "repo-sign"), "repo-add", database, other)
	lists("sesame-1:2.3-1/desc sesame-doc-1:2.3-1/desc")
	p.mustTool(t, hookPath(t, "repo-sign"), "repo-remove", database, "sesame-doc")
	lists("sesame-1:2.3-1/desc")

	// As db-update calls them.
	functions := fmt.Sprintf("FTP_BASE=%s DBEXT=.db.tar.gz; . %s; ", p.dir, hookPath(t, "db-functions"))
	p.mustTool(t, "bash", "-ec", functions+`arch_repo_add main x86_64 "$@"`, "db-update", other)
	lists("sesame-1:2.3-1/desc sesame-doc-1:2.3-1/desc")
	built := filepath.Join(p.dir, p.fixture.first.Artifacts[0].Name)
	write(t, built, p.fixture.first.Files[0], nil)
	for scene, want := range map[string]bool{"signed": true, "building": false} {
		testkit.Check(t, p.set(t, scene))
		if out, err := p.tool(t, "bash", "-ec", functions+`check_quorum "$@"`, "db-update", built); (err == nil) != want {
			t.Errorf("check_quorum of a package that is %s: %v\n%s", scene, err, out)
		}
	}
	p.signing.refuse(-1, "sesame: not decided")
	if out, err := p.tool(t, hookPath(t, "repo-sign"), "repo-remove", database, "sesame"); err == nil || !strings.Contains(out, "refused: sesame: not decided\n") {
		t.Errorf("a refused database: %v\n%s", err, out)
	}
	lists("sesame-1:2.3-1/desc sesame-doc-1:2.3-1/desc")
}

func TestE2EAHookSaysWhereFlagsAndSettingsBelong(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexPacman)
	database := filepath.Join(p.dir, "main.db.tar.gz")
	for _, flag := range []string{"--wait", "--index=main", "--config"} {
		if out := p.run(t, failure.Usage, "hook", "pacman", "repo-add", flag, database); !strings.Contains(out, "put it before repo-add") {
			t.Errorf("%s after the tool:\n%s", flag, out)
		}
	}
	p.run(t, failure.OK, "hook", "pacman", "--wait", "repo-add", "--key", "ABCD", "--quiet", database)
	p.environ = nil
	if out := p.run(t, failure.Usage, "hook", "reprepro", p.release(t, ".new")); !strings.Contains(out, "hint: set REPROSIGN_CONFIG") {
		t.Errorf("without settings:\n%s", out)
	}
}

func TestE2EDbscriptsSignsOrStops(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexPacman)
	dir := filepath.Join(p.dir, "core/os/x86_64")
	file := filepath.Base(pacmanPackage(t, dir, "plain", "sesame-1:2.3-1-x86_64"))
	source := ". " + hookPath(t, "db-functions") + "; REPO_SIGN_OPTIONS=(--index main)"
	update := func(before, tool, after string, goesOn bool, want string) {
		t.Helper()
		out, err := p.tool(t, "bash", "-c", fmt.Sprintf(dbUpdate, before, tool, after), "db-update", file)
		if (err == nil) != goesOn || strings.Contains(out, "went on, modified: 1") != goesOn || !strings.Contains(out, want) {
			t.Errorf("%v, want %q in:\n%s", err, want, out)
		}
	}
	const tool = `/usr/bin/"repo-$1"`
	update(source, "command "+tool, "", false, "hook is not in effect")
	update("PATH=/none; "+source, tool, "", false, "the databases cannot be signed")
	update(source+"; REPO_SIGN_OPTIONS=(--suite '{repo}' --index '{arch}')", tool, "", false, `suite "core"`)
	p.signing.refuse(-1, "sesame: not decided")
	update(source, tool, "", false, "db-repo-add core x86_64")
	update("", tool, source, false, "db-repo-add core x86_64")
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("%v is there, want only the package: %v", left, err)
	}
	p.signing.refuse(0)
	update(source, tool, "", true, "main of suite stable")
	update("", tool, source, true, "main of suite stable")
	database := filepath.Join(dir, "core.db.tar.gz")
	p.mustTool(t, hookPath(t, "repo-sign"), "repo-add", "--verify", database)
	write(t, database, make([]byte, 1024), nil)
	if out, err := p.tool(t, hookPath(t, "repo-sign"), "repo-add", "--verify", database); err == nil || !strings.Contains(out, "not verified") {
		t.Errorf("--verify of a database that was changed: %v\n%s", err, out)
	}
}
