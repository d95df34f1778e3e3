package gitsource

import (
	"context"
	"io/fs"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Selection describes what a commit's build requires besides the commit's own files.
type Selection struct {
	// History requests the ancestors and earlier tags of the commit and of its submodules.
	History bool
	// Full adds the trees and files of all ancestors to the history of the commit, but not
	// of its submodules. It has no effect without History.
	Full bool
	// SkipSubmodules are the paths of submodules to leave out, relative to the top. They
	// stay empty directories, and have no packs.
	SkipSubmodules []string
	// Inputs are the digests of the files that the build file (.reprosign.yaml) lists for
	// download. A Git LFS pointer is refused unless its digest is among them. The build then
	// replaces the pointer with that file.
	Inputs []attest.Digest
	// IgnoreLFS accepts all pointers. It is for a caller that only reads the tree, and builds
	// nothing.
	IgnoreLFS bool
}

// Selector reads the selection from the build file in tree, so that the commit and not the
// publisher determines which Git packs a source has. It is called before the submodules are
// loaded, and again afterward.
//
// A nil Selector returns the zero Selection: all submodules, no history and no inputs.
type Selector func(tree fs.FS) (Selection, error)

// loadSelection loads the submodules and histories that selector requests. The commit's own
// files must be loaded already. It returns the selection of the complete tree, because the
// build file may be in a submodule.
func (l *loader) loadSelection(ctx context.Context, selector Selector) (Selection, error) {
	if selector == nil {
		return Selection{}, l.loadSubmodules(ctx, nil)
	}
	s, err := selector(l.tree)
	if err != nil {
		return s, malformed("%w", err)
	}
	if err := l.loadSubmodules(ctx, s.SkipSubmodules); err != nil {
		return s, err
	}
	for _, path := range s.SkipSubmodules {
		// Each path must name a submodule, without passing through a symlink.
		if n, err := l.tree.lookup("lstat", path, false); err != nil || n.gitlink == "" || n.path() != path {
			return s, malformed("skip_submodules names %.300q, which is not a submodule of the commit; git submodule status --recursive lists them", path)
		}
	}
	final, err := selector(l.tree)
	switch {
	case err != nil:
		return s, malformed("%w", err)
	case final.History != s.History || final.Full != s.Full || !slices.Equal(final.SkipSubmodules, s.SkipSubmodules):
		return s, malformed("a build file in a submodule cannot have history or skip_submodules; move it into the repository itself")
	case !s.History:
		return final, nil
	}
	return final, l.loadHistories(ctx, s.Full)
}
