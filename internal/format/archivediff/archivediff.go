// Package archivediff says how two archives differ: which members were added, are missing or were
// changed, or that only metadata such as times and owners differs. It reads tarballs, zip files
// and wheels, Debian packages and pacman packages, and unpacks nothing to disk. It also shows how
// small texts differ, and names the tools whose versions differ.
//
// The result helps a person to tell a planted file from another time stamp. No signature depends
// on it: files are equal only if all their bytes are.
package archivediff

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/reprosign/reprosign/internal/base/words"
)

// A maintainer who tries reprosign compares a release that is older than the build file.
const (
	buildFile       = ".reprosign.yaml"
	buildFileRemark = "reprosign's build file, which a release from before you added it lacks"
)

// Difference says how a file differs from a reference. Its names are untrusted bytes.
type Difference struct {
	// Added are the members that the reference lacks, and Missing the members that only the reference has.
	Added, Missing, Changed []Member
	// Metadata names what else differs in the members that both archives have, such as "times".
	Metadata []string
	// NoArchives says that neither file is an archive, so that there are no members.
	NoArchives bool
	// Top and ReferenceTop are the names of the top directories, if they differ.
	Top, ReferenceTop string
	// Tools are the tools of which the two files name different versions.
	Tools []Tool

	patches []patch
	// addedMembers has the modes and digests of Added, by name.
	addedMembers map[string]member
	// sourceTop is the file's directory that stands for the reference's top directory, or "".
	sourceTop string
}

// Member is a member that differs in more than metadata.
type Member struct {
	Name string
	// Remark says what has changed, such as "content". For an added or missing member it says what is
	// unusual, such as "executable", and is mostly empty.
	Remark string

	// unmatchedDir is the outermost directory around the member that the other archive lacks, or "".
	unmatchedDir string
	origin       origin // of an added member
}

// Compare reads two files whose bytes differ. If each has all members in one directory, as
// hello-1.1 and hello-1.2, it matches the members within these directories.
func Compare(ctx context.Context, file, reference *io.SectionReader) (*Difference, error) {
	got, fileErr := readListing(ctx, file, nil)
	if fileErr != nil && !errors.Is(fileErr, errNoArchive) {
		return nil, fmt.Errorf("reading the file: %w", fileErr)
	}
	want, referenceErr := readListing(ctx, reference, nil)
	switch {
	case fileErr != nil && errors.Is(referenceErr, errNoArchive):
		return compareWholeFiles(file, reference)
	case fileErr != nil:
		return nil, fmt.Errorf("reading the file: %w", fileErr)
	case referenceErr != nil:
		return nil, fmt.Errorf("reading the file that it is compared with: %w", referenceErr)
	}
	d, rewritten := compareListings(got, want)
	if err := d.compareContents(ctx, file, reference, rewritten); err != nil {
		return nil, fmt.Errorf("reading the changed members: %w", err)
	}
	return d, nil
}

// CompareFiles is [Compare] for two paths.
func CompareFiles(ctx context.Context, path, reference string) (*Difference, error) {
	var contents []*io.SectionReader
	for _, name := range []string{path, reference} {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		content, err := sectionOfFile(f)
		if err != nil {
			return nil, err
		}
		contents = append(contents, content)
	}
	return Compare(ctx, contents[0], contents[1])
}

func sectionOfFile(f *os.File) (*io.SectionReader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return io.NewSectionReader(f, 0, info.Size()), nil
}

// pair is a member whose content differs, with its name in each archive.
type pair struct{ name, referenceName string }

func compareListings(got, want *listing) (d *Difference, rewritten []pair) {
	d = &Difference{addedMembers: map[string]member{}}
	top := got.topDirectory()
	referenceTop := want.topDirectory()
	if top == "" || referenceTop == "" {
		top, referenceTop = "", ""
	}
	if top != referenceTop {
		want.renameTop(referenceTop, top)
		d.Top, d.ReferenceTop = top, referenceTop
	}
	d.sourceTop = want.topDirectory()
	names := slices.Sorted(maps.Keys(got.members))
	referenceNames := slices.Sorted(maps.Keys(want.members))
	metadata := map[string]bool{}
	for _, name := range names {
		m := got.members[name]
		other, found := want.members[name]
		if !found {
			d.Added = append(d.Added, Member{Name: name, Remark: m.peculiarity(name), unmatchedDir: directoryOutside(name, referenceNames)})
			d.addedMembers[name] = m
			continue
		}
		if what := m.changesFrom(other); what != nil {
			d.Changed = append(d.Changed, Member{Name: name, Remark: words.And(what)})
		}
		if m.content != other.content {
			rewritten = append(rewritten, pair{name, referenceTop + name[len(top):]})
		}
		metadata["times"] = metadata["times"] || m.time != other.time
		metadata["owners"] = metadata["owners"] || m.owner != other.owner
		metadata["permissions"] = metadata["permissions"] || m.mode.Perm() != other.mode.Perm()
	}
	for _, name := range referenceNames {
		if _, found := got.members[name]; found {
			continue
		}
		m := Member{Name: name, Remark: want.members[name].peculiarity(name), unmatchedDir: directoryOutside(name, names)}
		if m.Remark == "" && name == top+buildFile {
			m.Remark = buildFileRemark
		}
		d.Missing = append(d.Missing, m)
	}
	metadata["order"] = !slices.Equal(got.sharedOrder(want), want.sharedOrder(got))
	for _, kind := range []string{"times", "owners", "permissions", "order"} {
		if metadata[kind] {
			d.Metadata = append(d.Metadata, kind)
		}
	}
	return d, rewritten
}

// LacksOnlyBuildFile reports whether reprosign's build file is the only missing member.
func (d *Difference) LacksOnlyBuildFile() bool {
	return len(d.Missing) == 1 && d.Missing[0].Remark == buildFileRemark
}

// SameMembers reports whether the archives differ at most in metadata and compression.
func (d *Difference) SameMembers() bool {
	return !d.NoArchives && d.Top == "" && len(d.Added)+len(d.Missing)+len(d.Changed) == 0
}
