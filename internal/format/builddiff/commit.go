package builddiff

import (
	"context"
	"io/fs"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
)

// origin describes how an added member relates to the [Commit]. A member is added if the
// examined archive has it and the reference, the archive that it should equal, does not.
// The values are printed in the report.
type origin string

const (
	notLookedUp       origin = ""
	differsFromCommit origin = "differs from the commit"
	notInCommit       origin = "not in the commit"
	sameAsCommit      origin = "same as in the commit"
)

// Commit has the modes and digests of the files in the Git commit from which the reference
// archive was built. It helps to tell a member that was planted in an archive from one that
// the build merely left out of the reference.
type Commit struct{ files listing }

// ReadCommit hashes the files in tree, subject to the same limits as an archive. It does
// not follow symlinks.
func ReadCommit(ctx context.Context, tree fs.FS) (*Commit, error) {
	c := &Commit{listing{members: map[string]member{}}}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		return c.add(ctx, tree, name, entry)
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// add records a file in the form that it would have as an archive member.
func (c *Commit) add(ctx context.Context, tree fs.FS, name string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if err != nil {
		return err
	}
	content, err := c.hash(ctx, tree, name, info.Mode())
	if err != nil {
		return err
	}
	if info.IsDir() {
		name += "/"
	}
	return c.files.add(name, member{mode: info.Mode(), content: content})
}

func (c *Commit) hash(ctx context.Context, tree fs.FS, name string, mode fs.FileMode) (attest.Digest, error) {
	if mode.IsDir() {
		return attest.SHA256(nil), nil
	}
	if mode.Type() == fs.ModeSymlink {
		target, err := fs.ReadLink(tree, name)
		return attest.SHA256([]byte(target)), err
	}
	f, err := tree.Open(name)
	if err != nil {
		return attest.Digest{}, err
	}
	defer f.Close()
	return c.files.hash(ctx, name, f)
}

// LookUpAdded compares each added member with the commit's file of the same path, as strictly as
// [Compare] compares two members. The path begins below the reference's top directory. A member that
// equals the commit's file still counts as added.
func (d *Difference) LookUpAdded(c *Commit) {
	for i := range d.Added {
		m := &d.Added[i]
		// sourceTop is the reference's top directory, or "". The commit's paths lack it.
		path, belowTop := strings.CutPrefix(m.Name, d.sourceTop)
		committed, found := c.files.members[path]
		if !belowTop || !found {
			m.origin = notInCommit
			continue
		}
		if what := d.addedMembers[m.Name].changesFrom(committed); what != nil {
			m.origin = differsFromCommit
			m.Remark = words.And(what)
			continue
		}
		m.origin = sameAsCommit
	}
	unfoldMixedDirectories(d.Added)
}

// unfoldMixedDirectories makes the summary list the members of an added directory one by
// one if they have different origins. It clears their unmatchedDir, by which the summary
// would fold them into one line.
func unfoldMixedDirectories(members []Member) {
	origins := map[string]origin{}
	mixed := map[string]bool{}
	for _, m := range members {
		if other, seen := origins[m.unmatchedDir]; seen && other != m.origin {
			mixed[m.unmatchedDir] = true
		}
		origins[m.unmatchedDir] = m.origin
	}
	for i, m := range members {
		if mixed[m.unmatchedDir] {
			members[i].unmatchedDir = ""
		}
	}
}

// CountCommitted returns how many added members [Difference.LookUpAdded] has found to equal the commit's files.
func (d *Difference) CountCommitted() int { return len(d.addedWith(sameAsCommit)) }

func (d *Difference) addedWith(o origin) []Member {
	return slices.DeleteFunc(slices.Clone(d.Added), func(m Member) bool { return m.origin != o })
}
