package packaging

import (
	"archive/tar"
	"bufio"
	"bytes"
	"debug/elf"
	"encoding/binary"
	"io"
	"path"
	"strings"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

// Limits of what [KindOf] reads.
const (
	maxKindMembers = 64      // members of a tar archive
	maxKindBytes   = 4 << 20 // decompressed
)

// KindOf detects the kind of a file, such as [Deb] or [Executable], from its content. size
// is in bytes. It returns [File] if it cannot read or recognize the file. It does not check
// that the file is intact. Rebuilders vote on the kind, so the result for the same bytes
// must not change between versions of this program.
func KindOf(r io.ReaderAt, size int64) string {
	head := make([]byte, 512)
	// A short or failed read leaves a shorter head, which the cases below tolerate.
	n, _ := r.ReadAt(head, 0)
	head = head[:n]
	whole := func() *bufio.Reader { return bufio.NewReader(io.NewSectionReader(r, 0, size)) }
	// The magic numbers are those of ar, zstd, rpm, zip, gzip and ELF, in this order.
	switch {
	case bytes.HasPrefix(head, []byte("!<arch>\n")):
		if isDeb(whole()) {
			return Deb
		}
	case bytes.HasPrefix(head, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		if isPacman(whole()) {
			return Pacman
		}
	case bytes.HasPrefix(head, []byte{0xed, 0xab, 0xee, 0xdb}) && len(head) >= 96:
		// The lead, the first 96 bytes of an rpm, holds the type at offset 6: 0 is binary,
		// 1 is source.
		switch binary.BigEndian.Uint16(head[6:]) {
		case 0:
			return RPM
		case 1:
			return SourceRPM
		}
	case bytes.HasPrefix(head, []byte("PK\x03\x04")):
		if isWheel(r, size) {
			return Wheel
		}
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		if isSdist(whole()) {
			return Sdist
		}
	case bytes.HasPrefix(head, []byte(elf.ELFMAG)):
		if isELFExecutable(r) {
			return Executable
		}
	case isPE(head), isMachO(head):
		return Executable
	}
	return File
}

// isDeb reports whether the ar archive r begins with the two members that deb(5)
// prescribes.
func isDeb(r io.Reader) bool {
	const header = 60
	// Read the archive's magic (8 bytes), the first member's header and content (4 bytes),
	// and the second member's header.
	buf := make([]byte, 8+header+4+header)
	if _, err := io.ReadFull(r, buf); err != nil {
		return false
	}
	first := buf[8 : 8+header]
	content := buf[8+header : 8+header+4]
	second := buf[8+header+4:]
	return arName(first) == "debian-binary" && string(content) == "2.0\n" && strings.HasPrefix(arName(second), "control.tar")
}

func arName(header []byte) string {
	return strings.TrimSuffix(strings.TrimRight(string(header[:16]), " "), "/")
}

// isPacman reports whether r is a zstd-compressed tar archive with .PKGINFO among its first
// members.
func isPacman(r io.Reader) bool {
	z, err := decompress.Files.Zstd(r)
	if err != nil {
		return false
	}
	return tarHas(z, func(name string) bool { return name == ".PKGINFO" })
}

// isSdist reports whether r is a gzip-compressed tar archive with PKG-INFO in a top-level
// directory, as in a PEP 517 source distribution.
func isSdist(r io.Reader) bool {
	z, err := decompress.Gzip(r)
	if err != nil {
		return false
	}
	return tarHas(z, func(name string) bool {
		dir, file := path.Split(name)
		return file == "PKG-INFO" && strings.Count(dir, "/") == 1
	})
}

// tarHas reports whether match accepts the name of a regular file near the start of the tar
// archive r. It reads at most maxKindMembers members and maxKindBytes bytes.
func tarHas(r io.Reader, match func(name string) bool) bool {
	t := tar.NewReader(io.LimitReader(r, maxKindBytes))
	for range maxKindMembers {
		h, err := t.Next()
		if err != nil {
			return false
		}
		if h.Typeflag == tar.TypeReg && match(h.Name) {
			return true
		}
	}
	return false
}

// isWheel reports whether r is a zip archive that contains NAME.dist-info/WHEEL.
func isWheel(r io.ReaderAt, size int64) bool {
	z, err := OpenZip(r, size)
	if err != nil {
		return false
	}
	for _, f := range z.File {
		dir, file := path.Split(f.Name)
		if file == "WHEEL" && strings.HasSuffix(dir, ".dist-info/") && strings.Count(dir, "/") == 1 {
			return true
		}
	}
	return false
}

// isELFExecutable reports whether r is an ELF executable rather than a shared library: it
// has a fixed load address, names an interpreter, or is flagged as a position-independent
// executable.
func isELFExecutable(r io.ReaderAt) bool {
	f, err := elf.NewFile(r)
	if err != nil {
		return false
	}
	if f.Type == elf.ET_EXEC {
		return true
	}
	if f.Type != elf.ET_DYN {
		return false
	}
	for _, p := range f.Progs {
		if p.Type == elf.PT_INTERP {
			return true
		}
	}
	flags, err := f.DynValue(elf.DT_FLAGS_1)
	return err == nil && len(flags) == 1 && elf.DynFlag1(flags[0])&elf.DF_1_PIE != 0
}

// isPE reports whether head contains the MS-DOS header and the PE signature of a Windows or
// EFI program. The MS-DOS header holds the signature's position at offset 60.
func isPE(head []byte) bool {
	if len(head) < 64 || string(head[:2]) != "MZ" {
		return false
	}
	at := binary.LittleEndian.Uint32(head[60:])
	return int64(at)+4 <= int64(len(head)) && string(head[at:at+4]) == "PE\x00\x00"
}

// isMachO reports whether head begins a little-endian Mach-O executable. The magic numbers
// of the 32-bit and 64-bit formats differ only in the lowest bit.
func isMachO(head []byte) bool {
	return len(head) >= 16 && binary.LittleEndian.Uint32(head)&^1 == 0xfeedface && binary.LittleEndian.Uint32(head[12:]) == 2 // MH_EXECUTE
}
