package gitsource

import (
	"errors"
	"fmt"
	"strings"
)

func unsafeLink(link *node, cause error) error {
	return malformed("symbolic link %q to %.300q %w", link.path(), link.blob.data, cause)
}

// resolver resolves a path in the tree as the kernel would. It treats a missing element as
// an empty directory, so that it can tell where a dangling symlink would lead.
type resolver struct {
	// at is the last existing node that the walk has reached.
	at *node
	// missing is the number of nonexistent elements below at in the current path. absent is
	// true once the walk has passed a nonexistent element or treated a file as a directory.
	missing int
	absent  bool
	// links counts the symlinks followed, and steps the path elements in their targets.
	links, steps int
}

var errLeaves = errors.New("leaves the tree")

// follow moves r to the target of link, a symlink in the directory r.at.
func (r *resolver) follow(link *node) error {
	target := string(link.blob.data)
	r.links++
	r.steps += 1 + strings.Count(target, "/")
	switch {
	case r.links > maxLinks || r.steps > maxLinkSteps:
		return fmt.Errorf("is a loop, or passes more than %d links or %d directories", maxLinks, maxLinkSteps)
	case strings.HasPrefix(target, "/"):
		return errLeaves
	}
	for name := range strings.SplitSeq(target, "/") {
		if err := r.step(name, true); err != nil {
			return err
		}
	}
	return nil
}

// step moves r by the path element name. If that is a symlink, it is followed only if
// followLink is true.
func (r *resolver) step(name string, followLink bool) error {
	r.absent = r.absent || !r.at.mode.IsDir()
	switch {
	case name == "" || name == ".":
	case name == ".." && r.missing > 0:
		r.missing--
	case name == ".." && r.at.parent == nil:
		return errLeaves
	case name == "..":
		r.at = r.at.parent
	// git~1 is the short name of .git on NTFS.
	case isAliasOf(name, ".git", "git~1"):
		return errors.New("leads to a .git path")
	default:
		next := r.at.child(name)
		switch {
		case r.missing > 0 || next == nil:
			r.missing++
			r.absent = true
		case next.mode == modeLink && followLink:
			return r.follow(next)
		default:
			r.at = next
		}
	}
	return nil
}
