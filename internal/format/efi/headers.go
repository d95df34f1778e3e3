package efi

import (
	"bytes"
	"cmp"
	"debug/pe"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

// Sizes of the parts of the headers, in bytes.
const (
	peHeaderSize = 24
	checksumSize = 4
	entrySize    = 8 // of the data directory
)

// maxEntries is the length of a full data directory. EDK2 refuses a longer one.
const maxEntries = 16

// directoryOffsets maps the magic numbers of PE32 and PE32+ to the offset of the data
// directory in the optional header. The preceding four bytes hold the number of its
// entries.
var directoryOffsets = map[uint16]int64{0x10b: 96, 0x20b: 112}

// dosHeader begins a PE image. PEHeader is the file offset of the PE header.
type dosHeader struct {
	Magic    [2]byte
	_        [58]byte
	PEHeader uint32
}

// peHeader is the PE header, and those fields of the optional header that have the same place in
// PE32 and PE32+.
type peHeader struct {
	Signature [4]byte
	pe.FileHeader
	Magic         uint16
	_             [58]byte
	SizeOfHeaders uint32
	CheckSum      uint32
	Subsystem     uint16
}

// checksumOffset is the place of CheckSum in the optional header.
const checksumOffset = 64

// headers holds the parsed headers of a file, and the file offsets of some of their fields.
type headers struct {
	peHeader
	// The file offsets of the optional header, of its CheckSum, and of the data directory's
	// entry for the certificate table.
	optionalAt, checksumAt, entryAt int64
	table                           pe.DataDirectory // that entry; its VirtualAddress is an offset in the file
	sections                        []pe.SectionHeader32
}

// readAt decodes the fixed-size value at offset at. what describes the value in errors.
func readAt(file *io.SectionReader, at int64, what string, value any) error {
	size := int64(binary.Size(value))
	if at+size > file.Size() {
		return truncated(what, at+size, file.Size())
	}
	if err := binary.Read(io.NewSectionReader(file, at, size), binary.LittleEndian, value); err != nil {
		return fmt.Errorf("reading %s: %w", what, err)
	}
	return nil
}

func truncated(what string, end, size int64) error {
	return malformed("it is truncated: %s ends at byte %d, the file at %d", what, end, size)
}

// findHeader reads the DOS and PE headers, and checks that they identify an EFI program.
func findHeader(file *io.SectionReader) (*headers, error) {
	var dos dosHeader
	if err := readAt(file, 0, "the DOS header", &dos); err != nil {
		return nil, err
	}
	if string(dos.Magic[:]) != Magic {
		return nil, malformed("it does not begin with MZ")
	}
	h := &headers{optionalAt: int64(dos.PEHeader) + peHeaderSize}
	if err := readAt(file, int64(dos.PEHeader), "the PE header", &h.peHeader); err != nil {
		return nil, err
	}
	switch {
	case string(h.Signature[:]) != "PE\x00\x00" || directoryOffsets[h.Magic] == 0:
		return nil, malformed("it has no header of PE32 or PE32+")
	case h.Subsystem < pe.IMAGE_SUBSYSTEM_EFI_APPLICATION || h.Subsystem > pe.IMAGE_SUBSYSTEM_EFI_ROM:
		return nil, malformed("its subsystem is %d, which is not one of EFI", h.Subsystem)
	}
	return h, nil
}

func readHeaders(file *io.SectionReader) (*headers, error) {
	h, err := findHeader(file)
	if err != nil {
		return nil, err
	}
	if err := h.readDirectory(file); err != nil {
		return nil, err
	}
	sectionsAt := h.optionalAt + int64(h.SizeOfOptionalHeader)
	end := sectionsAt + int64(h.NumberOfSections)*int64(binary.Size(pe.SectionHeader32{}))
	switch size := int64(h.SizeOfHeaders); {
	case h.optionalAt-peHeaderSize < int64(binary.Size(dosHeader{})):
		return nil, malformed("the PE header overlaps the DOS header")
	case size > MaxHeaders:
		return nil, malformed("its headers are too large: %d bytes, at most %d allowed", size, MaxHeaders)
	case h.NumberOfSections == 0 || h.NumberOfSections > MaxSections:
		return nil, malformed("it has %d sections, 1 to %d allowed", h.NumberOfSections, MaxSections)
	case end > size:
		return nil, malformed("the section table ends at byte %d, after the %d bytes of the headers", end, size)
	case size > file.Size():
		return nil, truncated("the last header", size, file.Size())
	}
	h.sections = make([]pe.SectionHeader32, h.NumberOfSections)
	return h, readAt(file, sectionsAt, "the section table", h.sections)
}

// readDirectory locates the fields that the Authenticode digest omits: the checksum, and
// the data directory's entry for the certificate table, which holds the signatures. It then
// reads that entry.
func (h *headers) readDirectory(file *io.SectionReader) error {
	offset := directoryOffsets[h.Magic]
	var entries uint32
	if err := readAt(file, h.optionalAt+offset-int64(binary.Size(entries)), "the optional header", &entries); err != nil {
		return err
	}
	switch {
	case h.Machine == pe.IMAGE_FILE_MACHINE_IA64:
		return malformed("it is for Itanium, where some firmware reads PE32 as PE32+")
	case entries <= pe.IMAGE_DIRECTORY_ENTRY_SECURITY:
		return malformed("its data directory has %d entries, so none for a certificate table", entries)
	case entries > maxEntries:
		return malformed("its data directory has %d entries, at most %d allowed", entries, maxEntries)
	case int64(h.SizeOfOptionalHeader) != offset+int64(entries)*entrySize:
		return malformed("its optional header has %d bytes, which does not fit a data directory of %d entries", h.SizeOfOptionalHeader, entries)
	}
	h.checksumAt = h.optionalAt + checksumOffset
	h.entryAt = h.optionalAt + offset + pe.IMAGE_DIRECTORY_ENTRY_SECURITY*entrySize
	return readAt(file, h.entryAt, "the data directory", &h.table)
}

// checkSections requires that each nonempty section begins where the headers or the
// previous section end, and returns the end of the last one. size is the size of the file.
//
// Firmware hashes section by section, and the signing tool osslsigncode hashes from the
// first byte to the last. Only with this layout do they agree, and hash every byte once.
func (h *headers) checkSections(size int64) (end int64, err error) {
	slices.SortStableFunc(h.sections, func(a, b pe.SectionHeader32) int { return cmp.Compare(a.PointerToRawData, b.PointerToRawData) })
	end = int64(h.SizeOfHeaders)
	previous := "the headers"
	for _, s := range h.sections {
		if s.SizeOfRawData == 0 {
			continue
		}
		name := fmt.Sprintf("section %q", bytes.TrimRight(s.Name[:], "\x00"))
		switch start := int64(s.PointerToRawData); {
		case start < end:
			return 0, malformed("%s overlaps %s", name, previous)
		case start > end:
			return 0, malformed("there is a gap of %d bytes between %s and %s, which a signature would not cover", start-end, previous, name)
		}
		end, previous = end+int64(s.SizeOfRawData), name
		if end > size {
			return 0, truncated(name, end, size)
		}
	}
	return end, nil
}
