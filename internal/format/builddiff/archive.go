// Package builddiff explains why two builds differ. [CauseOf] reads the output of diffoscope.
//
// [Compare] reports how two archives differ: which members were added, are
// missing or were changed, or that only metadata such as times and owners differs. It reads
// tarballs, zip files and wheels, Debian packages and pacman packages, and unpacks nothing
// to disk. It also shows diffs of small text files, and names the build tools whose
// versions differ.
//
// The result helps a person to distinguish a planted file from a changed timestamp. No
// signature depends on it: files are equal only if all their bytes are.
package builddiff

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

// A maintainer who tries out reprosign compares against a release that predates the build
// file, so the report explains why that file is missing.
const (
	buildFile       = ".reprosign.yaml"
	buildFileRemark = "reprosign's build file, which a release from before you added it lacks"
)

// Difference describes how a file differs from a reference, the file that it is expected to
// equal. The member names in it are untrusted bytes.
type Difference struct {
	// Added are the members that the reference lacks, and Missing the members that only the reference has.
	Added, Missing, Changed []Member
	// Metadata lists the kinds of metadata, such as "times", that differ in the members
	// that both archives have.
	Metadata []string
	// NoArchives is true if neither file is an archive, so that there are no members.
	NoArchives bool
	// Top and ReferenceTop are the names of the top directories, if they differ.
	Top, ReferenceTop string
	// Tools are the build tools for which the two files record different versions.
	Tools []Tool

	patches []patch
	// addedMembers has the modes and digests of Added, by name.
	addedMembers map[string]member
	// sourceTop is the reference's top directory, after it was renamed to match the file's.
	// It is "" if the reference has none.
	sourceTop string
}

// Member is a member that differs in more than metadata.
type Member struct {
	Name string
	// Remark names the change, such as "content". For an added or missing member it names
	// an unusual property, such as "executable", and is usually empty.
	// [Difference.LookUpAdded] may replace it with how the member differs from the same
	// file in a Git commit.
	Remark string

	// unmatchedDir is the member's outermost parent directory that the other archive lacks,
	// or "".
	unmatchedDir string
	origin       origin // how an added member relates to the commit
}

// Compare returns the difference between file and reference, whose bytes must differ. If
// each archive has a single top directory, such as hello-1.1 and hello-1.2, members are
// matched relative to those directories.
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

// compareListings compares the metadata and digests of two listings. rewritten lists the
// members whose content differs. It may rename the top directory of want to match got.
func compareListings(got, want *listing) (d *Difference, rewritten []pair) {
	d = &Difference{addedMembers: map[string]member{}}
	// Match members below the top directories only if both archives have one.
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
			// compareContents reads the reference again, so it needs the name from before
			// the renaming.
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
