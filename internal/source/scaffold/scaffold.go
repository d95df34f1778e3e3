// Package scaffold writes a first build file for a project, and says what a release lacks without one.
//
// It guesses from the files of a tree, and runs none of them. No rebuilder uses it: what it writes is
// an ordinary build file, which the maintainer reads and commits. So its guesses can improve without a
// new version of the built-in rules.
package scaffold

import (
	"errors"
	"io/fs"
)

// Source is the commit that is looked at.
type Source struct {
	Tree fs.FS
	// Name is the release's name if the build file gives none.
	Name string
	// Submodules are their paths.
	Submodules []string
}

// kind is a way in which projects are released.
type kind struct {
	// passedOver says in one sentence what the built-in rules leave out, and names the file that shows
	// it. It returns "" for a tree of another kind.
	passedOver func(*tree) string
	// draft returns nil for a tree of another kind.
	draft func(*tree) (*draft, error)
}

// kinds are in the order of preference, for a tree that is of several.
var kinds = []kind{}

// File is a build file.
type File struct {
	// Kind names the build system, such as "autotools".
	Kind string
	Text []byte
	// Notes say what could not be known, and what the maintainer has to do or check.
	Notes []string
}

// Generate writes the build file for a source.
func Generate(s Source) (*File, error) {
	t := &tree{Source: s}
	for _, k := range kinds {
		d, err := k.draft(t)
		if err = errors.Join(t.err, err); err != nil {
			return nil, err
		}
		if d != nil {
			return &File{Kind: d.kind, Text: d.encode(), Notes: d.notes}, nil
		}
	}
	return &File{}, nil
}
