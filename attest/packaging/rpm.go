package packaging

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// Layout and limits of an rpm file. It consists of a lead, a signature header, a main
// header that describes the package, and the payload. The payload is not read.
const (
	// rpmLead is the size of the lead in bytes.
	rpmLead       = 96
	rpmIntro      = 16 // size of a header's start: magic, number of entries, size of data
	rpmEntry      = 16 // size of an index entry: tag, type, offset, count
	rpmMagic      = "\x8e\xad\xe8\x01"
	maxRPMEntries = 65536
	maxRPMData    = 256 << 20 // as in rpm itself; it is not held in memory
	maxRPMText    = 4096
)

// Tags of the main header, and the type code of a tag that holds a single string.
const (
	rpmName       = 1000
	rpmVersion    = 1001
	rpmRelease    = 1002
	rpmArch       = 1022
	rpmSource     = 1044 // the file name of the source rpm; source rpms have none
	rpmTypeString = 6

	rpmIsSource = 1106 // only source rpms have this tag
)

// rpmHeader holds the file offsets of a header's index entries, of its data, and of its
// end.
type rpmHeader struct{ entries, data, end int64 }

// readRPMHeader locates the parts of the header that begins at the offset at, in a file of
// size bytes.
func readRPMHeader(r io.ReaderAt, at, size int64) (rpmHeader, error) {
	intro := make([]byte, rpmIntro)
	if _, err := r.ReadAt(intro, at); err != nil {
		return rpmHeader{}, fmt.Errorf("header at byte %d: %w", at, unexpectedEOF(err))
	}
	entries, data := int64(binary.BigEndian.Uint32(intro[8:])), int64(binary.BigEndian.Uint32(intro[12:]))
	if string(intro[:4]) != rpmMagic || entries > maxRPMEntries || data > maxRPMData {
		return rpmHeader{}, fmt.Errorf("no usable header at byte %d", at)
	}
	h := rpmHeader{entries: at + rpmIntro}
	h.data = h.entries + entries*rpmEntry
	h.end = h.data + data
	if h.end > size {
		return rpmHeader{}, fmt.Errorf("header at byte %d: %w", at, io.ErrUnexpectedEOF)
	}
	return h, nil
}

// readRPM reads the description of a binary or source rpm from its main header.
func readRPM(r io.ReaderAt, size int64) (Description, error) {
	signatures, err := readRPMHeader(r, rpmLead, size)
	if err != nil {
		return Description{}, err
	}
	// The main header starts at the next multiple of 8 bytes.
	header, err := readRPMHeader(r, (signatures.end+7)/8*8, size)
	if err != nil {
		return Description{}, err
	}
	// The keys select the tags whose values readStringTags fills in.
	text := map[uint32]string{rpmName: "", rpmVersion: "", rpmRelease: "", rpmArch: "", rpmSource: ""}
	hasTag, err := header.readStringTags(r, text)
	if err != nil {
		return Description{}, err
	}
	d := Description{Kind: RPM, Name: text[rpmName], Version: text[rpmVersion] + "-" + text[rpmRelease], Architecture: text[rpmArch]}
	if text[rpmVersion] == "" || text[rpmRelease] == "" || text[rpmArch] == "" {
		return Description{}, errors.New("it has no version, release or architecture")
	}
	// The package is its own source, unless the file name of its source rpm can be split
	// into a name and a version below.
	d.Source = d.Name
	d.SourceVersion = d.Version
	sourceFile := text[rpmSource]
	// A missing rpmSource tag is not enough to identify a source rpm, because some
	// libraries omit it from binary rpms too. The tag rpmIsSource or the lead, which KindOf
	// reads, must confirm it.
	if sourceFile == "" && (hasTag[rpmIsSource] || KindOf(r, size) != RPM) {
		// A source rpm states the architecture of the machine that packed it.
		d.Kind = SourceRPM
		d.Architecture = ""
	}
	if name, version, ok := pkgname.SplitSourceRPM(sourceFile); ok {
		d.Source = name
		d.SourceVersion = version
	}
	return d, nil
}

// readStringTags reads the value of each tag that is a key of text, and stores it there. It
// returns the set of all tags in the header. It is an error if a wanted tag occurs twice,
// because rpm might use either value.
func (h rpmHeader) readStringTags(r io.ReaderAt, text map[uint32]string) (tags map[uint32]bool, _ error) {
	tags = map[uint32]bool{}
	index := bufio.NewReader(io.NewSectionReader(r, h.entries, h.data-h.entries))
	entry := make([]byte, rpmEntry)
	for range (h.data - h.entries) / rpmEntry {
		if _, err := io.ReadFull(index, entry); err != nil {
			return nil, unexpectedEOF(err)
		}
		tag := binary.BigEndian.Uint32(entry)
		kind := binary.BigEndian.Uint32(entry[4:])
		offset := int64(binary.BigEndian.Uint32(entry[8:]))
		isRepeated := tags[tag]
		tags[tag] = true
		if _, wanted := text[tag]; !wanted {
			continue
		}
		if isRepeated || kind != rpmTypeString {
			return nil, fmt.Errorf("tag %d is given twice, or is not a string", tag)
		}
		data := make([]byte, maxRPMText)
		// Read at most maxRPMText bytes, and nothing beyond the end of the header.
		n, err := r.ReadAt(data[:max(0, min(maxRPMText, h.end-h.data-offset))], h.data+offset)
		if err != nil {
			return nil, unexpectedEOF(err)
		}
		end := bytes.IndexByte(data[:n], 0)
		if end < 0 {
			return nil, fmt.Errorf("tag %d is not a string of at most %d bytes", tag, maxRPMText)
		}
		text[tag] = string(data[:end])
	}
	return tags, nil
}
