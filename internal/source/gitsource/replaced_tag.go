package gitsource

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// originalTagObject recovers an annotated tag that the checkout r has replaced by the
// lightweight localTag. It downloads the tag from r's origin, lets r read it, and returns
// the id of the tag object. It returns "" if the tag is to stay lightweight.
//
// CI services fetch a commit by its id, and store it under the tag's name. The tag then has
// no signature, and git describe passes over it, so a build would get the wrong version.
func (f *fetcher) originalTagObject(ctx context.Context, r *repository, localTag resolvedTag) (string, error) {
	f.announce("the id of tag "+localTag.tag, r.url)
	// ls-remote lists TAG^{} only for an annotated tag, with the id of its commit. It runs
	// in the checkout, where git has the credentials of a CI job.
	line, err := r.output(ctx, "ls-remote", "--tags", "--", r.url, "refs/tags/"+localTag.tag+"^{}")
	if err != nil {
		return "", f.checkTagOffline(ctx, r, localTag)
	}
	// The origin has no annotated tag of this name.
	if line == "" {
		return "", nil
	}
	if !strings.HasPrefix(line, localTag.commit) {
		f.warnf("tag %s is lightweight, and the origin has an annotated tag of this name for another commit; the checkout's tag is used", localTag.tag)
		return "", nil
	}
	download, err := f.downloadTag(ctx, r.url, localTag.tag)
	if err != nil {
		return "", r.adviseOnReplacedTag(ctx, fmt.Errorf("%w: %w", replacedTagError(localTag.tag), err))
	}
	tags := map[string]earlierTag{}
	if err := download.listTags(ctx, tags); err != nil {
		return "", err
	}
	original := tags[localTag.tag]
	if !localTag.replaces(original) {
		return "", nil
	}
	// Let git in the checkout read the downloaded tag object, without changing the checkout.
	r.alternate = filepath.Join(download.dir, "objects")
	return original.id(), nil
}

// replaces reports whether t is a lightweight tag that stands in for other, a releasable
// annotated tag of the same commit. A renamed tag and a tag of a tag are not releasable.
// listTags generates a substitute object for those, and only a generated object has data.
func (t resolvedTag) replaces(other earlierTag) bool {
	isReleasable := other.object != nil && other.object.data == nil
	return t.isLightweight() && isReleasable && other.commit == t.commit
}

// checkTagOffline handles a lightweight tag when the origin is unreachable. It returns an
// error if it finds the object of an annotated tag with this name and commit, which remains
// in a checkout that fetched all tags first. Otherwise it warns, and fails only if ctx is
// done, because a real lightweight tag must work offline.
func (f *fetcher) checkTagOffline(ctx context.Context, r *repository, localTag resolvedTag) error {
	if id := r.findTagObject(ctx, localTag); id != "" {
		// The user decides, because the object may also be left from a tag that was deleted on purpose.
		return failure.Advise(replacedTagError(localTag.tag), "the origin does not answer; to restore the annotated tag, run: %s",
			words.Shell("git", "-C", r.dir, "update-ref", "refs/tags/"+localTag.tag, id))
	}
	f.warnf("tag %s is lightweight, and the origin does not answer; if the tag is annotated there, first run: %s", localTag.tag, r.completingCommand(ctx))
	return context.Cause(ctx)
}

// findTagObject returns the id of a stored tag object that has the name and commit of t,
// and that no tag ref points to. It returns "" if there is none, or if git cannot list the
// objects, for example because there are too many.
func (r *repository) findTagObject(ctx context.Context, t resolvedTag) string {
	all, _ := r.output(ctx, "cat-file", "--batch-all-objects", "--unordered", "--batch-check=%(objecttype) %(objectname)")
	referenced, _ := r.output(ctx, "for-each-ref", "--format=%(objectname)", "refs/tags")
	header := fmt.Sprintf("object %s\ntype commit\ntag %s\n", t.commit, t.tag)
	for line := range strings.SplitSeq(all, "\n") {
		id, isTag := strings.CutPrefix(line, "tag ")
		if !isTag || strings.Contains(referenced, id) {
			continue
		}
		if text, _ := r.output(ctx, "cat-file", "tag", id); strings.HasPrefix(text, header) {
			return id
		}
	}
	return ""
}

func replacedTagError(tag string) error {
	return failure.Usagef("the checkout has replaced the annotated tag %q by a lightweight tag", tag)
}

func (r *repository) adviseOnReplacedTag(ctx context.Context, err error) error {
	return failure.Advise(err, "to get the annotated tag, run: %s", r.completingCommand(ctx))
}
