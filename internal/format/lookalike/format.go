package lookalike

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"regexp"
)

// zisofsMagic begins a file in an ISO image that libarchive unpacks.
const zisofsMagic = "\x37\xe4\x53\x96\xc9\xdb\xd6\x07"

// formats returns a check for each archive format that head, the beginning of a file,
// matches in libarchive, the library with which pacman reads its databases. Each check
// rejects an archive that pacman could use as a database. formats omits mtree, whose
// members have no content, and the formats that [unsupportedFormat] detects, such as 7z.
func (s *search) formats(head []byte) (all []func(layer) error) {
	onOneReader := func(check func(*bufio.Reader) error) func(layer) error {
		return func(l layer) error { return l(check) }
	}
	searchWhole := func(what string, markers ...string) func(layer) error {
		return onOneReader(func(r *bufio.Reader) error { return checkRest(r, what, markers...) })
	}
	for _, f := range []struct {
		fits  bool
		check func(layer) error
	}{
		{len(head) >= tarBlock && isTarHeader(head[:tarBlock]), onOneReader(checkTar)},
		{hasAt(head, 0, "PK"), s.checkZip},
		{hasAt(head, 0, "0707") || hasAt(head, 0, "\x71\xc7") || hasAt(head, 0, "\xc7\x71"), onOneReader(checkCpio)},
		// pacman rejects a Debian package, because debian-binary is not a package's path.
		{hasAt(head, 0, "!<arch>\n") && !hasAt(head, 8, "debian-binary   ") && !hasAt(head, 8, "debian-binary/  "), searchWhole("an ar archive")},
		{hasAt(head, 0, "WARC/"), searchWhole("a WARC archive")},
		{hasAt(head, 32<<10+1, "CD001"), searchWhole("an ISO image", zisofsMagic)},
	} {
		if f.fits {
			all = append(all, f.check)
		}
	}
	return all
}

// cString returns the text before the first zero byte.
func cString(b []byte) string {
	text, _, _ := bytes.Cut(b, []byte{0})
	return string(text)
}

// unsupportedFormat returns the name of a format that libarchive would detect in head but
// this package cannot read, or "".
func unsupportedFormat(head []byte) string {
	for _, f := range []struct{ name, magic string }{
		{"compress (.Z)", "\x1f\x9d"},
		{"lz4", "\x04\x22\x4d\x18"},
		{"lz4", "\x02\x21\x4c\x18"},
		{"lzop", "\x89LZO\x00\r\n\x1a\n"},
		{"lrzip", "LRZI\x00"},
		{"grzip", "GRZipII\x00"},
		{"xar", "xar!\x00\x1c"},
	} {
		if hasAt(head, 0, f.magic) {
			return f.name
		}
	}
	// libarchive also finds these formats inside self-extracting programs. Ordinary
	// programs may contain the magic numbers as constants, so more of the header must match
	// there.
	isWindowsProgram := hasAt(head, 0, "MZ")
	isProgram := hasAt(head, 0, "MZ") || hasAt(head, 0, "\x7fELF")
	for _, f := range []struct {
		name, magic string
		offset      int // of the magic in the header
		// searchInside is true if the header may also begin after the start of the file.
		searchInside bool
		fits         func(h []byte) bool
	}{
		{"7z", "7z\xbc\xaf\x27\x1c", 0, isProgram, func(h []byte) bool { return crc32.ChecksumIEEE(h[12:32]) == binary.LittleEndian.Uint32(h[8:]) }},
		{"rar", "Rar!\x1a\x07\x00", 0, isProgram, isRarBlock},
		{"rar", "Rar!\x1a\x07\x01\x00", 0, isProgram, isRar5Block},
		{"cab", "MSCF\x00\x00\x00\x00", 0, isWindowsProgram, func(h []byte) bool { return hasAt(h, 12, "\x00\x00\x00\x00") && hasAt(h, 24, "\x03\x01") }},
		{"lha", "-l", 2, isWindowsProgram, isLhaHeader},
	} {
		// Move i to the start of each candidate header. Stop if there is no further magic
		// number, if a header may not begin inside this file, or if the header is cut off.
		for i := 0; i+longestHeader <= len(head); i++ {
			next := bytes.Index(head[i+f.offset:], []byte(f.magic))
			i += next
			if next < 0 || i > 0 && !f.searchInside || i+longestHeader > len(head) {
				break
			}
			// At the start of the file the magic number suffices, except for the short one
			// of lha.
			if i == 0 && f.offset == 0 || f.fits(head[i:]) {
				return f.name
			}
		}
	}
	if isUuencoded(head) {
		return "uuencode"
	}
	return ""
}

// longestHeader is the number of bytes that a header check in unsupportedFormat may access.
const longestHeader = 32

// isRarBlock reports whether a plausible block header follows the magic number of RAR 4.
// h[9] is the block's type, and h[13] the high byte of its size.
func isRarBlock(h []byte) bool {
	const first, last = 0x72, 0x7b
	return first <= h[9] && h[9] <= last && h[13] < ' ' // programs have text there
}

// isRar5Block reports whether a block with the right checksum follows the magic number of RAR 5.
func isRar5Block(h []byte) bool {
	size, n := binary.Uvarint(h[12:])
	if n <= 0 || size > uint64(len(h)-12-n) {
		return false
	}
	return crc32.ChecksumIEEE(h[12:12+n+int(size)]) == binary.LittleEndian.Uint32(h[8:])
}

// isLhaHeader reports whether h looks like an LHA header. h[2:7] is the compression method,
// such as "-lh5-", and h[20] the header's level.
func isLhaHeader(h []byte) bool {
	const level = 20
	return (h[4] == 'h' || h[4] == 'z') && h[6] == '-' && (h[level] == 0 || h[level] <= 3 && h[level-1] == ' ')
}

var uuBegin = regexp.MustCompile(`(?:^|[\r\n])begin(?:-base64)? [0-7]{3} `)

// isUuencoded reports whether the leading ASCII text of head has the "begin" line of
// uuencoded data.
func isUuencoded(head []byte) bool {
	if end := bytes.IndexFunc(head, func(r rune) bool { return r > '~' || r < ' ' && r != '\r' && r != '\n' }); end >= 0 {
		head = head[:end]
	}
	return bytes.Contains(head, []byte("begin")) && uuBegin.Match(head)
}
