package rpmindex

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"

	"github.com/klauspost/compress/gzip"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
)

const (
	declaration = `<?xml version="1.0" encoding="UTF-8"?>` + "\n"
	namespace   = "http://linux.duke.edu/metadata/"
)

// listForm describes the XML that surrounds the package lines in one list of an rpm index.
type listForm struct {
	kind string // as repomd.xml calls the list
	// the name of the root element
	root       string
	namespaces string
}

// lists are all lists of an index. Clients need only primary, but mirror tools expect the other two, with
// the packages in the same order.
var lists = [...]listForm{
	{"primary", "metadata", `xmlns="` + namespace + `common" xmlns:rpm="` + namespace + `rpm"`},
	{"filelists", "filelists", `xmlns="` + namespace + `filelists"`},
	{"other", "otherdata", `xmlns="` + namespace + `other"`},
}

func (f listForm) head(packages int) string {
	return declaration + "<" + f.root + " " + f.namespaces + ` packages="` + strconv.Itoa(packages) + `">` + "\n"
}

func (f listForm) tail() string { return "</" + f.root + ">\n" }

// Packed is a list with its gzip-compressed content.
type Packed struct {
	List

	Content []byte
}

// WriteLists returns the three compressed lists for packages, in the order of
// [Repomd].Lists. Within each list, the packages are sorted by [Compare].
func WriteLists(packages []Lines) (packed [len(lists)]Packed, _ error) {
	sorted, err := sortLines(packages)
	if err != nil {
		return packed, err
	}
	var writing sync.WaitGroup
	var errs [len(lists)]error
	for i := range lists {
		writing.Go(func() { packed[i], errs[i] = writeList(i, sorted) })
	}
	writing.Wait()
	return packed, errors.Join(errs[:]...)
}

// listedPackage is a package with the fields by which the lists are sorted.
type listedPackage struct {
	lines Lines
	entry repoindex.Entry
}

func sortLines(packages []Lines) ([]*listedPackage, error) {
	sorted := make([]*listedPackage, len(packages))
	for i, lines := range packages {
		entry, err := lines.parse()
		if err != nil {
			return nil, fmt.Errorf("the entry of a package: %w", err)
		}
		sorted[i] = &listedPackage{lines, entry}
	}
	slices.SortFunc(sorted, func(a, b *listedPackage) int { return Compare(a.entry, b.entry) })
	return sorted, nil
}

// writeList writes and compresses the list that lists[listIndex] describes.
func writeList(listIndex int, packages []*listedPackage) (Packed, error) {
	form := lists[listIndex]
	head := form.head(len(packages))
	size := len(head) + len(form.tail())
	for _, p := range packages {
		size += len(p.lines[listIndex]) + len("\n")
	}
	var plain, packed bytes.Buffer
	plain.Grow(size)
	plain.WriteString(head)
	for _, p := range packages {
		plain.WriteString(p.lines[listIndex])
		plain.WriteByte('\n')
	}
	plain.WriteString(form.tail())
	l := List{UnpackedSHA256: sha256.Sum256(plain.Bytes()), UnpackedSize: int64(plain.Len())}

	packer := gzip.NewWriter(&packed)
	if _, err := io.Copy(packer, &plain); err != nil {
		return Packed{}, err
	}
	if err := packer.Close(); err != nil {
		return Packed{}, err
	}
	l.SHA256 = attest.SHA256(packed.Bytes())
	l.Size = int64(packed.Len())
	l.Name = listName(form.kind, l.SHA256)
	return Packed{l, packed.Bytes()}, l.checkSizes()
}
