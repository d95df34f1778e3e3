package gitsource

import (
	"cmp"
	"io/fs"
	"strings"
	"unicode"
)

// CheckSubdirectory returns an error unless dir is a clean, printable, relative path of a
// subdirectory.
func CheckSubdirectory(dir string) error {
	if !fs.ValidPath(dir) || dir == "." || len(dir) > maxPath || strings.ContainsFunc(dir, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return malformed("%.300q is not the path of a subdirectory, such as tools/hello", dir)
	}
	return nil
}

// CheckProject checks dir as the location of the project to release. It returns an error
// unless dir is empty, meaning the top, or is a directory of the commit outside its
// submodules that passes [CheckSubdirectory]. dir must not pass through a symlink, so that
// each project has exactly one path.
func (t *Tree) CheckProject(dir string) error {
	if dir == "" {
		return nil
	}
	if err := CheckSubdirectory(dir); err != nil {
		return err
	}
	n := t.top
	for name := range strings.SplitSeq(dir, "/") {
		n = n.child(name)
		switch {
		case n == nil || !n.mode.IsDir():
			return contradiction("commit %s has no directory %q; name a directory that is committed and is not a link", t.Commit, dir)
		case n.gitlink != "":
			return contradiction("%q is a submodule; release a tag of its own repository", n.path())
		}
	}
	return nil
}

// Project returns s.Subdirectory, or else the whole tree, as a file system. Its symlinks
// may lead to the rest of the tree.
func (s *Source) Project() fs.FS {
	dir, _ := fs.Sub(s.Tree, cmp.Or(s.Subdirectory, ".")) // Fetch has checked the path
	return dir
}
