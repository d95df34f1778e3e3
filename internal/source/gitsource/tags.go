package gitsource

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// Errors of [Local.ReadTag].
var (
	ErrNoTag       = errors.New("no such tag")
	ErrLightweight = errors.New("it is a lightweight tag, which has no signature")
)

// Local is the user's Git repository. Tags are read from it for verification, and created
// in it once reprosign has signed them.
type Local struct {
	// Dir is the top of the work tree, or the directory of a bare repository.
	Dir  string
	Bare bool

	git repository
}

// OpenLocal opens the repository that git would use in dir. It may be in a parent
// directory, bare, a linked worktree, or named by GIT_DIR.
func OpenLocal(ctx context.Context, dir string) (*Local, error) {
	if err := requireGit(); err != nil {
		return nil, err
	}
	// [repository.run] would override or remove these variables, so pass on the user's
	// values.
	env := []string{"GIT_CEILING_DIRECTORIES=" + os.Getenv("GIT_CEILING_DIRECTORIES")}
	for _, name := range []string{"GIT_DIR", "GIT_WORK_TREE"} {
		if value := os.Getenv(name); value != "" {
			env = append(env, name+"="+value)
		}
	}
	revParse := func(what string) (string, error) {
		var out strings.Builder
		err := (&repository{dir: dir}).run(ctx, nil, &out, env, "rev-parse", what)
		return strings.TrimSuffix(out.String(), "\n"), err
	}
	gitDir, err := revParse("--absolute-git-dir")
	if err != nil {
		return nil, failure.Advise(failure.Usagef("looking for the repository: %w", err), "run the command in the repository of the tag")
	}
	l := &Local{git: repository{dir: gitDir, byGitDir: true}}
	l.Dir, err = revParse("--show-toplevel")
	// A repository without a work tree counts as bare. If git failed only because ctx is
	// done, that is reported below.
	if err != nil || l.Dir == "" {
		l.Dir = gitDir
		l.Bare = true
	}
	return l, context.Cause(ctx)
}

// Name returns the project's name: the last element of the origin's URL, without ".git". If
// there is no origin on a server, it uses the repository's directory, which for a linked
// worktree is that of the main worktree.
func (l *Local) Name(ctx context.Context) (string, error) {
	origin, err := l.git.origin(ctx)
	if err != nil {
		return "", err
	}
	if public, ok := publicAddress(origin); ok && !strings.HasPrefix(public, "file:") {
		return projectName(public), nil
	}
	common, err := l.git.output(ctx, "rev-parse", "--git-common-dir")
	return projectName(filepath.Clean(common)), err
}

// Commit returns the id and the subject of the commit that a revision such as HEAD leads to.
func (l *Local) Commit(ctx context.Context, revision string) (id, subject string, err error) {
	id, err = l.git.output(ctx, "rev-parse", "--verify", "--quiet", "--end-of-options", revision+"^{commit}")
	if ctx.Err() != nil {
		return "", "", err
	}
	if err != nil || !objectID.MatchString(id) { // for a negated revision such as ^HEAD, git prints ^ID
		return "", "", failure.Usagef("the repository %s has no commit %s", l.Dir, revision)
	}
	subject, err = l.git.output(ctx, "rev-list", "--max-count=1", "--encoding=UTF-8", "--format=%s", id, "--")
	_, subject, _ = strings.Cut(subject, "\n") // after the line with the id
	return id, subject, err
}

// TagText returns an unsigned tag object for commit, with the user as tagger and the
// current time. As in git tag, trailing white space and repeated empty lines are removed
// from message.
func (l *Local) TagText(ctx context.Context, name, commit, message string) (string, error) {
	tagger, err := l.git.output(ctx, "var", "GIT_COMMITTER_IDENT")
	if err != nil {
		return "", failure.Advise(failure.Usagef("finding the tagger: %w", err), "set user.name and user.email with git config")
	}
	var text strings.Builder
	fmt.Fprintf(&text, "object %s\ntype commit\ntag %s\ntagger %s\n\n", commit, name, tagger)
	err = l.git.run(ctx, strings.NewReader(message), &text, nil, "stripspace")
	return text.String(), err
}

// ReadTag returns the object of a tag, with its signature.
func (l *Local) ReadTag(ctx context.Context, name string) ([]byte, error) {
	if err := checkTagName(name); err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	list, err := l.git.output(ctx, "for-each-ref", "--format=%(refname:strip=2) %(objecttype) %(objectname)", "refs/tags/"+name)
	if err != nil {
		return nil, err
	}
	// The pattern also matches the tags below NAME/, which cannot exist beside NAME.
	fields := strings.Fields(list)
	switch {
	case len(fields) != 3 || fields[0] != name:
		return nil, failure.Usagef("reading tag %s in %s: %w", name, l.Dir, ErrNoTag)
	case fields[1] != kindTag.String():
		return nil, fmt.Errorf("reading tag %s in %s: %w", name, l.Dir, ErrLightweight)
	}
	object := &cappedBuffer{limit: maxMetadata}
	if err := l.git.run(ctx, nil, object, nil, "cat-file", "tag", fields[2]); err != nil {
		return nil, err
	}
	if object.overflow {
		return nil, malformed("tag %s has more than %d bytes", name, maxMetadata)
	}
	return object.kept.Bytes(), nil
}

// ReadTag reads the tag name for verification from the repository that [OpenLocal] finds in
// dir. The error for a lightweight tag has the status [failure.Unverified].
func ReadTag(ctx context.Context, dir, name string) ([]byte, error) {
	l, err := OpenLocal(ctx, dir)
	if err != nil {
		return nil, err
	}
	object, err := l.ReadTag(ctx, name)
	if errors.Is(err, ErrLightweight) {
		err = failure.Advise(failure.New(failure.Unverified, err), "it has no signature; fetch the signed tag from the project's repository")
	}
	return object, err
}

// CreateTag stores the tag object and creates refs/tags/name for it. It fails if that tag
// exists.
func (l *Local) CreateTag(ctx context.Context, name string, object []byte) error {
	var id strings.Builder
	if err := l.git.run(ctx, bytes.NewReader(object), &id, nil, "mktag"); err != nil {
		return err
	}
	const mustNotExist = ""
	_, err := l.git.output(ctx, "update-ref", "--no-deref", "refs/tags/"+name, strings.TrimSpace(id.String()), mustNotExist)
	return err
}

// SplitTag separates a tag object as git does: at the last line that begins a signature.
func SplitTag(object []byte) (text, signature []byte) {
	starts := signatureStart.FindAllIndex(object, -1)
	if len(starts) == 0 {
		return object, nil
	}
	at := starts[len(starts)-1][0]
	return object[:at], object[at:]
}
