package gitsource

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
)

// history holds the ancestors of a commit and their tags, for commands such as git
// describe. It is stored in a second Git pack file, next to the commit's own pack. Unless
// it is full, it has no files of earlier commits, and only the trees of the parents.
type history struct {
	pack *pack
	tags []earlierTag // sorted by name
	full bool         // it has the trees and files of all ancestors
}

// adviceNoHistory is the advice for the user if a history cannot be packed.
const adviceNoHistory = "if the build does not read the history, commit history: false in .reprosign.yaml"

// adviceNoFullHistory is the advice for the user if the files of earlier commits cannot be
// packed.
const adviceNoFullHistory = "remove history: full from .reprosign.yaml, and change the build so that it does not ask git for earlier files, as git log --stat does"

// loadHistories reads and checks the history of the repository and of each loaded
// submodule. full applies only to the top repository.
func (l *loader) loadHistories(ctx context.Context, full bool) error {
	if len(l.tree.packs) > maxHistories {
		return malformed("the source has more than %d repositories with a history; %s", maxHistories, adviceNoHistory)
	}
	l.tree.hasHistory = true
	b := newHistoryBudgets(full)
	for _, dir := range l.tree.repositories {
		p := dir.repository
		want := packRequest{commit: p.commit, path: dir.path(), historyOf: p, full: full && dir == l.tree.top}
		if want.path == "" && len(p.parents()) == 0 {
			// The released commit has no ancestors, so it has no history pack. A submodule
			// always has one, because it also holds the tags of the submodule's own commit.
			continue
		}
		// Submodules with the same commit share one history, but each gets a copy in the
		// checkout, which counts against the limits.
		if p.history == nil {
			if err := l.loadHistory(ctx, want, b); err != nil {
				return fmt.Errorf("history of %s: %w", want.describe(), err)
			}
		}
		if err := l.checkout.spend(p.history.pack.size); err != nil {
			return err
		}
		if err := b.tags.spend(int64(len(p.history.tags))); err != nil {
			return err
		}
	}
	return nil
}

// loadHistory reads the history pack that want requests, and attaches it to want.historyOf.
// The pack must hold exactly the objects that the history requires: each step marks its
// objects as used, and an unused object is an error.
func (l *loader) loadHistory(ctx context.Context, want packRequest, b *budgets) error {
	path, err := l.find(ctx, want)
	if err != nil {
		return err
	}
	h := &history{full: want.full}
	if h.pack, err = readPack(ctx, path, want.commit, b); err != nil {
		return err
	}
	commitPack := want.historyOf
	commitPack.history = h
	ancestors, err := h.useAncestors(commitPack)
	if err != nil {
		return err
	}
	needTrees := commitPack.parents()
	if h.full {
		needTrees = ancestors
	}
	if err := h.useTrees(commitPack, needTrees); err != nil {
		return err
	}
	if err := l.readTags(h, newTagRules(want, l.tree.Tag, ancestors)); err != nil {
		return err
	}
	if i := slices.IndexFunc(h.pack.objects, func(o *object) bool { return !o.used }); i >= 0 {
		other := h.pack.objects[i]
		return contradiction("%s has objects that are not part of it, such as %s %s", h.pack.name, other.kind, other.id)
	}
	return nil
}

// useAncestors marks every ancestor of the commit in commitPack as used, and returns their
// IDs. It fails if the history pack lacks an ancestor.
func (h *history) useAncestors(commitPack *pack) ([]string, error) {
	var ancestors []string
	for queue := commitPack.parents(); len(queue) > 0; queue = queue[1:] {
		if h.pack.uses(queue[0], kindCommit) {
			continue
		}
		commit, err := h.pack.use(queue[0], kindCommit)
		if err != nil {
			return nil, err
		}
		ancestors = append(ancestors, commit.id)
		_, parents := commitLinks(commit.data)
		queue = append(queue, parents...)
	}
	return ancestors, nil
}

// useTrees marks the tree objects of ancestors as used, and in a full history also their
// files. It skips objects that commitPack has, and fails if the history pack lacks any
// other.
//
// Every history needs the trees of the parents, because builds often get the date from git
// show --no-patch, which compares the trees although it prints no diff.
func (h *history) useTrees(commitPack *pack, ancestors []string) error {
	advice := adviceNoHistory
	if h.full {
		advice = adviceNoFullHistory
	}
	var queue []string
	for _, ancestor := range ancestors {
		tree, _ := commitLinks(h.pack.byID[ancestor].data)
		queue = append(queue, tree)
	}
	for ; len(queue) > 0; queue = queue[1:] {
		if commitPack.uses(queue[0], kindTree) || h.pack.uses(queue[0], kindTree) {
			continue
		}
		tree, err := h.pack.use(queue[0], kindTree)
		if err != nil {
			return err
		}
		for data := tree.data; len(data) > 0; {
			var e entry
			// An ID has half as many bytes as hexadecimal digits.
			if e, data, err = readEntry(data, len(tree.id)/2); err != nil {
				return malformed("tree %s of an earlier commit: %w; %s", tree.id, err, advice)
			}
			switch {
			// A submodule's commit is in another repository.
			case e.gitlink:
			case e.mode.IsDir():
				queue = append(queue, e.id)
			case h.full && !commitPack.uses(e.id, kindBlob):
				if _, err := h.pack.use(e.id, kindBlob); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// parents returns the parents of the pack's commit, each once.
func (p *pack) parents() []string {
	_, parents := commitLinks(p.byID[p.commit].data)
	slices.Sort(parents)
	return slices.Compact(parents)
}

// commitLinks returns the IDs of the tree and the parents in the commit object data. Like
// git, it ignores the rest: old commits have broken dates, no author, or text in any
// encoding.
func commitLinks(data []byte) (tree string, parents []string) {
	take := func(key string) string {
		line, rest, _ := bytes.Cut(data, []byte("\n"))
		data = rest
		value, ok := bytes.CutPrefix(line, []byte(key))
		if id := strings.ToLower(string(value)); ok && objectID.MatchString(id) {
			return id
		}
		return ""
	}
	tree = take("tree ")
	for parent := take("parent "); parent != ""; parent = take("parent ") {
		parents = append(parents, parent)
	}
	return tree, parents
}
