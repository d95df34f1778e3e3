package rpmindex

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

var errNonCanonicalEntry = errors.New("it does not have the form that reprosign publish writes")

// Entry parses the identity of a package from l, its lines in the XML lists of an rpm
// index. It does not check that the lines describe the package truthfully, because that
// requires the package file.
func (l Lines) Entry() (repoindex.Entry, error) {
	e, err := l.parse()
	if err != nil {
		return repoindex.Entry{}, err
	}
	e.Text = l.ID()
	return e, nil
}

// parse is like [Lines.Entry], but leaves the entry's Text, the digest of the lines, unset.
// Computing it takes longer than all other fields.
func (l Lines) parse() (repoindex.Entry, error) {
	// The first line is that of the primary list.
	c := cursor{rest: l[0]}
	var p Package
	p.Name = c.between(`<package type="rpm"><name>`, "<")
	p.Architecture = c.between("/name><arch>", "<")
	epoch, errEpoch := strconv.ParseUint(c.between(`/arch><version epoch="`, `"`), 10, 32)
	p.Epoch = uint32(epoch)
	p.Version = c.between(` ver="`, `"`)
	p.Release = c.between(` rel="`, `"`)
	errDigest := p.SHA256.UnmarshalText([]byte(c.between(`/><checksum type="sha256" pkgid="YES">`, "<")))
	file := c.between(`/checksum><location href="`, `"`)
	size, errSize := strconv.ParseUint(c.between(`/><size package="`, `"`), 10, 63)
	// Skip the descriptive fields.
	c.between(" installed=", "<format>")
	p.SourceRPM = c.between("<rpm:sourcerpm>", "<")
	// Reject the line if a field is missing or invalid, or if the package file is empty.
	if c.hasFailed || size == 0 || errors.Join(errEpoch, errDigest, errSize, p.checkIdentity()) != nil {
		return repoindex.Entry{}, errNonCanonicalEntry
	}
	at, err := pkgname.ParseRPMPath(file)
	if err != nil {
		return repoindex.Entry{}, err
	}
	e := repoindex.Entry{
		Name:         pkgname.ListedRPMName(p.Name, p.Architecture),
		Version:      p.FullVersion(),
		Architecture: p.Architecture,
		File:         file,
		Size:         int64(size),
		// Signing changes an rpm. SHA256 is the digest of the file as built, which the path
		// contains, and Served that of the signed file.
		SHA256: at.Built,
		Served: p.SHA256,
	}
	e.Source, e.SourceVersion = p.Source()
	return e, nil
}

// cursor reads the fields at the beginning of a line in their fixed order.
type cursor struct {
	rest      string
	hasFailed bool
}

// between consumes prefix and everything through the next occurrence of terminator,
// and returns the text between the two. If either is missing, it sets c.hasFailed. The
// result is a copy, so that keeping it does not keep the whole line in memory.
func (c *cursor) between(prefix, terminator string) string {
	rest, hasPrefix := strings.CutPrefix(c.rest, prefix)
	field, rest, hasTerminator := strings.Cut(rest, terminator)
	if !hasPrefix || !hasTerminator {
		c.hasFailed = true
		return ""
	}
	c.rest = rest
	return strings.Clone(field)
}

// Compare orders entries as the index's lists do: by name, architecture and version. If it
// returns 0, clients cannot tell the two packages apart.
func Compare(a, b repoindex.Entry) int {
	if order := cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Architecture, b.Architecture)); order != 0 {
		return order
	}
	return packaging.CompareRPMVersions(a.Version, b.Version)
}
