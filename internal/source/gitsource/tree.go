package gitsource

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Tree is the checked content of a commit, with its submodules. It is an [io/fs.FS] that shows
// what [Tree.Checkout] writes, without the .git directories. It may be read concurrently.
type Tree struct {
	// Commit is the commit's full id. Tag is the name of its tag below refs/tags, or empty
	// for an untagged commit.
	Commit, Tag string
	// Time is the committer's time, in whole seconds.
	Time time.Time
	// Annotated is true if the tag has a tag object, and false for a lightweight tag.
	Annotated bool
	// Submodules are the paths of the submodules that were not skipped, parents first.
	Submodules []string
	// LFS lists the files that the tree's Git LFS pointers stand for. A checkout has the
	// pointers, and the build replaces them.
	LFS []LFSObject

	top          *node
	tagObject    *object
	packs        map[string]*pack // by commit
	repositories []*node          // the top and the submodules
	// hasHistory is true if the ancestors and earlier tags were requested.
	hasHistory bool
}

// Open verifies the Git pack files that a publisher has uploaded, and returns their tree.
// The packs must hold exactly commit, optionally the object of tag, and the submodules and
// histories that selector requests. The tree must be safe to check out. packs are the paths
// of files named as by [Fetch], which must not change until [Tree.Close].
//
// Without a tag object, tag counts as a lightweight tag. tag is empty for an untagged
// commit. Errors about the source wrap [ErrMalformed] or [ErrContradiction].
func Open(ctx context.Context, commit, tag string, packs []string, selector Selector) (*Tree, error) {
	unread := make(map[string]string, len(packs))
	for _, path := range packs {
		unread[filepath.Base(path)] = path
	}
	t, err := load(ctx, commit, tag, selector, func(_ context.Context, want packRequest) (string, error) {
		path, ok := unread[want.name()]
		switch {
		case ok:
			delete(unread, want.name())
			return path, nil
		case want.historyOf != nil:
			return "", contradiction("the request lacks %s", want.name())
		default:
			return "", contradiction("there is no pack for %s", want.describe())
		}
	})
	if err != nil {
		return nil, err
	}
	if len(unread) > 0 {
		name := slices.Min(slices.Collect(maps.Keys(unread)))
		return nil, errors.Join(contradiction("pack %q belongs neither to commit %s nor to one of its submodules, or the build file leaves it out", name, commit), t.Close())
	}
	return t, nil
}

// Close closes the packs. It does not remove them.
func (t *Tree) Close() error {
	var errs []error
	for _, p := range t.packs {
		errs = append(errs, p.file.Close())
		if p.history != nil {
			errs = append(errs, p.history.pack.file.Close())
		}
	}
	return errors.Join(errs...)
}

// The modes of a checkout.
const (
	modeFile       fs.FileMode = 0o644
	modeExecutable fs.FileMode = 0o755
	modeDir                    = fs.ModeDir | 0o755
	modeLink                   = fs.ModeSymlink | 0o777
)

// node is a file, link or directory of the checkout.
type node struct {
	name     string
	mode     fs.FileMode
	parent   *node   // nil at the top
	children []*node // sorted by name
	blob     *object // of a file or a link
	// repository is set for the top directory, and for the directory of each submodule that is not skipped.
	repository *pack
	gitlink    string // the commit of a submodule
}

// path returns the path of n relative to the top directory, or "" for the top directory.
func (n *node) path() string {
	if n.parent == nil {
		return ""
	}
	return path.Join(n.parent.path(), n.name)
}

// child returns the entry of n called name, or nil.
func (n *node) child(name string) *node {
	i, found := slices.BinarySearchFunc(n.children, name, func(c *node, name string) int { return strings.Compare(c.name, name) })
	if !found {
		return nil
	}
	return n.children[i]
}
