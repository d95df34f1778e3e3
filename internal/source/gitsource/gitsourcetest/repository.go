// Package gitsourcetest makes Git repositories and signed tags for tests, with the real
// git, gpg and ssh-keygen. The user's Git settings are ignored, and commits have fixed
// authors and dates.
package gitsourcetest

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Time is the committer's time of commits and the tagger's time of tags, in seconds since
// 1970.
const Time = 1700000000

// gitEnv replaces the user's settings for git.
var gitEnv = []string{
	"GIT_CONFIG_GLOBAL=" + os.DevNull, "GIT_CONFIG_NOSYSTEM=1", "GIT_ALLOW_PROTOCOL=file",
	"GIT_AUTHOR_NAME=Developer", "GIT_AUTHOR_EMAIL=developer@example.org", "GIT_AUTHOR_DATE=1600000000 +0000",
	"GIT_COMMITTER_NAME=Developer", "GIT_COMMITTER_EMAIL=developer@example.org", "GIT_COMMITTER_DATE=1700000000 +0100",
}

// Repository is a checkout. Its methods end the test if git fails.
type Repository struct {
	Dir string
	t   testing.TB
}

// New makes a repository in a temporary directory named hello, and commits files as
// [Repository.Commit] does. initArgs are further arguments of git init.
func New(t testing.TB, files map[string]string, initArgs ...string) *Repository {
	t.Helper()
	r := &Repository{Dir: filepath.Join(t.TempDir(), "hello"), t: t}
	run(t, gitEnv, "", "git", slices.Concat([]string{"init", "--quiet", "--template=", "--initial-branch=main"}, initArgs, []string{r.Dir})...)
	r.Commit(files)
	return r
}

// At returns the checkout in an existing directory.
func At(t testing.TB, dir string) *Repository { return &Repository{Dir: dir, t: t} }

// URL returns the file URL of the repository.
func (r *Repository) URL() string { return "file://" + r.Dir }

// Target returns the argument of reprosign submit for a tag.
func (r *Repository) Target(tag string) string { return "git+" + r.URL() + "@" + tag }

// Head returns the id of the present commit.
func (r *Repository) Head() string {
	r.t.Helper()
	return r.Git("rev-parse", "HEAD")
}

// Commit writes files, which maps paths to contents, commits everything in the directory,
// and returns the id of the commit. A new file that begins with "#!" is executable.
func (r *Repository) Commit(files map[string]string) string {
	r.t.Helper()
	for name, content := range files {
		path, mode := filepath.Join(r.Dir, name), os.FileMode(0o644)
		if strings.HasPrefix(content, "#!") {
			mode = 0o755
		}
		testkit.Check(r.t, os.MkdirAll(filepath.Dir(path), 0o755))
		testkit.Check(r.t, os.WriteFile(path, []byte(content), mode))
	}
	r.Git("add", "--all", "--force")
	r.Git("commit", "--quiet", "--allow-empty", "--message=Change files")
	return r.Head()
}

// Tag gives the present commit an annotated tag. An existing tag is moved.
func (r *Repository) Tag(name string) {
	r.t.Helper()
	r.Git("tag", "--force", "--annotate", "--message=Release "+name, name)
}

// SignTag is [Repository.Tag] with a signature.
func (r *Repository) SignTag(name string, k *Key) {
	r.t.Helper()
	run(r.t, slices.Concat(gitEnv, k.env), "", "git", "-C", r.Dir, "-c", "gpg.format="+k.format, "tag", "--force", "--local-user="+k.signer, "--message=Release "+name, name)
}

// Submodule adds the present commit of another repository at a path, and commits.
func (r *Repository) Submodule(path string, other *Repository) {
	r.t.Helper()
	r.Git("submodule", "--quiet", "add", other.URL(), path)
	r.Commit(nil)
}

// Pack runs git pack-objects for revision, a tag or a commit, and the object IDs in
// further. It returns the path of the pack, which it does not validate.
func (r *Repository) Pack(revision string, further ...string) string {
	r.t.Helper()
	ids := r.Git("rev-list", "--objects", "--no-object-names", "--no-walk", revision)
	pack := run(r.t, gitEnv, strings.Join(append(strings.Fields(ids), further...), "\n")+"\n",
		"git", "-C", r.Dir, "pack-objects", "--quiet", "--stdout", "--window=0", "--no-reuse-delta")
	path := filepath.Join(r.t.TempDir(), r.Git("rev-parse", revision+"^{commit}")+".pack")
	testkit.Check(r.t, os.WriteFile(path, pack, 0o644))
	return path
}

// Git runs git in the repository, and returns its output without white space around it.
func (r *Repository) Git(args ...string) string {
	r.t.Helper()
	return r.GitInput("", args...)
}

// GitInput is [Repository.Git] with a standard input.
func (r *Repository) GitInput(input string, args ...string) string {
	r.t.Helper()
	return string(bytes.TrimSpace(run(r.t, gitEnv, input, "git", append([]string{"-C", r.Dir}, args...)...)))
}

func run(t testing.TB, env []string, input, program string, args ...string) []byte {
	t.Helper()
	var out, stderr bytes.Buffer
	tool := process.Tool{
		Program: program, Args: args,
		// In a hook, variables such as GIT_DIR would lead git to the developer's repository.
		Env:     append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GIT_") }), env...),
		Streams: process.Streams{Stdin: strings.NewReader(input), Stdout: &out, Stderr: &stderr},
	}
	// The context of a test ends before its cleanup.
	if err := tool.Run(context.WithoutCancel(t.Context())); err != nil {
		t.Fatalf("%s %s: %v\n%s%s", program, strings.Join(args, " "), err, &out, &stderr)
	}
	return out.Bytes()
}
