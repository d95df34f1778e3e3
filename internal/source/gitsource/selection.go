package gitsource

import (
	"context"
	"io/fs"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Selection is what a commit asks for besides its own files.
type Selection struct {
	// History asks for the ancestors and earlier tags of the commit and of its submodules.
	History bool
	// Full adds the trees and files of all ancestors to the history of the commit, but not of its submodules.
	Full bool
	// SkipSubmodules are paths from the top. They stay empty directories, and have no packs.
	SkipSubmodules []string
	// LFS says what becomes of Git LFS pointers. Inputs are the digests of the inputs of the build file.
	LFS    LFSRule
	Inputs []attest.Digest
}

// Selector reads the selection from a tree, whose submodules may still be empty. So the commit
// decides which packs there are, and the publisher does not.
//
// A nil Selector stands for version 1 of the built-in rules: all submodules, no history, and no
// link that leaves the tree, even if nothing follows it.
type Selector func(tree fs.FS) (Selection, error)

// loadSelection loads what the commit asks for, once its own files are known. It returns the selection of
// the complete tree, whose build file may be in a submodule.
func (l *loader) loadSelection(ctx context.Context, selector Selector) (Selection, error) {
	s, err := selector(l.tree)
	if err != nil {
		return s, malformed("%w", err)
	}
	if err := l.loadSubmodules(ctx, s.SkipSubmodules); err != nil {
		return s, err
	}
	for _, path := range s.SkipSubmodules {
		if n, err := l.tree.lookup("lstat", path, false); err != nil || n.gitlink == "" || n.path() != path {
			return s, malformed("skip_submodules names %.300q, which is not a submodule of the commit; git submodule status --recursive lists them", path)
		}
	}
	again, err := selector(l.tree)
	switch {
	case err != nil:
		return s, malformed("%w", err)
	case again.History != s.History || again.Full != s.Full || !slices.Equal(again.SkipSubmodules, s.SkipSubmodules):
		return s, malformed("a build file in a submodule cannot have history or skip_submodules; move it into the repository itself")
	case !s.History:
		return again, nil
	}
	return again, l.loadHistories(ctx, s.Full)
}
