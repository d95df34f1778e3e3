// Package archivediff says how two archives differ: which members were added, are missing or were
// changed, or that only metadata such as times and owners differs. It reads tarballs, zip files
// and wheels, Debian packages and pacman packages, and unpacks nothing to disk.
//
// The result helps a person to tell a planted file from another time stamp. No signature depends
// on it: files are equal only if all their bytes are.
package archivediff

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

// Limits of what [Difference.Lines] shows.
const (
	maxShown     = 200 // members of each kind
	maxShownName = 512 // bytes
)

// Difference says how an archive differs from a reference. Its names are untrusted bytes.
type Difference struct {
	// Added are the members that the reference lacks, and Missing the members that only the reference has.
	Added, Missing []string
	Changed        []Change
	// Metadata names what else differs in the members that both archives have, such as "times".
	Metadata []string
}

// Change is a member that differs in more than metadata.
type Change struct {
	Name string
	What string // such as "content"
}

// Compare reads two archives whose bytes differ. If each has all members in one directory, as
// hello-1.1 and hello-1.2, it matches the members within these directories.
func Compare(ctx context.Context, file, reference *io.SectionReader) (*Difference, error) {
	got, err := readListing(ctx, file)
	if err != nil {
		return nil, fmt.Errorf("reading the file: %w", err)
	}
	want, err := readListing(ctx, reference)
	if err != nil {
		return nil, fmt.Errorf("reading the file that it is compared with: %w", err)
	}
	return compareListings(got, want), nil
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
		content, err := whole(f)
		if err != nil {
			return nil, err
		}
		contents = append(contents, content)
	}
	return Compare(ctx, contents[0], contents[1])
}

func whole(f *os.File) (*io.SectionReader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return io.NewSectionReader(f, 0, info.Size()), nil
}

func compareListings(got, want *listing) *Difference {
	d := &Difference{}
	top := got.topDirectory()
	referenceTop := want.topDirectory()
	if top != "" && referenceTop != "" && top != referenceTop {
		want.renameTop(referenceTop, top)
		d.Changed = append(d.Changed, Change{top, "name of the top directory"})
	}
	metadata := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(got.members)) {
		other, found := want.members[name]
		if !found {
			d.Added = append(d.Added, name)
			continue
		}
		m := got.members[name]
		if what := m.changesFrom(other); what != nil {
			d.Changed = append(d.Changed, Change{name, words.And(what)})
		}
		metadata["times"] = metadata["times"] || m.time != other.time
		metadata["owners"] = metadata["owners"] || m.owner != other.owner
		metadata["permissions"] = metadata["permissions"] || m.mode.Perm() != other.mode.Perm()
	}
	for _, name := range slices.Sorted(maps.Keys(want.members)) {
		if _, found := got.members[name]; !found {
			d.Missing = append(d.Missing, name)
		}
	}
	metadata["order"] = !slices.Equal(got.orderAmong(want), want.orderAmong(got))
	for _, kind := range []string{"times", "owners", "permissions", "order"} {
		if metadata[kind] {
			d.Metadata = append(d.Metadata, kind)
		}
	}
	return d
}

// SameMembers reports whether the archives differ at most in metadata and compression.
func (d *Difference) SameMembers() bool {
	return len(d.Added)+len(d.Missing)+len(d.Changed) == 0
}

// Lines describes the difference in printable ASCII: first a summary, then the added, the missing
// and the changed members.
func (d *Difference) Lines() []string {
	switch {
	case d.SameMembers() && len(d.Metadata) == 0:
		return []string{"all members have the same content; only the compression or the headers differ"}
	case d.SameMembers():
		return []string{"all members have the same content; they differ only in " + words.And(d.Metadata)}
	}
	lines := []string{fmt.Sprintf("members: %d added, %d missing, %d changed", len(d.Added), len(d.Missing), len(d.Changed))}
	lines = appendKind(lines, "added", d.Added, quote)
	lines = appendKind(lines, "missing", d.Missing, quote)
	lines = appendKind(lines, "changed", d.Changed, func(c Change) string { return quote(c.Name) + " (" + c.What + ")" })
	if len(d.Metadata) > 0 {
		lines = append(lines, "members also differ in "+words.And(d.Metadata))
	}
	return lines
}

// Describe returns the lines of a comparison's result, or one line that says why there is none.
func Describe(d *Difference, err error) []string {
	if err != nil {
		return []string{"the members are not compared: " + words.Plain(err.Error())}
	}
	return d.Lines()
}

func appendKind[T any](lines []string, kind string, members []T, text func(T) string) []string {
	for _, m := range members[:min(len(members), maxShown)] {
		lines = append(lines, kind+": "+text(m))
	}
	if len(members) > maxShown {
		lines = append(lines, fmt.Sprintf("and %d more %s, which are not shown", len(members)-maxShown, kind))
	}
	return lines
}

// quote keeps a name from moving the cursor, and from looking like another name or like a remark.
func quote(name string) string {
	if len(name) > maxShownName {
		return strconv.QuoteToASCII(name[:maxShownName]) + "..."
	}
	unusual := func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\\' }
	if name == "" || strings.ContainsFunc(name, unusual) {
		return strconv.QuoteToASCII(name)
	}
	return name
}
