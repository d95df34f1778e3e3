package gitsource

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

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
	// repository is set for the top directory and for that of a submodule.
	repository *pack
}

// path returns the path below the top directory, or "" for that one.
func (n *node) path() string {
	if n.parent == nil {
		return ""
	}
	return path.Join(n.parent.path(), n.name)
}

// child returns nil if there is no entry of this name.
func (n *node) child(name string) *node {
	i, found := slices.BinarySearchFunc(n.children, name, func(c *node, name string) int { return strings.Compare(c.name, name) })
	if !found {
		return nil
	}
	return n.children[i]
}
