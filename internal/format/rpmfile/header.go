package rpmfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// HeaderMagic begins each header of an rpm. A signature covers the main header, so the
// signed data begins with it too.
const HeaderMagic = "\x8e\xad\xe8\x01\x00\x00\x00\x00"

// These limits on the number of entries and the bytes of data are the same as in rpm.
const (
	maxHeaderEntries    = 1<<16 - 1
	maxHeaderData       = 256<<20 - 1
	maxSignatureEntries = 32
	maxSignatureData    = 64 << 20
)

const (
	introSize       = 16 // magic, number of entries, size of the data
	entrySize       = 16
	headerAlignment = 8
)

// Types of values.
const (
	typeInt16      = 3
	typeInt32      = 4
	typeInt64      = 5
	typeString     = 6
	typeBytes      = 7
	typeStrings    = 8
	typeTranslated = 9 // one string for each language
)

// entry is an index entry of a header. It locates the value of a tag in the header's data.
type entry struct{ Tag, Type, Offset, Count uint32 }

func (e entry) appendTo(b []byte) []byte { return appendNumbers(b, e.Tag, e.Type, e.Offset, e.Count) }

func appendNumbers(b []byte, numbers ...uint32) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	return b
}

// region returns the two entries that mark a whole header as one region, rpm's term for a
// signed, immutable part of a header. first is the header's first entry, and points to
// trailer, the last 16 bytes of the data. The offset in trailer is the negated size of all
// entries. The arguments entries and dataSize include first and trailer.
func region(tag, entries, dataSize uint32) (first, trailer entry) {
	return entry{tag, typeBytes, dataSize - entrySize, entrySize}, entry{tag, typeBytes, -entries * entrySize, entrySize}
}

// header is the structure that the signature header and the main header of a package share.
// In the file, it is an intro, a table of entries, and the data into which the entries
// point.
type header struct {
	start, end int64   // in the file
	entries    []entry // without the entry for the region
	data       *io.SectionReader
}

// readHeader reads the entries of the header at offset start. The header must consist of a
// single region with the tag regionTag.
func readHeader(file *io.SectionReader, start int64, regionTag, maxEntries, maxData uint32) (header, error) {
	intro, err := readAt(file, start, introSize)
	if err != nil {
		return header{}, err
	}
	count := binary.BigEndian.Uint32(intro[8:])
	dataSize := binary.BigEndian.Uint32(intro[12:])
	if string(intro[:len(HeaderMagic)]) != HeaderMagic || count == 0 {
		return header{}, fmt.Errorf("no header begins at byte %d", start)
	}
	if count > maxEntries || dataSize > maxData {
		return header{}, fmt.Errorf("it is too large: %d entries and %d bytes, at most %d and %d allowed", count, dataSize, maxEntries, maxData)
	}
	dataStart := start + introSize + int64(count)*entrySize
	end := dataStart + int64(dataSize)
	last, err := readAt(file, end-entrySize, entrySize)
	if err != nil {
		return header{}, err
	}
	entries := make([]entry, count)
	if err := binary.Read(io.NewSectionReader(file, start+introSize, int64(count)*entrySize), binary.BigEndian, entries); err != nil {
		return header{}, err
	}
	// For an installed package, rpm verifies the signature over the region only, so the
	// region must span the whole header. Check that the first entry and the last bytes of the
	// data mark such a region.
	if first, trailer := region(regionTag, count, dataSize); dataSize < entrySize || entries[0] != first || string(last) != string(trailer.appendTo(nil)) {
		return header{}, errors.New("it is not one region: the package is damaged, or of the obsolete format 3")
	}
	return header{start: start, end: end, entries: entries[1:], data: io.NewSectionReader(file, dataStart, int64(dataSize))}, nil
}

func readAt(r *io.SectionReader, offset, size int64) ([]byte, error) {
	if offset+size > r.Size() {
		return nil, errTruncated
	}
	b := make([]byte, size)
	_, err := io.ReadFull(io.NewSectionReader(r, offset, size), b)
	return b, err
}
