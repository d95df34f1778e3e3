package gitsource

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"
)

// packRequest identifies a Git pack file that the loader needs. A source has one pack for
// the released commit and one for each submodule's commit. Each commit can have a second
// pack with its history: its ancestors and their tags.
type packRequest struct {
	commit string
	// For a submodule, parent is the commit that contains it, and path is its path in that
	// commit. Both are empty for the top repository.
	parent, path string
	// historyOf is set to the commit's own pack to request its history pack. path is then
	// relative to the top repository.
	historyOf *pack
	// full requests a history with the trees and files of all ancestors.
	full bool
}

func (r packRequest) name() string {
	if r.historyOf != nil {
		return r.commit + historySuffix + packSuffix
	}
	return PackName(r.commit)
}

// describe names the requested commit for a message.
func (r packRequest) describe() string {
	if r.path == "" {
		return "commit " + r.commit
	}
	return fmt.Sprintf("commit %s of submodule %q", r.commit, r.path)
}

// finder returns the path of a pack. It is called once for each pack: for a repository
// before its submodules, and for all commits before any history.
type finder func(context.Context, packRequest) (string, error)

// loader builds a [Tree] from packs. It validates each object and path on the way, and
// charges it to the budgets, which limit the size of a source. For example, the budget
// checkout limits the total bytes of the packs and files.
type loader struct {
	*budgets
	tree     *Tree
	find     finder
	inflater inflater
	pending  []pendingSubmodule
}

// pendingSubmodule is a submodule that was found in a tree but is not loaded yet.
type pendingSubmodule struct {
	dir *node
	at  position
}

// position is the loader's location in the checkout.
type position struct {
	pack *pack
	root string // path of the repository, empty or with a slash at the end
	dir  string // path of the directory, in the same form
	// depth counts the directories above, and nesting the submodules.
	depth, nesting int
}

// load builds the tree of commit from the packs that find returns. tag is the released tag,
// or "". selector chooses which submodules and history to load, and may be nil. load makes
// the checks of [Open], except that it cannot detect surplus packs.
func load(ctx context.Context, commit, tag string, selector Selector, find finder) (*Tree, error) {
	if !objectID.MatchString(commit) {
		return nil, malformed("%.100q is not the full id of a commit", commit)
	}
	if tag != "" {
		if err := checkTagName(tag); err != nil {
			return nil, err
		}
	}
	t := &Tree{Commit: commit, Tag: tag, top: &node{name: ".", mode: modeDir}, packs: map[string]*pack{}}
	l := loader{budgets: newBudgets(), tree: t, find: find}
	if err := l.load(ctx, selector); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

func (l *loader) load(ctx context.Context, selector Selector) error {
	t := l.tree
	p, err := l.loadPack(ctx, packRequest{commit: t.Commit})
	if err != nil {
		return err
	}
	// A tag object in the top pack must be the released tag. For an untagged commit it
	// stays unused, and loadRepository rejects it.
	if i := slices.IndexFunc(p.objects, func(o *object) bool { return o.kind == kindTag }); i >= 0 && t.Tag != "" {
		t.tagObject = p.objects[i]
		t.Annotated = true
		t.tagObject.used = true
		if err := checkTagObject(t.tagObject.data, t.Tag, t.Commit); err != nil {
			return err
		}
	}
	if t.Time, err = l.loadRepository(ctx, t.top, position{pack: p}); err != nil {
		return err
	}
	selection, err := l.loadSelection(ctx, selector)
	if err != nil {
		return err
	}
	return l.checkLFS(selection)
}

// loadPack returns the pack that want requests, and charges its size to the checkout
// budget. Submodules with the same commit share one pack, which is read once.
func (l *loader) loadPack(ctx context.Context, want packRequest) (*pack, error) {
	p := l.tree.packs[want.commit]
	if p == nil {
		path, err := l.find(ctx, want)
		if err != nil {
			return nil, err
		}
		if p, err = readPack(ctx, path, want.commit, l.budgets); err != nil {
			return nil, err
		}
		l.tree.packs[want.commit] = p
	}
	return p, l.checkout.spend(p.size)
}

// loadRepository fills dir with the tree of the commit of at.pack, and returns the
// committer's time. It fails if the pack has objects that the commit does not use.
func (l *loader) loadRepository(ctx context.Context, dir *node, at position) (time.Time, error) {
	p := at.pack
	dir.repository = p
	l.tree.repositories = append(l.tree.repositories, dir)
	commit, err := p.use(p.commit, kindCommit)
	if err != nil {
		return time.Time{}, err
	}
	tree, committed, err := parseCommit(commit.data)
	if err != nil {
		return time.Time{}, fmt.Errorf("reading commit %s: %w", p.commit, err)
	}
	if err := l.loadDirectory(ctx, dir, tree, at); err != nil {
		return time.Time{}, err
	}
	if i := slices.IndexFunc(p.objects, func(o *object) bool { return !o.used }); i >= 0 {
		other := p.objects[i]
		return time.Time{}, contradiction("%s has objects that do not belong to its commit, such as %s %s", p.name, other.kind, other.id)
	}
	return committed, nil
}

// loadDirectory fills dir with the entries of the tree object id, recursively. Submodules
// are only added to l.pending.
func (l *loader) loadDirectory(ctx context.Context, dir *node, id string, at position) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if at.depth > maxDepth {
		return malformed("%.300q is more than %d directories deep", at.dir, maxDepth)
	}
	tree, err := at.pack.use(id, kindTree)
	if err != nil {
		return err
	}
	previous := ""
	sorted := true
	for data := tree.data; len(data) > 0; {
		var e entry
		// An ID has half as many bytes as hexadecimal digits.
		if e, data, err = readEntry(data, len(id)/2); err != nil {
			return malformed("tree %s of %q: %w", id, "./"+at.dir, err)
		}
		n := &node{name: e.name, mode: e.mode, parent: dir}
		if err := l.loadEntry(ctx, n, e, at); err != nil {
			return err
		}
		dir.children = append(dir.children, n)
		key := e.sortKey()
		sorted = sorted && previous < key
		previous = key
	}
	slices.SortFunc(dir.children, func(a, b *node) int { return strings.Compare(a.name, b.name) })
	for i := 1; i < len(dir.children); i++ {
		if name := dir.children[i].name; name == dir.children[i-1].name {
			return malformed("path %q occurs twice", at.dir+name)
		}
	}
	if !sorted {
		return malformed("tree %s of %q is not sorted", id, "./"+at.dir)
	}
	// Git does not check out empty directories.
	dir.children = slices.DeleteFunc(dir.children, func(n *node) bool {
		return n.mode.IsDir() && n.gitlink == "" && len(n.children) == 0
	})
	return nil
}

// loadEntry validates e, an entry of the directory at.dir, and fills in its node n.
func (l *loader) loadEntry(ctx context.Context, n *node, e entry, at position) error {
	path := at.dir + e.name
	if err := checkName(e.name, path, e.mode == modeLink); err != nil {
		return err
	}
	if err := errors.Join(l.entries.spend(1), l.metadata.spend(int64(len(path)))); err != nil {
		return err
	}
	at.dir = path + "/"
	at.depth++
	switch {
	case e.gitlink:
		n.gitlink = e.id
		l.pending = append(l.pending, pendingSubmodule{n, at})
		return nil
	case e.mode.IsDir():
		return l.loadDirectory(ctx, n, e.id, at)
	}
	var err error
	if n.blob, err = at.pack.use(e.id, kindBlob); err != nil {
		return fmt.Errorf("reading %q: %w", path, err)
	}
	// Only a symlink needs the checks below. Its blob is its target.
	if err := l.checkout.spend(n.blob.size); err != nil || e.mode != modeLink {
		return err
	}
	if n.blob.size == 0 || n.blob.size > maxPath {
		return malformed("the target of symbolic link %q has %d bytes, 1 to %d allowed", path, n.blob.size, maxPath)
	}
	if err := l.readBlob(n.blob); err != nil {
		return err
	}
	if bytes.IndexByte(n.blob.data, 0) >= 0 {
		return malformed("symbolic link %q to %.300q has a zero byte", path, n.blob.data)
	}
	return nil
}

// loadSubmodules loads the pending submodules recursively, except those whose paths are in
// skip.
func (l *loader) loadSubmodules(ctx context.Context, skip []string) error {
	pending := l.pending
	l.pending = nil
	for _, s := range pending {
		path := s.dir.path()
		if slices.Contains(skip, path) {
			continue
		}
		if err := l.loadSubmodule(ctx, s.dir, path, s.at); err != nil {
			return err
		}
		if err := l.loadSubmodules(ctx, skip); err != nil {
			return err
		}
	}
	return nil
}

func (l *loader) loadSubmodule(ctx context.Context, dir *node, path string, at position) error {
	at.nesting++
	if at.nesting > maxNesting {
		return malformed("submodule %q is nested in more than %d repositories", path, maxNesting)
	}
	if err := l.submodules.spend(1); err != nil {
		return err
	}
	p, err := l.loadPack(ctx, packRequest{commit: dir.gitlink, parent: at.pack.commit, path: strings.TrimPrefix(path, at.root)})
	if err != nil {
		return err
	}
	l.tree.Submodules = append(l.tree.Submodules, path)
	at.pack = p
	at.root = at.dir
	_, err = l.loadRepository(ctx, dir, at)
	return err
}

// readBlob loads the content of blob into blob.data, and charges its size to the metadata
// budget.
func (l *loader) readBlob(blob *object) error {
	if err := l.metadata.spend(blob.size); err != nil || blob.data != nil {
		return err
	}
	content, err := blob.open(&l.inflater)
	if err != nil {
		return err
	}
	blob.data = make([]byte, blob.size)
	_, err = io.ReadFull(content, blob.data)
	return err
}

// entry is an entry of a tree object.
type entry struct {
	name, id string
	mode     fs.FileMode
	gitlink  bool // id is the commit of a submodule
}

// readEntry parses the first entry of a tree object: a mode, a space, a name, a zero byte
// and an ID of idSize bytes.
func readEntry(data []byte, idSize int) (e entry, rest []byte, err error) {
	head, rest, _ := bytes.Cut(data, []byte{0})
	mode, name, ok := bytes.Cut(head, []byte(" "))
	if !ok || len(rest) < idSize {
		return e, nil, errors.New("an entry is truncated")
	}
	e = entry{name: string(name), id: hex.EncodeToString(rest[:idSize])}
	// Old versions of git and of libraries wrote 100664 and 040000. Accept them, because an
	// unchanged directory keeps its old tree object.
	switch string(mode) {
	case "100644", "100664":
		e.mode = modeFile
	case "100755":
		e.mode = modeExecutable
	case "120000":
		e.mode = modeLink
	case "40000", "040000":
		e.mode = modeDir
	case "160000":
		e.mode = modeDir
		e.gitlink = true
	default:
		return e, nil, fmt.Errorf("entry %.100q has the unknown mode %.20q", name, mode)
	}
	return e, rest[idSize:], nil
}

// sortKey returns the text by which git sorts the entries of a tree.
func (e entry) sortKey() string {
	if e.mode.IsDir() && !e.gitlink {
		return e.name + "/"
	}
	return e.name
}
