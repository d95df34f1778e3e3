package gitsource

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
)

// earlierTag is a tag other than the released one. Earlier tags come with a commit's
// [history], the pack of its ancestors, so that git describe works in a build.
type earlierTag struct {
	name, commit string
	object       *object // nil for a lightweight tag
}

// id returns the object ID that the tag's ref points to.
func (t earlierTag) id() string {
	if t.object != nil {
		return t.object.id
	}
	return t.commit
}

// plainTagName matches names without special characters of a shell, a Makefile or a string
// literal. Git also allows quotes, $, ; and the like.
var plainTagName = regexp.MustCompile(`^(\w|@\w)[\w.+/@-]*$`)

// tagRules decides which tags a history may have.
type tagRules struct {
	// commits is the set of commits that a tag may point to.
	commits map[string]bool
	// release is the name of the released tag. It is empty for a submodule.
	release string
	// names is the set of tag names that are taken.
	names map[string]bool
}

// newTagRules returns the rules for the history that want requests. Tags may point to
// ancestors, and in a submodule also to its commit. The history must not contain another tag
// of the released commit, such as that of a release candidate. git describe could prefer it,
// and the build would get another version.
func newTagRules(want packRequest, release string, ancestors []string) *tagRules {
	r := &tagRules{commits: map[string]bool{}, names: map[string]bool{}}
	for _, id := range ancestors {
		r.commits[id] = true
	}
	// An empty path means the top repository, not a submodule.
	if want.path == "" {
		r.release = release
		r.names[release] = true
	} else {
		r.commits[want.commit] = true
	}
	return r
}

// addName checks that name is safe and does not collide with another tag, and records it.
// Names must be added in sorted order.
func (r *tagRules) addName(name string) error {
	// Besides invalid names and special characters, reject a name that also reads as another
	// revision: HEAD, or a full object ID.
	if checkTagName(name) != nil || !plainTagName.MatchString(name) || name == "HEAD" || objectID.MatchString(name) {
		return malformed("%.200q is not allowed as the name of an earlier tag", name)
	}
	// Git stores names as paths, so one cannot be a directory of another, as v1 is of v1/a.
	// In sorted order the directory comes first, so only the released tag can already lie
	// below name.
	taken := strings.HasPrefix(r.release, name+"/")
	// Check whether name itself, or one of its directories, is the name of another tag.
	for end := len(name); end > 0; end = strings.LastIndexByte(name[:end], '/') {
		taken = taken || r.names[name[:end]]
	}
	if taken {
		return contradiction("the name of tag %q collides with the name of another tag", name)
	}
	r.names[name] = true
	return nil
}

// readTags sets h.tags from the list of tags, a blob with a line "ID NAME" for each tag.
// The list is the only blob of an ordinary history. A full history also has the files of
// earlier commits, so there it must be the last object.
func (l *loader) readTags(h *history, rules *tagRules) error {
	at := slices.IndexFunc(h.pack.objects, func(o *object) bool { return o.kind == kindBlob })
	if h.full {
		at = len(h.pack.objects) - 1
	}
	if at < 0 || h.pack.objects[at].kind != kindBlob {
		return contradiction("%s lacks the list of tags", h.pack.name)
	}
	list := h.pack.objects[at]
	list.used = true
	if err := l.readBlob(list); err != nil {
		return err
	}
	// Limit this list before parsing it. loadHistories limits all lists together.
	if err := newHistoryBudgets(h.full).tags.spend(int64(bytes.Count(list.data, []byte("\n")))); err != nil {
		return err
	}
	for line := range strings.Lines(string(list.data)) {
		if err := h.addTag(line, rules); err != nil {
			return fmt.Errorf("%s: list of tags, line %d: %w", h.pack.name, len(h.tags)+1, err)
		}
	}
	return nil
}

// addTag checks one line of the list of tags against rules, and appends its tag to h.tags.
func (h *history) addTag(line string, rules *tagRules) error {
	line, ended := strings.CutSuffix(line, "\n")
	id, name, _ := strings.Cut(line, " ")
	// The line must be complete, begin with a full ID, and not sort before the previous tag.
	if !ended || !objectID.MatchString(id) || len(h.tags) > 0 && name < h.tags[len(h.tags)-1].name {
		return malformed("expected an id and a name, in the order of the names")
	}
	if err := rules.addName(name); err != nil {
		return err
	}
	// For an annotated tag, id is a tag object in the pack, which names the commit.
	// Otherwise the tag is lightweight, and id is the commit itself.
	tag := earlierTag{name: name, commit: id}
	if o := h.pack.byID[id]; o != nil && o.kind == kindTag {
		o.used = true
		tag.object = o
		if m := tagHeader.FindSubmatch(o.data); m != nil {
			tag.commit = string(m[1])
		}
		if err := checkTagObject(o.data, name, tag.commit); err != nil {
			return err
		}
	}
	if !rules.commits[tag.commit] {
		return contradiction("tag %q names %s, which is not an earlier commit", name, tag.commit)
	}
	h.tags = append(h.tags, tag)
	return nil
}

// taggerTime captures the Unix time in the headers of a tag. Very old tags have no tagger.
var taggerTime = regexp.MustCompile(`(?m)^tagger .*> (\d+) `)

// blanked returns t with a generated tag object that keeps only the name, the commit, and
// the tagger's time from headers. git describe treats it like the original.
func (t earlierTag) blanked(headers string) earlierTag {
	var seconds uint64
	if m := taggerTime.FindStringSubmatch(headers); m != nil {
		seconds, _ = strconv.ParseUint(m[1], 10, 32) // saturates on overflow
	}
	text := fmt.Appendf(nil, "object %s\ntype commit\ntag %s\ntagger unknown <> %d +0000\n\n", t.commit, t.name, seconds)
	t.object = newObject(formatOf(t.commit), kindTag, text)
	return t
}

// RestrictTags changes the earlier tags for future checkouts of t, so that a build does not
// pick up arbitrary unsigned text from them:
//
//   - A tag that one of keys has signed is kept, without its signature block.
//   - Any other tag is hidden, unless isHarmless accepts its name.
//   - An accepted tag is blanked if it is annotated: it loses its tagger and message.
//
// The original tag objects stay in the packs, but the checkout's refs no longer lead to
// them. RestrictTags returns the sorted names of the hidden and the blanked tags. It must
// not run concurrently with other uses of t.
func (t *Tree) RestrictTags(ctx context.Context, keys []policy.TagKey, isHarmless func(name string) bool) (hidden, blanked []string, err error) {
	for _, p := range t.packs {
		if p.history == nil {
			continue
		}
		var kept []earlierTag
		for _, tag := range p.history.tags {
			switch {
			case ctx.Err() != nil:
				return nil, nil, context.Cause(ctx)
			case tag.signedBy(keys):
				// The armor has room for comments, which the signature does not cover.
				text, _ := SplitTag(tag.object.data)
				tag.object = newObject(formatOf(tag.commit), kindTag, text)
			case !isHarmless(tag.name):
				hidden = append(hidden, tag.name)
				continue
			case tag.object != nil:
				blanked = append(blanked, tag.name)
				tag = tag.blanked(headers(tag.object.data))
			}
			kept = append(kept, tag)
		}
		p.history.tags = kept
	}
	slices.Sort(hidden)
	slices.Sort(blanked)
	return hidden, blanked, nil
}

func (t earlierTag) signedBy(keys []policy.TagKey) bool {
	if t.object == nil {
		return false
	}
	_, err := verifyTagObject(t.object.data, keys)
	return err == nil
}
