package gitsource

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"

	"github.com/reprosign/reprosign/attest"
)

// maxLFSPointer is the size limit of Git LFS pointers in bytes. A pointer must be smaller.
// It is the text that Git LFS commits in place of a large file, and has that file's SHA-256
// and size.
const maxLFSPointer = 1024

var (
	// lfsPointer matches the first line of a pointer, including outdated forms.
	lfsPointer = regexp.MustCompile(`^\s*version (https://(git-lfs|hawser)\.github\.com/spec/v1|http://git-media\.io/v/2)\r?\n`)
	// plainLFSPointer matches a pointer exactly as Git LFS writes it, without LFS
	// extensions. An extension transforms the file, so the pointer's digest would not be
	// that of the file that developers see.
	plainLFSPointer = regexp.MustCompile(`\Aversion https://git-lfs\.github\.com/spec/v1\noid sha256:([0-9a-f]{64})\nsize ([1-9][0-9]{0,17})\n\z`)
	// lfsFilter matches a line of .gitattributes that sets filter=lfs and is not a comment.
	lfsFilter = regexp.MustCompile(`(?m)^[ \t]*[^#\s].*[ \t]filter=lfs(\s|$)`)
)

// LFSObject is the content that one or more Git LFS pointers stand for.
type LFSObject struct {
	SHA256 attest.Digest
	Size   int64

	path        string // of its first pointer
	inSubmodule bool
}

func isLFSPointer(content []byte) bool {
	return bytes.Contains(content, []byte("\noid sha256:")) && lfsPointer.Match(content)
}

// checkLFS sets [Tree.LFS]. It returns an error if s has no input for a Git LFS pointer, so
// that a build does not use a pointer in place of the real file.
func (l *loader) checkLFS(s Selection) error {
	if s.IgnoreLFS {
		return nil
	}
	// No .gitattributes lies above the top directory, so usesLFS starts as false.
	pointers, err := l.findLFSPointers(l.tree.top, false)
	if err != nil || len(pointers) == 0 {
		return err
	}
	objects, err := l.readLFSPointers(pointers)
	if err != nil {
		return err
	}
	l.tree.LFS = objects
	missing := slices.DeleteFunc(slices.Clone(objects), func(o LFSObject) bool { return slices.Contains(s.Inputs, o.SHA256) })
	if len(missing) > 0 {
		return classifiedError{&missingLFSError{objects: missing, commit: l.tree.Commit, inputs: len(s.Inputs)}, ErrMalformed}
	}
	return nil
}

// findLFSPointers returns the pointers in dir that are below a .gitattributes file that
// uses Git LFS. Elsewhere git too treats a pointer as an ordinary file, such as test data.
// usesLFS tells whether there is such a .gitattributes above dir; it does not apply inside
// a submodule.
//
// The patterns in .gitattributes are deliberately not matched, because a mistake in
// matching would release a pointer in place of its file.
func (l *loader) findLFSPointers(dir *node, usesLFS bool) ([]*node, error) {
	if dir.repository != nil {
		usesLFS = false
	}
	if attributes := dir.child(".gitattributes"); attributes != nil && attributes.mode.IsRegular() {
		if err := l.readBlob(attributes.blob); err != nil {
			return nil, err
		}
		usesLFS = usesLFS || lfsFilter.Match(attributes.blob.data)
	}
	var pointers []*node
	for _, n := range dir.children {
		switch {
		case n.mode.IsDir():
			below, err := l.findLFSPointers(n, usesLFS)
			if err != nil {
				return nil, err
			}
			pointers = append(pointers, below...)
		case usesLFS && n.blob.lfsPointer:
			pointers = append(pointers, n)
		}
	}
	return pointers, nil
}

// readLFSPointers returns the objects of the pointers, each once.
func (l *loader) readLFSPointers(pointers []*node) ([]LFSObject, error) {
	var objects []LFSObject
	known := map[attest.Digest]LFSObject{}
	for _, n := range pointers {
		o, err := l.readLFSPointer(n)
		if err != nil {
			return nil, err
		}
		earlier, seen := known[o.SHA256]
		if seen && earlier.Size != o.Size {
			return nil, malformed("the Git LFS pointers %q and %q have the same digest and different sizes; add both files again with Git LFS", earlier.path, o.path)
		}
		if !seen {
			known[o.SHA256] = o
			objects = append(objects, o)
		}
	}
	return objects, nil
}

func (l *loader) readLFSPointer(n *node) (LFSObject, error) {
	if err := l.readBlob(n.blob); err != nil {
		return LFSObject{}, err
	}
	values := plainLFSPointer.FindStringSubmatch(string(n.blob.data))
	if values == nil {
		return LFSObject{}, malformed("%q is a Git LFS pointer with an extension or in an outdated form; add the file again with a current Git LFS, without extensions", n.path())
	}
	o := LFSObject{path: n.path()}
	o.SHA256, _ = attest.ParseDigest(values[1]) // The pattern admits only valid values.
	o.Size, _ = strconv.ParseInt(values[2], 10, 64)
	for dir := n.parent; dir != nil; dir = dir.parent {
		o.inSubmodule = o.inSubmodule || dir.gitlink != ""
	}
	return o, nil
}
