package localbuild

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
)

// noVersion is the placeholder version of an untagged commit. It is used unless the user or
// a built package states a version.
const noVersion = "0.0.0"

// source is the Git tag to build. Rebuilders build only tags, so an untagged HEAD or an
// uncommitted build file is committed and tagged in a temporary copy of the checkout. The
// user's repository is never changed.
type source struct {
	target gitsource.Target
	copy   *repository // nil if the user's tag is built
	// guessedVersion is set if neither a tag nor the user gave the version.
	guessedVersion bool
	// commit holds the files of the user's commit, without the uncommitted files that a
	// copy has. Only --compare needs it. It is nil without that flag, or if the commit
	// could not be read.
	commit *builddiff.Commit
}

// openSource returns the source for o.Target. If the target is a checkout and names no tag,
// HEAD is built. If HEAD is untagged, or the build file or its lock files have uncommitted
// changes, openSource creates a tagged copy in scratch.
func openSource(ctx context.Context, o Options, scratch string) (*source, error) {
	// A source that is not a local checkout, or that names a tag, is built as it is.
	if o.Target.Dir == "" || o.Target.Tag != "" {
		return &source{target: o.Target}, nil
	}
	packs, err := os.MkdirTemp(scratch, "head-")
	if err != nil {
		return nil, err
	}
	subdirectory := o.Target.Subdirectory
	buildFile, err := workingFile(o.Target.Dir, filepath.Join(subdirectory, project.FileName), project.MaxFile)
	if err != nil {
		return nil, err
	}
	// The selector tells Fetch which submodules, history and inputs the build needs. It uses
	// the build file in the working tree if there is one, and otherwise the committed file.
	selector := project.Selector(subdirectory)
	if buildFile != nil {
		selector = project.SelectorOf(buildFile, subdirectory)
	}
	head, err := gitsource.Fetch(ctx, o.Target, packs, gitsource.Options{Untagged: true, Select: selector, Progress: &lineWriter{line: o.Step}})
	if err != nil {
		return nil, err
	}
	defer head.Close()
	changed, err := readUncommitted(o.Target, buildFile, head)
	switch {
	case err != nil:
		return nil, err
	case len(changed) > 0:
		o.Progress.Warnf("%s", changed.warning())
	case head.Tag != "": // HEAD is tagged and the build file is committed, so no copy is needed
		return &source{target: o.Target}, nil
	case head.Dirty:
		o.Progress.Warnf(dirtyCheckoutWarning)
	}
	o.warnOfHistory(head)

	// Check out HEAD in a copy, commit the changed files there, and tag the result.
	r := &repository{
		dir: filepath.Join(scratch, "copy", head.Name), date: fmt.Sprintf("@%d +0000", head.Time.Unix()),
		annotate: head.Annotated || head.Tag == "",
	}
	if err := os.Mkdir(filepath.Dir(r.dir), 0o700); err != nil {
		return nil, err
	}
	if err := head.Checkout(ctx, r.dir); err != nil {
		return nil, err
	}
	if len(changed) > 0 {
		if err := r.commit(ctx, changed); err != nil {
			return nil, err
		}
	}
	s := &source{target: gitsource.Target{Dir: r.dir, Tag: head.Tag, Subdirectory: subdirectory}, copy: r, guessedVersion: head.Tag == "" && o.Version == ""}
	s.commit = o.readCommit(ctx, head)
	if head.Tag != "" {
		return s, r.tag(ctx, head.Tag)
	}
	return s, s.setVersion(ctx, cmp.Or(o.Version, noVersion))
}

const dirtyCheckoutWarning = "the checkout has uncommitted changes or untracked files, which are not built"

func (o Options) warnOfHistory(s *gitsource.Source) {
	for _, warning := range s.Warnings {
		o.Progress.Warnf("%s", warning)
	}
}

// setVersion tags HEAD of the copy with version, prefixed by "v", and selects that tag for
// the build.
func (s *source) setVersion(ctx context.Context, version string) error {
	s.target.Tag = "v" + strings.TrimPrefix(version, "v")
	return s.copy.tag(ctx, s.target.Tag)
}

// repository is a checkout in the scratch directory.
type repository struct {
	dir  string
	date string // date for new commits, so that SOURCE_DATE_EPOCH does not change
	// annotate makes tag create an annotated tag. git describe would skip a lightweight tag
	// and use an earlier one.
	annotate bool
}

func (r *repository) commit(ctx context.Context, files uncommitted) error {
	root, err := os.OpenRoot(r.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for name, content := range files {
		// Remove the committed file first, because it may be a symlink.
		if err := errors.Join(root.RemoveAll(name), root.MkdirAll(filepath.Dir(name), 0o700), root.WriteFile(name, content, 0o600)); err != nil {
			return err
		}
		if err := r.git(ctx, "add", "--force", "--", name); err != nil {
			return err
		}
	}
	// Amend HEAD, so that the history gains no extra commit or author.
	return r.git(ctx, "commit", "--quiet", "--allow-empty", "--allow-empty-message", "--amend", "--no-edit")
}

func (r *repository) tag(ctx context.Context, name string) error {
	if r.annotate {
		return r.git(ctx, "tag", "--force", "--message", name, "--", name)
	}
	return r.git(ctx, "update-ref", "refs/tags/"+name, "HEAD")
}

// git runs git in the copy, without the user's configuration and environment variables.
// Inside a Git hook, those variables point to the user's repository.
func (r *repository) git(ctx context.Context, args ...string) error {
	var output bytes.Buffer
	git := process.Tool{
		Program: "git",
		Args:    append([]string{"-C", r.dir, "-c", "user.name=reprosign", "-c", "user.email=", "-c", "maintenance.auto=false"}, args...),
		Env:     []string{"GIT_CONFIG_NOSYSTEM=1", "GIT_LITERAL_PATHSPECS=1", "GIT_AUTHOR_DATE=" + r.date, "GIT_COMMITTER_DATE=" + r.date},
		Streams: process.Streams{Stdout: &output, Stderr: &output},
	}
	if err := git.Run(ctx); err != nil {
		return fmt.Errorf("git %s in a copy of the checkout: %w: %s", args[0], err, bytes.TrimSpace(output.Bytes()))
	}
	return nil
}
