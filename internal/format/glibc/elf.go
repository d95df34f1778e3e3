package glibc

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Limits of one ELF file.
const (
	maxOffset   = 512 << 20 // bytes that may be read; the dynamic section precedes the debugging information
	maxDynamic  = 64 << 10  // bytes of the dynamic section
	maxVersions = 4096      // required symbol versions
	maxName     = 255       // bytes of the name of a library or of a version
)

var errDamaged = errors.New("it is a damaged ELF file")

// A requirement is a shared library, and optionally one of its symbol versions, such as GLIBC_2.34.
type requirement struct{ library, version string }

// linkage holds the dynamic linking information of an ELF file. A static program has the zero value.
type linkage struct {
	soname   string
	requires []requirement
	musl     bool // the dynamic linker is musl's
}

// elfFile reads an ELF file from a stream, and buffers it only up to the highest offset
// that has been requested. After an error, err is set and further reads yield zero bytes,
// so callers check err only at the end.
//
// [elf.NewFile] is not suitable. It reads the section headers at the end of the file, so it
// would unpack all of a large static program. It also has no limits, and finds no libraries
// in a file without sections.
type elfFile struct {
	source   io.Reader
	buffer   bytes.Buffer
	order    binary.ByteOrder
	wordSize uint64
	segments []elf.ProgHeader
	err      error
}

// readLinkage parses the ELF file in r. Of a static program, it reads only the headers.
func readLinkage(r io.Reader) (linkage, error) {
	f := &elfFile{source: r, order: binary.LittleEndian}
	f.readSegments()
	var l linkage
	if dynamic, found := f.segment(elf.PT_DYNAMIC); found {
		l = f.readDynamic(dynamic)
	}
	if interpreter, found := f.segment(elf.PT_INTERP); found {
		l.musl = strings.Contains(f.name(interpreter.Off), "/ld-musl-")
	}
	return l, f.err
}

// segment returns the first segment of a kind that has content.
func (f *elfFile) segment(kind elf.ProgType) (elf.ProgHeader, bool) {
	for _, s := range f.segments {
		if s.Type == kind && s.Filesz > 0 {
			return s, true
		}
	}
	return elf.ProgHeader{}, false
}

func (f *elfFile) fail(err error) {
	if f.err == nil {
		f.err = err
	}
}

// bytesAt returns size bytes at offset. They are valid until the next call.
func (f *elfFile) bytesAt(offset, size uint64) []byte {
	if offset > maxOffset-size {
		f.fail(fmt.Errorf("it refers to data beyond its first %d MiB", maxOffset>>20))
	}
	if missing := int64(offset+size) - int64(f.buffer.Len()); f.err == nil && missing > 0 {
		_, err := io.CopyN(&f.buffer, f.source, missing)
		if errors.Is(err, io.EOF) {
			err = errDamaged
		}
		f.fail(err)
	}
	if f.err != nil {
		return make([]byte, size)
	}
	return f.buffer.Bytes()[offset : offset+size]
}

// decode reads the structure v at offset.
func (f *elfFile) decode(offset uint64, v any) {
	_, err := binary.Decode(f.bytesAt(offset, uint64(binary.Size(v))), f.order, v)
	f.fail(err)
}

func (f *elfFile) word(offset uint64) uint64 {
	if f.wordSize == 4 {
		return uint64(f.order.Uint32(f.bytesAt(offset, 4)))
	}
	return f.order.Uint64(f.bytesAt(offset, 8))
}

// name returns the NUL-terminated string at offset.
func (f *elfFile) name(offset uint64) string {
	for length := range uint64(maxName + 1) {
		if text := f.bytesAt(offset, length+1); text[length] == 0 {
			return string(text[:length])
		}
	}
	f.fail(fmt.Errorf("it has a name of more than %d bytes", maxName))
	return ""
}

func (f *elfFile) readSegments() {
	ident := f.bytesAt(0, elf.EI_NIDENT)
	if elf.Data(ident[elf.EI_DATA]) == elf.ELFDATA2MSB {
		f.order = binary.BigEndian
	}
	switch elf.Class(ident[elf.EI_CLASS]) {
	case elf.ELFCLASS32:
		f.wordSize = 4
		var h elf.Header32
		f.decode(0, &h)
		for i := range uint64(h.Phnum) {
			var p elf.Prog32
			f.decode(uint64(h.Phoff)+i*uint64(h.Phentsize), &p)
			f.addSegment(p.Type, uint64(p.Off), uint64(p.Vaddr), uint64(p.Filesz))
		}
	case elf.ELFCLASS64:
		f.wordSize = 8
		var h elf.Header64
		f.decode(0, &h)
		for i := range uint64(h.Phnum) {
			var p elf.Prog64
			f.decode(h.Phoff+i*uint64(h.Phentsize), &p)
			f.addSegment(p.Type, p.Off, p.Vaddr, p.Filesz)
		}
	default:
		f.fail(errDamaged)
	}
}

func (f *elfFile) addSegment(kind uint32, offset, address, size uint64) {
	f.segments = append(f.segments, elf.ProgHeader{Type: elf.ProgType(kind), Off: offset, Vaddr: address, Filesz: size})
}

// offsetOf returns the offset in the file of a virtual address.
func (f *elfFile) offsetOf(address uint64) uint64 {
	for _, s := range f.segments {
		if s.Type == elf.PT_LOAD && address >= s.Vaddr && address-s.Vaddr < s.Filesz {
			return s.Off + address - s.Vaddr
		}
	}
	f.fail(errDamaged)
	return 0
}

func (f *elfFile) readDynamic(segment elf.ProgHeader) linkage {
	if segment.Filesz > maxDynamic {
		f.fail(fmt.Errorf("its dynamic section has more than %d KiB", maxDynamic>>10))
		return linkage{}
	}
	values := map[elf.DynTag][]uint64{}
	// Each entry has two words: a tag and a value.
	for i := range segment.Filesz / (2 * f.wordSize) {
		entry := segment.Off + i*2*f.wordSize
		tag := elf.DynTag(f.word(entry))
		if tag == elf.DT_NULL {
			break
		}
		values[tag] = append(values[tag], f.word(entry+f.wordSize))
	}
	if values[elf.DT_STRTAB] == nil {
		return linkage{}
	}
	names := f.offsetOf(values[elf.DT_STRTAB][0])
	var l linkage
	for _, name := range values[elf.DT_NEEDED] {
		l.requires = append(l.requires, requirement{library: f.name(names + name)})
	}
	if soname := values[elf.DT_SONAME]; soname != nil {
		l.soname = f.name(names + soname[0])
	}
	if address := values[elf.DT_VERNEED]; address != nil {
		l.requires = append(l.requires, f.readVersions(f.offsetOf(address[0]), names)...)
	}
	return l
}

// verneed and vernaux are Elf_Verneed and Elf_Vernaux. Each is an element of a linked list: Next is the
// distance to the next element, or zero. A verneed names a library, and Aux leads to the list of its versions.
type (
	verneed struct {
		_               [2]uint16
		File, Aux, Next uint32
	}
	vernaux struct {
		_          [2]uint32
		Name, Next uint32
	}
)

// readVersions returns the required symbol versions at offset. names is the offset of the string table.
func (f *elfFile) readVersions(offset, names uint64) []requirement {
	var all []requirement
	var library verneed
	f.decode(offset, &library)
	at := offset + uint64(library.Aux)
	for range maxVersions {
		var version vernaux
		f.decode(at, &version)
		all = append(all, requirement{f.name(names + uint64(library.File)), f.name(names + uint64(version.Name))})
		switch {
		case version.Next != 0:
			at += uint64(version.Next)
		case library.Next != 0:
			offset += uint64(library.Next)
			f.decode(offset, &library)
			at = offset + uint64(library.Aux)
		default:
			return all
		}
	}
	f.fail(fmt.Errorf("it requires more than %d symbol versions", maxVersions))
	return nil
}
