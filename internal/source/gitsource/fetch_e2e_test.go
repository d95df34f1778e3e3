//go:build e2e

package gitsource_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/cgi" //nolint:gosec // git http-backend is a CGI program
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// serve serves the repositories in a directory with git's own server, to the user ci with the
// password secret. Without version2 it is a server that hands out only branches and tags.
func serve(t *testing.T, r *gitsourcetest.Repository, dir string, version2 bool) (plain, withPassword string) {
	t.Helper()
	backend := &cgi.Handler{
		Path:   filepath.Join(r.Git("--exec-path"), "git-http-backend"),
		Env:    []string{"GIT_PROJECT_ROOT=" + dir, "GIT_HTTP_EXPORT_ALL=1"},
		Stderr: io.Discard,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if _, password, _ := request.BasicAuth(); password != "secret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="git"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if !version2 {
			request.Header.Del("Git-Protocol")
		}
		backend.ServeHTTP(w, request)
	}))
	t.Cleanup(server.Close)
	return server.URL, strings.Replace(server.URL, "://", "://ci:secret@", 1)
}

func wantStatus(t *testing.T, err error, status int, text string) {
	t.Helper()
	wantError(t, err, nil, text)
	if failure.StatusOf(err) != status || len(failure.Advice(err)) == 0 || strings.Contains(err.Error(), "secret") {
		t.Errorf("got status %d and advice %q for %v, want %d, advice and no password", failure.StatusOf(err), failure.Advice(err), err, status)
	}
}

func TestE2ESubmodulesAreDownloadedOrReadInPlace(t *testing.T) {
	t.Parallel()
	inner := gitsourcetest.New(t, map[string]string{"inner.c": "pinned"})
	library := gitsourcetest.New(t, map[string]string{"lib.c": ""})
	r := gitsourcetest.New(t, hello)
	library.Submodule("deep/inner", inner)
	library.Git("config", "--file=.gitmodules", "submodule.deep/inner.url", "../inner.git")
	library.Commit(nil)
	r.Submodule("my lib", library)
	r.Git("config", "--file=.gitmodules", "submodule.my lib.url", "../deps/library.git")
	r.Commit(nil)
	r.Tag("v1")
	inner.Commit(map[string]string{"inner.c": "later"})
	dir := t.TempDir()
	for name, from := range map[string]*gitsourcetest.Repository{"hello.git": r, "deps/library.git": library, "deps/inner.git": inner} {
		from.Git("clone", "--quiet", "--bare", ".", filepath.Join(dir, name))
	}

	var want fetched
	for _, version2 := range []bool{true, false} {
		plain, withPassword := serve(t, r, dir, version2)
		var progress strings.Builder
		got, err := tryFetch(t, "git+"+withPassword+"/hello.git@v1", gitsource.Options{Progress: &progress})
		testkit.Check(t, err)
		content, _ := fs.ReadFile(got, "my lib/deep/inner/inner.c")
		if string(content) != "pinned" || got.Repository != plain+"/hello.git" || !slices.Equal(got.Submodules, []string{"my lib", "my lib/deep/inner"}) {
			t.Errorf("got %q in %+v", content, got.Source)
		}
		if text := progress.String(); strings.Contains(text, "secret") || !strings.Contains(text, plain+"/deps/inner.git") {
			t.Errorf("progress: %s", text)
		}
		want = got
	}

	_, err := tryFetch(t, "git+file://"+dir+"/hello.git@v1", gitsource.Options{})
	wantStatus(t, err, failure.Usage, `submodule "my lib": downloading from file://`)

	clone := filepath.Join(t.TempDir(), "clone")
	r.Git("clone", "--quiet", "--recurse-submodules", "file://"+dir+"/hello.git", clone)
	testkit.Check(t, os.RemoveAll(dir))
	if got := fetch(t, clone); !reflect.DeepEqual(got.Packs, want.Packs) || got.Dirty {
		t.Errorf("in place: got %+v, want %+v", got.Source, want.Packs)
	}
}

func TestE2EASubmoduleWithoutURLOrCommitIsNamed(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, hello)
	_, url := serve(t, r, filepath.Dir(r.Dir), true)
	for modules, want := range map[string]string{
		"": `submodule "lib": .gitmodules has no URL`,
		"[submodule \"x\"]\npath = lib\nurl = " + url + "/hello\n": "has no commit " + unknownID,
		"[submodule \"x\"]\npath = lib\nurl = ext::false\n":        "transport 'ext' not allowed",
	} {
		r.Git("read-tree", "--empty")
		r.Git("update-index", "--add", "--cacheinfo", "160000,"+unknownID+",lib")
		if modules != "" {
			r.Git("update-index", "--add", "--cacheinfo", "100644,"+r.GitInput(modules, "hash-object", "-w", "--stdin")+",.gitmodules")
		}
		r.Git("commit", "--quiet", "--message=Add a submodule")
		_, err := tryFetch(t, r.Dir, gitsource.Options{Untagged: true})
		wantStatus(t, err, failure.Usage, want)
	}
}

func TestE2EFailedDownloadsSayWhy(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, hello)
	r.Tag("v1")
	plain, withPassword := serve(t, r, filepath.Dir(r.Dir), true)
	busy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer busy.Close()
	for _, test := range []struct {
		target, want string
		status       int
	}{
		{plain + "/hello@v1", "could not read Username", failure.Denied},
		{strings.Replace(withPassword, "secret", "secret2", 1) + "/hello@v1", "Authentication failed", failure.Denied},
		{strings.Replace(withPassword, "secret", "a/secret", 1) + "/hello.git@v1", "URL of the repository is invalid", failure.Usage},
		{withPassword + "/hello@main", `has no tag "main"`, failure.Usage},
		{withPassword + "/other@v1", "not found", failure.Usage},
		{busy.URL + "/hello@v1", "503", failure.Unavailable},
	} {
		_, err := tryFetch(t, "git+"+test.target, gitsource.Options{})
		wantStatus(t, err, test.status, test.want)
	}
}

func TestE2EADownloadEndsWithItsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		cancel()
		<-request.Context().Done()
	}))
	defer server.Close()
	defer server.CloseClientConnections()
	if _, err := gitsource.Fetch(ctx, gitsource.Target{URL: server.URL + "/x", Tag: "v1"}, t.TempDir(), gitsource.Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestE2EEveryKindOfRepositoryGivesTheSamePack(t *testing.T) {
	for _, format := range []string{"sha1", "sha256"} {
		r := gitsourcetest.New(t, hello, "--object-format="+format)
		r.Commit(map[string]string{"README": "released\n"})
		r.Tag("a/b@1")
		want := fetch(t, r.Dir).Packs
		r.Commit(map[string]string{"README": "later\n"})
		r.Git("branch", "a/b@1")
		dir := t.TempDir()
		r.Git("clone", "--quiet", "--bare", ".", dir+"/bare.git")
		r.Git("-C", dir+"/bare.git", "update-server-info")
		r.Git("-C", dir+"/bare.git", "remote", "set-url", "origin", "git@example.org:hello.git")
		r.Git("worktree", "add", "--quiet", "--detach", dir+"/worktree", "tags/a/b@1")
		r.Git("init", "--quiet", "--object-format="+format, dir+"/shallow")
		r.Git("-C", dir+"/shallow", "fetch", "--quiet", "--depth=1", r.URL(), "tag", "a/b@1")
		r.Git("config", "uploadpack.allowFilter", "true")
		r.Git("clone", "--quiet", "--filter=blob:none", r.URL(), dir+"/partial")
		static := httptest.NewServer(http.FileServer(http.Dir(dir)))
		defer static.Close()

		t.Run(format, func(t *testing.T) {
			// This ssh runs its command on this machine.
			writeFile(t, dir+"/ssh", "#!/bin/sh\nfor command; do :; done\nexec sh -c \"$command\"\n")
			writeFile(t, dir+"/hooks/reference-transaction", "#!/bin/sh\nexit 1\n")
			writeFile(t, dir+"/config", "[core]\nhooksPath = "+dir+"/hooks\nautocrlf = true\ncompression = 0\nsshCommand = "+dir+"/ssh\n"+
				"[color]\nui = always\n[safe]\nbareRepository = explicit\n[fetch]\nunpackLimit = 1\n")
			t.Setenv("GIT_CONFIG_GLOBAL", dir+"/config")
			t.Setenv("GIT_DIR", dir+"/none")
			t.Setenv("GIT_SSH_COMMAND", dir+"/ssh")
			targets := []string{
				dir + "/worktree", dir + "/shallow@a/b@1", dir + "/partial@a/b@1", "git+file://" + dir + "/bare.git@a/b@1",
				"git+ssh://git@localhost" + dir + "/bare.git@a/b@1",
			}
			// With plain files on a web server, git does not say that they use SHA-256.
			if format == "sha1" {
				targets = append(targets, "git+"+static.URL+"/bare.git@a/b@1")
			}
			for _, target := range targets {
				got, err := tryFetch(t, target, gitsource.Options{})
				if err != nil || !reflect.DeepEqual(got.Packs, want) || got.Tag != "a/b@1" {
					t.Errorf("%s: got %+v, %v, want %+v", target, got.Source, err, want)
				} else if strings.HasPrefix(target, "git+file") && got.Repository != "git@example.org:hello.git" {
					t.Errorf("a mirror is named %s", got.Repository)
				}
			}
		})
	}
}

func TestE2EBadTagsAndTreesAreRefusedAtThePublisher(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, hello)
	r.Tag("v1")
	r.Tag("v2/rc")
	r.Git("tag", "renamed", "v1")
	r.Git("tag", "--message=Again", "nested", "v1")
	r.Git("tag", "--message=Tree", "tree", "HEAD^{tree}")
	_, err := tryFetch(t, r.Dir, gitsource.Options{})
	wantStatus(t, err, failure.Usage, "several tags")
	r.Commit(map[string]string{".gitattributes": attributes, "x.bin": pointer})
	r.Tag("lfs")
	for tag, want := range map[string]string{
		"v2": `no tag "v2"`, "renamed": `was made for tag "v1"`, "nested": "names a tag", "tree": "does not name a commit", "lfs": "Git LFS pointer",
	} {
		_, err := tryFetch(t, r.Target(tag), gitsource.Options{})
		wantError(t, err, nil, want)
	}
	// What git packs by itself is accepted too.
	_, err = open(t, r.Git("rev-parse", "v1^{commit}"), r.Pack("v1"))
	testkit.Check(t, err)
}

func TestE2EALargeFileIsNotHeldInMemory(t *testing.T) {
	const size = 64 << 20
	r := gitsourcetest.New(t, map[string]string{"large": ""})
	testkit.Check(t, os.Truncate(filepath.Join(r.Dir, "large"), size))
	r.Commit(nil)
	r.Tag("v1")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	out := checkout(t, fetch(t, r.Dir).Tree)
	runtime.ReadMemStats(&after)
	info, err := os.Stat(filepath.Join(out.Dir, "large"))
	testkit.Check(t, err)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > size/8 || info.Size() != size {
		t.Errorf("allocated %d bytes for a file of %d", allocated, info.Size())
	}
}
