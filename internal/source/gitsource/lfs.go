package gitsource

import (
	"bytes"
	"regexp"
)

// maxLFSPointer is the size in bytes from which Git LFS no longer takes a file for a pointer.
const maxLFSPointer = 1024

var (
	lfsPointer = regexp.MustCompile(`^\s*version (https://(git-lfs|hawser)\.github\.com/spec/v1|http://git-media\.io/v/2)\r?\n`)
	// lfsFilter matches a line of .gitattributes that is no comment and hands files to Git LFS.
	lfsFilter = regexp.MustCompile(`(?m)^[ \t]*[^#\s].*[ \t]filter=lfs(\s|$)`)
)

func isLFSPointer(content []byte) bool {
	return bytes.Contains(content, []byte("\noid sha256:")) && lfsPointer.Match(content)
}

// checkLFS refuses a pointer of Git LFS below a .gitattributes file that uses Git LFS: the build
// would get the pointer where the developers have the file. Elsewhere a pointer is an ordinary
// file for git too, such as the data of a test.
//
// The patterns of that file are not matched, since an error in that would release a wrong file.
// attributes is such a file above dir, or nil.
func (l *loader) checkLFS(dir, attributes *node) error {
	if dir.repository != nil {
		attributes = nil
	}
	if own := dir.child(".gitattributes"); own != nil && own.mode.IsRegular() {
		if err := l.read(own.blob); err != nil {
			return err
		}
		if lfsFilter.Match(own.blob.data) {
			attributes = own
		}
	}
	for _, n := range dir.children {
		switch {
		case n.mode.IsDir():
			if err := l.checkLFS(n, attributes); err != nil {
				return err
			}
		case attributes != nil && n.blob.lfsPointer:
			return malformed("%q is a Git LFS pointer (see %q), so the commit does not hold its content; commit the file itself, or name it with URL and SHA-256 under inputs in .reprosign.yaml",
				n.path(), attributes.path())
		}
	}
	return nil
}
