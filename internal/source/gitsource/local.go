package gitsource

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// openCheckout returns the repository of the user's checkout in dir. Its url is the
// origin's URL, or dir if there is no origin.
func openCheckout(ctx context.Context, dir string) (*repository, error) {
	r := &repository{dir: dir}
	var err error
	if r.url, err = r.origin(ctx); err != nil {
		return nil, err
	}
	// A relative path is relative to the checkout. The empty URL becomes dir.
	if _, remote := parseAddress(r.url); !remote && !filepath.IsAbs(r.url) {
		r.url = filepath.Join(dir, r.url)
	}
	return r, nil
}

// origin returns the URL of the repository's only remote, or else of the remote called
// origin. It returns "" if there is none.
func (r *repository) origin(ctx context.Context) (string, error) {
	// Unlike git config, this fails if git cannot use the repository, and says why.
	remotes, err := r.output(ctx, "remote")
	if err != nil {
		return "", failure.Usagef("reading the checkout %q: %w", r.dir, err)
	}
	origin := "origin"
	if names := strings.Fields(remotes); len(names) == 1 {
		origin = names[0]
	}
	// git remote get-url would apply url.*.insteadOf, which adds tokens and private mirrors.
	return r.output(ctx, "config", "--default=", "--get", "remote."+origin+".url")
}

func (r *repository) isCheckoutWithOrigin() bool { return !r.temporary && r.url != r.dir }

// resolvedTag is a commit with its tag. tag is empty for an untagged commit. tagObject is
// the ID of an annotated tag's object, and is empty for a lightweight tag.
type resolvedTag struct{ commit, tag, tagObject string }

func (t resolvedTag) isLightweight() bool { return t.tag != "" && t.tagObject == "" }

// resolve looks up tag. If tag is empty, it uses the tag at HEAD and fails if there are
// several. A HEAD without a tag is an error unless allowUntagged is true.
func (r *repository) resolve(ctx context.Context, tag string, allowUntagged bool) (resolvedTag, error) {
	args := []string{"for-each-ref", "--format=%(refname:strip=2) %(objecttype) %(objectname)", "refs/tags/" + tag}
	var head string
	if tag == "" {
		var err error
		if head, err = r.commitOf(ctx, "HEAD"); err != nil {
			return resolvedTag{}, failure.Advise(failure.Usagef("the checkout %q has no commit: %w", r.dir, err), "Commit the files first.")
		}
		args = append(args, "--points-at="+head)
	}
	list, err := r.output(ctx, args...)
	if err != nil {
		return resolvedTag{}, err
	}
	var names []string
	var objectKind, id string
	for line := range strings.Lines(list) {
		// git's pattern refs/tags/TAG also matches longer names such as TAG/x, so compare
		// the name.
		if fields := strings.Fields(line); len(fields) == 3 && (tag == "" || fields[0] == tag) {
			names = append(names, fields[0])
			objectKind = fields[1]
			id = fields[2]
		}
	}
	switch {
	case len(names) > 1:
		return resolvedTag{}, failure.Advise(failure.Usagef("HEAD of %q has several tags: %q", r.dir, names), "Name one of them, as in DIRECTORY@TAG.")
	case len(names) == 0 && tag != "":
		return resolvedTag{}, failure.Advise(failure.Usagef("the checkout %q has no tag %q", r.dir, tag), "git tag lists the tags, and git fetch --tags downloads them.")
	case len(names) == 0 && allowUntagged:
		return resolvedTag{commit: head}, nil
	case len(names) == 0:
		return resolvedTag{}, failure.Advise(failure.Usagef("HEAD of %q has no tag", r.dir),
			"Tag it with git tag -s, or name a tag as in DIRECTORY@TAG. In a CI job, run git fetch --force --tags first.")
	}
	resolved := resolvedTag{tag: names[0]}
	if objectKind == kindTag.String() {
		resolved.tagObject = id
	}
	resolved.commit, err = r.commitOf(ctx, id)
	if gitFailedWith(err, "dereferences to") {
		return resolvedTag{}, contradiction("tag %q does not name a commit", resolved.tag)
	} else if err != nil {
		return resolvedTag{}, fmt.Errorf("reading tag %q: %w", resolved.tag, err)
	}
	return resolved, nil
}

// commitOf returns the id of the commit that HEAD or an object id leads to.
func (r *repository) commitOf(ctx context.Context, name string) (string, error) {
	return r.output(ctx, "rev-parse", "--verify", name+"^{commit}")
}

// isDirty reports whether commit is the HEAD of a checkout with uncommitted changes or
// untracked files. The result only causes a warning, so it ignores failures of git status,
// such as a failing filter.
func (r *repository) isDirty(ctx context.Context, commit string) bool {
	if r.temporary {
		return false
	}
	if head, err := r.commitOf(ctx, "HEAD"); err != nil || head != commit {
		return false
	}
	// Any output means that there is a change, so one byte is enough.
	changes := &cappedBuffer{limit: 1}
	_ = r.run(ctx, nil, changes, nil, "status", "--porcelain", "--untracked-files=normal")
	return changes.kept.Len() > 0
}
