package rpmindex

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
)

// Limits of an index, in bytes.
const (
	MaxRepomd     = 4 << 10
	MaxPackedList = 256 << 20
	MaxList       = 1 << 30 // after unpacking
)

// Repomd is the file repomd.xml, the signed entry point of a repository for dnf and zypper.
// It has the digests of the three package lists: primary, filelists and other.
type Repomd struct {
	Date time.Time // stored as the revision, in whole seconds
	// Keep is the number of versions per package that the index keeps, as a value of
	// [indexrecord.KeepField]. It may be empty.
	Keep  string
	Lists [len(lists)]List
}

// List is one of the lists of packages.
type List struct {
	// File is the gzip-compressed list. Its name is relative to the directory of
	// repomd.xml, and begins with its digest.
	repoindex.File

	UnpackedSHA256 attest.Digest
	UnpackedSize   int64
}

// listName returns the file name of a compressed list. The name contains the digest, so the
// file may be cached indefinitely.
func listName(kind string, digest attest.Digest) string {
	return digest.String() + "-" + kind + ".xml.gz"
}

// Encode returns the content of repomd.xml.
func (r *Repomd) Encode() []byte {
	var b bytes.Buffer
	b.WriteString(declaration)
	b.WriteString(`<repomd xmlns="` + namespace + `repo" xmlns:rpm="` + namespace + `rpm">` + "\n")
	fmt.Fprintf(&b, "  <revision>%d</revision>\n", r.Date.Unix())
	if r.Keep != "" {
		fmt.Fprintf(&b, "  <!-- %s: %s -->\n", indexrecord.KeepField, r.Keep)
	}
	for i, l := range r.Lists {
		fmt.Fprintf(&b, dataElement, lists[i].kind, l.SHA256, l.UnpackedSHA256, listName(lists[i].kind, l.SHA256), r.Date.Unix(), l.Size, l.UnpackedSize)
	}
	b.WriteString("</repomd>\n")
	return b.Bytes()
}

const dataElement = `  <data type="%s">
    <checksum type="sha256">%v</checksum>
    <open-checksum type="sha256">%v</open-checksum>
    <location href="repodata/%s"/>
    <timestamp>%d</timestamp>
    <size>%d</size>
    <open-size>%d</open-size>
  </data>
`

// These patterns extract the values from repomd.xml. They need not be strict, because
// [ParseRepomd] re-encodes the file and compares the bytes.
var (
	revisionValue = regexp.MustCompile(`<revision>([0-9]{1,11})<`)
	keepValue     = regexp.MustCompile(indexrecord.KeepField + `: (all|[0-9]{1,19}) `)
	listValues    = regexp.MustCompile(`(?s)>([0-9a-f]{64})</checksum>.*?>([0-9a-f]{64})<.*?<size>([0-9]{1,18})<.*?<open-size>([0-9]{1,18})<`)
)

var errNonCanonicalRepomd = malformed(errors.New("repomd.xml is not exactly as reprosign publish writes it; " +
	"the index of another tool, such as createrepo_c, is never signed, so pass the packages to reprosign publish"))

func malformed(err error) error { return fmt.Errorf("%w: %w", repoindex.ErrMalformed, err) }

// ParseRepomd parses repomd.xml. It accepts only the exact bytes that [Repomd.Encode]
// writes. Its errors wrap [repoindex.ErrMalformed].
func ParseRepomd(content []byte) (*Repomd, error) {
	if len(content) > MaxRepomd {
		return nil, errNonCanonicalRepomd
	}
	r := &Repomd{}
	revision := revisionValue.FindSubmatch(content)
	found := listValues.FindAllSubmatch(content, -1)
	if revision == nil || len(found) != len(r.Lists) {
		return nil, errNonCanonicalRepomd
	}
	r.Date = time.Unix(numberIn(revision[1]), 0).UTC()
	if keep := keepValue.FindSubmatch(content); keep != nil {
		r.Keep = string(keep[1])
	}
	for i, values := range found {
		l := &r.Lists[i]
		if err := errors.Join(l.SHA256.UnmarshalText(values[1]), l.UnpackedSHA256.UnmarshalText(values[2])); err != nil {
			return nil, errNonCanonicalRepomd
		}
		l.Name = listName(lists[i].kind, l.SHA256)
		l.Size = numberIn(values[3])
		l.UnpackedSize = numberIn(values[4])
		if err := l.checkSizes(); err != nil {
			return nil, malformed(err)
		}
	}
	if !bytes.Equal(r.Encode(), content) {
		return nil, errNonCanonicalRepomd
	}
	return r, nil
}

func numberIn(digits []byte) int64 {
	n, _ := strconv.ParseInt(string(digits), 10, 64) // The patterns allow only numbers that fit.
	return n
}

func (l List) checkSizes() error {
	if l.Size > MaxPackedList || l.UnpackedSize > MaxList {
		return fmt.Errorf("the list %s has more than %d MiB, or more than %d MiB after unpacking; split the repository", l.Name, MaxPackedList>>20, MaxList>>20)
	}
	return nil
}

// Files returns the compressed lists.
func (r *Repomd) Files() []repoindex.File {
	files := make([]repoindex.File, len(r.Lists))
	for i, l := range r.Lists {
		files[i] = l.File
	}
	return files
}
