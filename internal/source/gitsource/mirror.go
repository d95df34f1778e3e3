package gitsource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// cloneTimeout leaves time for the largest repositories, such as the Linux repository.
const cloneTimeout = 2 * time.Hour

// anonymousEnv is the environment that hides the user's settings and credentials from git.
// A mirror's URL comes from an untrusted source, and a publisher must not pin a repository
// that only its own credentials can download.
var anonymousEnv = []string{
	"HOME=" + os.DevNull, "XDG_CONFIG_HOME=" + os.DevNull, "NETRC=" + os.DevNull,
	"GIT_CONFIG_GLOBAL=" + os.DevNull, "GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_COUNT=0", "GIT_CONFIG_PARAMETERS=", "GIT_ATTR_NOSYSTEM=1",
	"GIT_ASKPASS=", "SSH_ASKPASS=", "GIT_TERMINAL_PROMPT=0", "GIT_ALLOW_PROTOCOL=https:http:git",
	"GIT_HTTP_LOW_SPEED_LIMIT=1", "GIT_HTTP_LOW_SPEED_TIME=600", // bytes per second, and seconds
}

// Mirror is a bare copy of a public repository. A publisher gets it from [Clone] and makes
// a [Pin] of it, which lists the IDs of the commits and tags that a build may see. A
// rebuilder gets it from [Pin.Fetch]. Git never checks it out, so nothing in it runs.
type Mirror struct {
	repository *repository
	pin        Pin
}

func newMirror(dir string, p Pin) (*Mirror, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	return &Mirror{&repository{dir: dir, temporary: true}, p}, os.MkdirAll(dir, 0o750)
}

// Clone downloads all references of a repository into the new directory dir, as Arch
// Linux's makepkg does. It fails for a shallow repository.
func Clone(ctx context.Context, url, dir string) (*Mirror, error) {
	if !IsPublicURL(url) {
		return nil, malformed("the repository has no plain https, http or git URL")
	}
	if err := requireGit(); err != nil {
		return nil, err
	}
	m, err := newMirror(dir, Pin{URL: url})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, cloneTimeout, fmt.Errorf("timeout: the download took more than %v", cloneTimeout))
	defer cancel()
	// The new repository does not exist yet, so run git in its parent directory.
	parent := &repository{dir: filepath.Dir(m.repository.dir)}
	err = parent.run(ctx, nil, nil, anonymousEnv, "clone", "--quiet", "--mirror", "--template=", "--", url, m.repository.dir)
	if err != nil {
		return nil, failure.New(failure.Unavailable, fmt.Errorf("downloading from %s: %w", url, err))
	}
	// Reject a shallow repository, because another server, or this server later, could
	// truncate the history elsewhere.
	if _, err := os.Stat(filepath.Join(m.repository.dir, "shallow")); !errors.Is(err, os.ErrNotExist) {
		return nil, contradiction("%s is a shallow repository, which lacks part of its history", url)
	}
	return m, nil
}

// Commit returns the id of the commit that the build checks out. After [Clone], it is empty
// until [Mirror.Choose] selects one.
func (m *Mirror) Commit() string { return m.pin.Commit }

// Export writes the files of [Mirror.Commit] to w as a tar file, with git archive. Unlike
// [Mirror.Archive], it applies the attributes export-subst and export-ignore.
func (m *Mirror) Export(ctx context.Context, w io.Writer) error {
	// Make export-subst write full ids, since the length of abbreviated ids depends on the
	// repository.
	env := append(slices.Clone(anonymousEnv), "GIT_CONFIG_PARAMETERS='core.abbrev=no'")
	return m.repository.run(ctx, nil, w, env, "archive", "--format=tar", m.pin.Commit)
}

// git runs git in the mirror with input as its standard input, and returns its output
// without the last line feed.
func (m *Mirror) git(ctx context.Context, input string, args ...string) (string, error) {
	out := &cappedBuffer{limit: maxOutput}
	if err := m.repository.run(ctx, strings.NewReader(input), out, anonymousEnv, args...); err != nil {
		return "", err
	}
	if out.overflow {
		return "", malformed("the repository is too large: git %s printed more than %d bytes", args[0], maxOutput)
	}
	return strings.TrimSuffix(out.kept.String(), "\n"), nil
}

// lookUp returns the id of each name. The id is empty if the name is unknown or ambiguous.
func (m *Mirror) lookUp(ctx context.Context, names []string) ([]string, error) {
	if len(names) == 0 {
		return nil, nil
	}
	// Request the type too, because git might otherwise print a full id without checking
	// that the object exists.
	out, err := m.git(ctx, lines(names), "cat-file", "--batch-check=%(objecttype) %(objectname)", "--buffer")
	if err != nil {
		return nil, err
	}
	ids := strings.Split(out, "\n")
	if len(ids) != len(names) {
		return nil, fmt.Errorf("git cat-file printed %d lines for %d names", len(ids), len(names))
	}
	for i, answer := range ids {
		_, ids[i], _ = strings.Cut(answer, " ")
		if !objectID.MatchString(ids[i]) {
			ids[i] = ""
		}
	}
	return ids, nil
}

func lines(list []string) string { return strings.Join(list, "\n") + "\n" }
