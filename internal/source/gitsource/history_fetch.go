package gitsource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// writeHistory writes the history pack that want requests: a Git pack with the ancestors of
// a commit, the trees of its parents, and the earlier tags. A full history also has the
// trees and files of all ancestors. The commit's own pack must have been written before.
// release is the tag that is being released.
func (f *fetcher) writeHistory(ctx context.Context, want packRequest, release resolvedTag) (attest.Source, error) {
	commitRepo := f.repositories[want.commit]
	historyRepo, err := f.withHistory(ctx, commitRepo, want)
	if err != nil {
		return attest.Source{}, err
	}
	limits := newHistoryBudgets(want.full)
	ancestors, contents, err := historyRepo.listHistory(ctx, want.historyOf, want.full)
	if errors.Is(err, ErrMalformed) { // git has listed far more objects than are allowed
		return attest.Source{}, limits.objects.exceeded()
	}
	if err != nil {
		return attest.Source{}, commitRepo.adviseOnHistory(ctx, err)
	}
	tagsByName := map[string]earlierTag{}
	// If the history was downloaded, also include local tags that were not pushed. If the
	// names collide, the origin's tag wins.
	for _, from := range slices.Compact([]*repository{commitRepo, historyRepo}) {
		if err := from.listTags(ctx, tagsByName); err != nil {
			return attest.Source{}, err
		}
	}
	tags := f.chooseTags(tagsByName, newTagRules(want, release.tag, ancestors))
	// An empty path means the top repository, not a submodule.
	if want.path == "" {
		// Refuse if the released tag is lightweight in the checkout, but annotated at the
		// origin. originalTagObject has not been able to restore the annotated tag then.
		if release.replaces(tagsByName[release.tag]) {
			return attest.Source{}, commitRepo.adviseOnReplacedTag(ctx, replacedTagError(release.tag))
		}
		f.warnOfTags(historyRepo, release, tags)
	}
	// Pack the ancestors, their contents and the tag objects. Git reads the "stored" objects
	// from the repository, and the "generated" ones exist only in memory.
	content := packContent{name: want.name(), format: formatOf(want.commit), stored: slices.Concat(ancestors, contents), limits: limits}
	// The pack's last object is a blob with a line "ID NAME" for each tag.
	var list []byte
	for _, tag := range tags {
		list = fmt.Appendf(list, "%s %s\n", tag.id(), tag.name)
		switch {
		// A lightweight tag has no object. An object without data is stored in the
		// repository, and one with data is a substitute that listTags has generated.
		case tag.object == nil:
		case tag.object.data == nil:
			content.stored = append(content.stored, tag.object.id)
		default:
			content.generated = append(content.generated, tag.object)
		}
	}
	listBlob := newObject(content.format, kindBlob, list)
	content.generated = append(content.generated, listBlob)
	// An earlier file can be the same object as the list, for example if both are empty.
	content.stored = slices.DeleteFunc(content.stored, func(id string) bool { return id == listBlob.id })
	return historyRepo.writePack(ctx, f.dir, content)
}

// withHistory returns a repository with the history and tags that want requests. It returns
// r if r is the user's checkout and has them. Otherwise it downloads them from r's origin
// into a temporary repository, which also reads the objects of r as a Git alternate.
func (f *fetcher) withHistory(ctx context.Context, r *repository, want packRequest) (*repository, error) {
	lacksFiles := want.full && r.isPartial(ctx)
	// r suffices if it is the user's checkout, and has all commits, the tags, and for a full
	// history the files. A temporary repository was fetched for one tag or commit.
	if !r.temporary && !r.isShallow(ctx) && !r.omitsTags(ctx) && !lacksFiles {
		return r, nil
	}
	// The url of a checkout without an origin is its directory.
	if r.url == r.dir {
		return nil, r.adviseOnHistory(ctx, failure.Usagef("the checkout %q is incomplete, and has no remote named origin", r.dir))
	}
	url := r.url
	if filepath.IsAbs(url) {
		url = fileURL(url) // git ignores --filter for a plain path
	}
	f.announce("the history", url)
	downloaded, err := f.newRepository(ctx, url, formatOf(want.commit), r.fetchEnv)
	if err != nil {
		return nil, err
	}
	filter := "--filter=blob:none"
	if want.full {
		filter = "--no-filter"
	}
	if err := downloaded.fetch(ctx, filter, "--", url, allBranches, allTags); err != nil {
		return nil, r.adviseOnHistory(ctx, downloadError(url, err))
	}
	// Set the alternate only after the fetch. Otherwise git would assume that the commits
	// of r have their full history.
	downloaded.alternate, err = r.output(ctx, "rev-parse", "--git-path", "objects")
	if !filepath.IsAbs(downloaded.alternate) {
		downloaded.alternate = filepath.Join(r.dir, downloaded.alternate)
	}
	return downloaded, err
}

// isShallow reports whether r is a shallow clone. It returns false if git fails; later
// commands then report the failure.
func (r *repository) isShallow(ctx context.Context) bool {
	answer, _ := r.output(ctx, "rev-parse", "--is-shallow-repository")
	return answer == "true"
}

// isPartial reports whether r was cloned with --filter. Git would download its missing files one by one.
func (r *repository) isPartial(ctx context.Context) bool {
	answer, _ := r.output(ctx, "config", "--type=bool", "--get", "remote.origin.promisor")
	return answer == "true"
}

// omitsTags reports whether r was cloned with --no-tags and still has at most one tag.
func (r *repository) omitsTags(ctx context.Context) bool {
	if option, _ := r.output(ctx, "config", "--get", "remote.origin.tagOpt"); option != "--no-tags" {
		return false
	}
	tags, _ := r.output(ctx, "for-each-ref", "--count=2", "refs/tags")
	return !strings.Contains(tags, "\n")
}

// adviseOnHistory adds advice to err: how to build without history, and for a checkout how
// to complete it.
func (r *repository) adviseOnHistory(ctx context.Context, err error) error {
	err = failure.Advise(err, adviceNoHistory)
	if r.temporary {
		return err
	}
	return failure.Advise(err, "to complete the checkout, run: %s", r.completingCommand(ctx))
}

// completingCommand returns the command that gives a checkout the history and the tags of its origin.
func (r *repository) completingCommand(ctx context.Context) string {
	command := []string{"git", "-C", r.dir, "fetch", "--force", "--tags"}
	if r.isShallow(ctx) {
		command = append(command, "--unshallow")
	}
	return words.Shell(command...)
}

// listHistory returns the ancestors of a pack's commit, and the objects of these ancestors that the pack lacks:
// the trees of the parents, or for a full history the trees and files of all ancestors.
func (r *repository) listHistory(ctx context.Context, commitPack *pack, full bool) (ancestors, contents []string, err error) {
	if len(commitPack.parents()) == 0 {
		return nil, nil, nil
	}
	// COMMIT^@ means all parents. The limit cannot silently truncate a history: that many
	// commits and the list of tags together exceed maxHistoryObjects, so writing the pack
	// fails.
	commits, err := r.output(ctx, "rev-list", "--max-count="+strconv.Itoa(maxHistoryObjects), commitPack.commit+"^@", "--")
	if err != nil {
		return nil, nil, err
	}
	ancestors = strings.Fields(commits)
	slices.Sort(ancestors)
	selectionArgs := []string{"--filter=blob:none", "--no-walk"}
	if full {
		selectionArgs = []string{"--max-count=" + strconv.Itoa(maxHistoryObjects)}
	}
	objects, err := r.output(ctx, slices.Concat([]string{"rev-list", "--objects", "--no-object-names"}, selectionArgs, []string{commitPack.commit + "^@", "--"})...)
	contents = slices.DeleteFunc(strings.Fields(objects), func(id string) bool {
		_, isAncestor := slices.BinarySearch(ancestors, id)
		return isAncestor || commitPack.byID[id] != nil
	})
	return ancestors, contents, err
}

// listTags adds the tags of r to tags, replacing entries of the same name. A tag object
// that r stores has only its id set. An unusable tag object is replaced by a generated
// object, which also has data.
func (r *repository) listTags(ctx context.Context, tags map[string]earlierTag) error {
	list, err := r.output(ctx, "for-each-ref", "--format=%(refname:strip=2)%00%(objectname)%00%(type)%00%(object)%00%(tag)%00tagger %(tagger)", "refs/tags")
	if err != nil {
		return err
	}
	for line := range strings.Lines(list) {
		fields := strings.Split(line, "\x00")
		if len(fields) != 6 {
			return fmt.Errorf("git for-each-ref printed %.200q", line)
		}
		// The fields are the ref's name and ID, and then the tag object's target type,
		// target ID, name and tagger line.
		tag := earlierTag{name: fields[0], commit: fields[1]}
		switch targetKind := fields[2]; {
		case targetKind == "": // lightweight
		case targetKind == kindCommit.String() && fields[4] == tag.name:
			tag.commit = fields[3]
			tag.object = &object{id: fields[1]}
		default:
			// The tag was renamed, or does not point directly to a commit. Rebuilders
			// reject both, and an old tag cannot be fixed, so generate a substitute without
			// tagger and message.
			if tag.commit, err = r.output(ctx, "rev-parse", "--verify", fields[1]+"^{}"); err != nil {
				return err
			}
			tag = tag.blanked(fields[5])
		}
		tags[tag.name] = tag
	}
	return nil
}

// chooseTags returns the tags that the rules allow, sorted by name.
func (f *fetcher) chooseTags(all map[string]earlierTag, rules *tagRules) []earlierTag {
	var tags []earlierTag
	var unusable []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch {
		// Skip the tags of unrelated commits, and the released tag, which is not part of
		// the history.
		case !rules.commits[all[name].commit] || name == rules.release:
		case rules.addName(name) != nil:
			unusable = append(unusable, name)
		default:
			tags = append(tags, all[name])
		}
	}
	if len(unusable) > 0 {
		f.warnf("the build does not see %s with an unsafe name, such as %.100q", words.Count(len(unusable), "earlier tag"), unusable[0])
	}
	return tags
}

// warnOfTags points out tags that may give the build another version than the user expects.
func (f *fetcher) warnOfTags(r *repository, release resolvedTag, earlier []earlierTag) {
	switch {
	case len(earlier) == 0 && r.isCheckoutWithOrigin():
		f.warnf("the checkout has no earlier tags; if the project has some, run git fetch --tags, so that the build sees them")
	// The released tag is lightweight, and all earlier tags are annotated.
	case len(earlier) > 0 && release.isLightweight() && !slices.ContainsFunc(earlier, func(t earlierTag) bool { return t.object == nil }):
		f.warnf("tag %s is lightweight, unlike the earlier tags, so git describe names an earlier tag; create release tags with git tag --annotate, or with --sign if the suite has tag keys", release.tag)
	}
}

func (f *fetcher) warnf(format string, args ...any) {
	f.warnings = append(f.warnings, fmt.Sprintf(format, args...))
}
