package gitsource

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Limits on the captured output of git, in bytes. maxOutput has room for a list of
// [maxObjects] IDs, each with 64 hexadecimal digits and a line feed.
const (
	maxOutput = 65 * maxObjects
	maxStderr = 2 << 10
)

// repositoryVariables tell git which repository to use. They are removed from git's
// environment, because reprosign inherits some of them if it runs in a Git hook.
var repositoryVariables = []string{
	"GIT_ALTERNATE_OBJECT_DIRECTORIES", "GIT_COMMON_DIR", "GIT_CONFIG", "GIT_DIR", "GIT_GRAFT_FILE", "GIT_IMPLICIT_WORK_TREE",
	"GIT_INDEX_FILE", "GIT_NAMESPACE", "GIT_OBJECT_DIRECTORY", "GIT_PREFIX", "GIT_QUARANTINE_PATH", "GIT_SHALLOW_FILE", "GIT_WORK_TREE",
}

// repository is a local repository in which git is run.
type repository struct {
	dir string
	// temporary is true for a bare repository that this package has created, and false for
	// the user's repository.
	temporary bool
	// byGitDir is true if dir is the user's .git directory or bare repository.
	byGitDir bool
	// url is the repository's origin, and the base for relative URLs of submodules. For a
	// checkout without an origin, it equals dir.
	url string
	// fetchEnv holds additional environment variables for downloads from url.
	fetchEnv []string
	// alternate is the objects directory of another repository that git may read too, or
	// empty.
	alternate string
}

func requireGit() error {
	if process.Find("git") == "" {
		return failure.Advise(errors.New("the program git is not in PATH"), "Install git.")
	}
	return nil
}

// gitError is a failure of git, with what it printed.
type gitError struct {
	command, stderr string
	cause           error
}

func (e *gitError) Error() string {
	if e.stderr == "" {
		return fmt.Sprintf("git %s: %v", e.command, e.cause)
	}
	return fmt.Sprintf("git %s: %s", e.command, e.stderr)
}

func (e *gitError) Unwrap() error { return e.cause }

// gitFailedWith reports whether git failed with a message that has one of the texts.
func gitFailedWith(err error, texts ...string) bool {
	e, ok := errors.AsType[*gitError](err)
	return ok && slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(e.stderr, text) })
}

// run runs git in r, with env added to the environment. It keeps the user's network
// settings, but disables hooks, replacement objects, grafts and maintenance. Git may prompt
// on the terminal only if the standard input of this process is a terminal. A failure is a
// [gitError], unless ctx is done.
func (r *repository) run(ctx context.Context, stdin io.Reader, stdout io.Writer, env []string, args ...string) error {
	where := []string{"-C", r.dir}
	if r.temporary || r.byGitDir {
		where = []string{"--git-dir", r.dir}
	}
	stderr := &cappedBuffer{limit: maxStderr}
	tool := process.Tool{
		Program: "git",
		Args: slices.Concat(where, []string{
			"--no-replace-objects", "-c", "core.useReplaceRefs=false", "--no-optional-locks",
			"-c", "core.hooksPath=" + os.DevNull, "-c", "core.fsmonitor=", "-c", "gc.auto=0", "-c", "maintenance.auto=false",
		}, args),
		Env: slices.DeleteFunc(os.Environ(), func(setting string) bool {
			name, _, _ := strings.Cut(setting, "=")
			return slices.Contains(repositoryVariables, name)
		}),
		Streams:  process.Streams{Stdin: stdin, Stdout: stdout, Stderr: stderr},
		Detached: !term.IsTerminal(int(os.Stdin.Fd())),
	}
	// LC_ALL is set because gitFailedWith matches English messages. The ceiling keeps git
	// from using a repository further up if .git is damaged.
	tool.Env = append(tool.Env, "LC_ALL=C", "GIT_CEILING_DIRECTORIES="+filepath.Dir(r.dir))
	// Disable grafts with a path that cannot exist. Git would warn about an existing file,
	// even an empty one.
	tool.Env = append(tool.Env, "GIT_GRAFT_FILE="+filepath.Join(os.DevNull, "none"))
	if r.alternate != "" {
		// Quote the path, because git would split it at a colon.
		tool.Env = append(tool.Env, `GIT_ALTERNATE_OBJECT_DIRECTORIES="`+strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(r.alternate)+`"`)
	}
	tool.Env = append(tool.Env, env...)
	if tool.Detached {
		tool.Env = append(tool.Env, "GIT_TERMINAL_PROMPT=0", "GCM_INTERACTIVE=never")
	}
	if err := tool.Run(ctx); err != nil {
		if ctx.Err() != nil {
			return err
		}
		text := stderr.kept.String()
		if stderr.overflow {
			// Drop the last word, because the password in a truncated URL might not be
			// recognized and redacted.
			text = text[:strings.LastIndexAny(text, " \n")+1]
		}
		return &gitError{args[0], words.Plain(withoutCredentials(strings.Join(strings.Fields(text), " "))), err}
	}
	return nil
}

// output runs git, and returns what it prints without the last line feed.
func (r *repository) output(ctx context.Context, args ...string) (string, error) {
	out := &cappedBuffer{limit: maxOutput}
	if err := r.run(ctx, nil, out, nil, args...); err != nil {
		return "", err
	}
	if out.overflow {
		return "", malformed("the repository is too large: git %s printed more than %d bytes", args[0], maxOutput)
	}
	return strings.TrimSuffix(out.kept.String(), "\n"), nil
}

// cappedBuffer keeps the first limit bytes that are written to it. It discards the rest and
// sets overflow.
type cappedBuffer struct {
	kept     bytes.Buffer
	limit    int
	overflow bool
}

// Write implements [io.Writer].
func (c *cappedBuffer) Write(b []byte) (int, error) {
	room := c.limit - c.kept.Len()
	c.overflow = c.overflow || len(b) > room
	c.kept.Write(b[:min(len(b), room)])
	return len(b), nil
}
