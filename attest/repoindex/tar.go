package repoindex

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

const (
	tarBlock = 512
	// maxTail bounds the zeros that end an archive, in bytes. tar fills up a record, which
	// has 10 KiB by default and at most 4 MiB with bsdtar.
	maxTail = 16 << 20
	// maxExtension bounds a pax header or a long name, in bytes.
	maxExtension = 64 << 10
)

// tarReader reads tar archives in the formats ustar, pax and GNU that contain only regular
// files and directories.
//
// It replaces archive/tar, which is unsafe for this purpose. Some tar extensions rename and
// resize members, and archive/tar supports different extensions than libarchive, which
// pacman uses. The signer and pacman could therefore see different members in the same
// archive.
type tarReader struct {
	r       io.Reader
	offset  int64 // bytes read
	left    int64 // unread bytes of the current member's content
	headers int64 // bytes of all headers and extensions
}

// member is a file or a directory in an archive.
type member struct {
	name      string
	size      int64
	directory bool
}

// Read reads the content of the current member.
func (t *tarReader) Read(p []byte) (int, error) {
	if t.left == 0 {
		return 0, io.EOF
	}
	n, err := t.r.Read(p[:min(int64(len(p)), t.left)])
	t.offset += int64(n)
	t.left -= int64(n)
	if errors.Is(err, io.EOF) && t.left == 0 {
		err = nil
	}
	return n, t.readError(err)
}

// nextMember goes to the next member. It returns nil after the last member.
func (t *tarReader) nextMember() (*member, error) {
	var extended extension
	for {
		// Skip the rest of the current content, and the padding that fills its last block.
		// The padding is the distance from the end of the content to the next multiple of
		// tarBlock.
		padding := -(t.offset + t.left) & (tarBlock - 1)
		t.left += padding
		if _, err := io.Copy(io.Discard, t); err != nil {
			return nil, err
		}
		var block [tarBlock]byte
		at := t.offset
		n, err := io.ReadFull(t.r, block[:])
		t.offset += int64(n)
		atEOF := err == io.EOF //nolint:errorlint // ReadFull does not wrap io.EOF
		isZeroBlock := err == nil && block == [tarBlock]byte{}
		// After an extended header, the archive must not end before the member that the header describes.
		if extended.kind == 0 && (atEOF || isZeroBlock) {
			return nil, t.checkTail()
		}
		if err != nil {
			return nil, t.readError(err)
		}
		h, err := parseHeader(&block)
		if err != nil {
			return nil, malformed("archive at byte %d: %w", at, err)
		}
		t.left = h.size
		t.headers += tarBlock
		if !h.isExtension() {
			m, err := extended.applyTo(h)
			if err != nil {
				return nil, malformed("archive at byte %d: %w", at, err)
			}
			return m, nil
		}
		content, err := io.ReadAll(io.LimitReader(t, maxExtension+1))
		if err != nil {
			return nil, err
		}
		t.headers += h.size
		if err := extended.addHeader(h.kind, content); err != nil {
			return nil, malformed("archive at byte %d: %w", at, err)
		}
	}
}

// checkTail returns an error unless only zeros follow the first block of zeros. libarchive stops at
// that block, but other readers go on, and could find further members.
func (t *tarReader) checkTail() error {
	buffer := make([]byte, 32<<10)
	for tail := 0; tail <= maxTail; {
		n, err := t.r.Read(buffer)
		if bytes.Count(buffer[:n], []byte{0}) < n {
			return malformed("archive at byte %d: data after its end", t.offset)
		}
		tail += n
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return t.readError(err)
		}
	}
	return malformed("archive has more than %d zero bytes after its end", maxTail)
}

// readError converts an error from a read at a position where the archive must not end. It
// never returns [io.EOF], because the caller would mistake that for the regular end.
func (t *tarReader) readError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return malformed("archive at byte %d: it is incomplete", t.offset)
	default:
		return fmt.Errorf("unpacking: %w", err)
	}
}

// Values of the type flag in a tar header.
const (
	tarFile      = '0'
	tarOldFile   = 0
	tarDirectory = '5'
	tarPax       = 'x' // records for the next member
	tarGlobal    = 'g' // records for all further members
	tarLongName  = 'L' // GNU's name of the next member
)

// header has the fields of a tar header that give the kind, the name and the size of a member.
type header struct {
	kind byte
	name string
	size int64
}

func (h header) isExtension() bool {
	return h.kind == tarPax || h.kind == tarGlobal || h.kind == tarLongName
}

// parseHeader accepts only headers that libarchive is sure to recognize as tar. If libarchive is in
// doubt, it tries other formats, and could find a zip file within the content.
func parseHeader(b *[tarBlock]byte) (header, error) {
	var (
		name     = b[:100]
		size     = b[124:136]
		checksum = b[148:156]
		kind     = b[156]
		link     = b[157:257]
		magic    = string(b[257:265])
		prefix   = b[345:500] // only in ustar and pax
		sparse   = b[369:]    // only in GNU
		// The mode, the owner, the group, the time, and the two numbers of a device.
		numbers = [...][]byte{b[100:108], b[108:116], b[116:124], b[136:148], b[329:337], b[337:345]}
	)
	// The checksum is the sum of all bytes, with spaces in the place of the checksum itself.
	sum := len(checksum) * ' '
	for _, c := range b {
		sum += int(c)
	}
	for _, c := range checksum {
		sum -= int(c)
	}
	const posix, gnu = "ustar\x0000", "ustar  \x00"
	knownFormat := magic == posix || magic == gnu
	if parseOctal(checksum) != int64(sum) || !knownFormat {
		return header{}, errors.New("no tar header of the formats ustar, pax or GNU")
	}
	h := header{kind: kind, size: parseOctal(size)}
	if h.size < 0 || slices.ContainsFunc(numbers[:], isDamagedNumber) {
		return header{}, errors.New("tar header with a number that is not octal")
	}
	if magic == gnu {
		prefix = nil
	}
	var err error
	h.name, err = memberName(name)
	if err != nil {
		return header{}, err
	}
	directory, prefixErr := memberName(prefix)
	if directory != "" {
		h.name = strings.TrimSuffix(directory, "/") + "/" + h.name
	}
	isLink := link[0] != 0
	isSparse := magic == gnu && len(bytes.TrimRight(sparse, "\x00")) > 0
	if isLink || isSparse {
		return header{}, errNotPlain(h.name)
	}
	return h, prefixErr
}

// isDamagedNumber reports whether a number in a header is neither binary nor octal.
func isDamagedNumber(text []byte) bool {
	isBinary := text[0] == 0x80 || text[0] == 0xff
	return !isBinary && parseOctal(text) < 0
}

func errNotPlain(name string) error {
	return fmt.Errorf("%.80q is not a plain file or directory", name)
}

// memberName parses a NUL-padded name. It rejects control characters and names longer than
// maxPath.
func memberName(text []byte) (string, error) {
	text = bytes.TrimRight(text, "\x00")
	if len(text) > maxPath || bytes.ContainsFunc(text, isControl) {
		return "", fmt.Errorf("name %.80q has a control character or more than %d bytes", text, maxPath)
	}
	return string(text), nil
}

// parseOctal reads a number in a header. It returns -1 if the text is not an octal number.
func parseOctal(text []byte) int64 {
	var n int64
	for _, c := range bytes.TrimRight(bytes.TrimLeft(text, " "), " \x00") {
		if c < '0' || c > '7' {
			return -1
		}
		n = 8*n + int64(c-'0')
	}
	return n
}

// extension accumulates the name and size from the extended headers that precede a member's
// own header.
type extension struct {
	kind       byte   // of the last extended header; zero if there was none
	name, size string // empty if no extended header gives them
}

// addHeader reads the content of an extended header.
func (x *extension) addHeader(kind byte, content []byte) error {
	// Versions of libarchive differ in which of several extended headers wins. So a member may have
	// only one header of its own, which may follow one global header.
	isFirst := x.kind == 0
	followsGlobal := x.kind == tarGlobal && kind != tarGlobal
	tooMany := !isFirst && !followsGlobal
	if tooMany || len(content) > maxExtension {
		return fmt.Errorf("more than one extended header for a member, or one of more than %d bytes", maxExtension)
	}
	x.kind = kind
	if kind == tarLongName {
		return x.setLongName(content)
	}
	for rest := string(content); rest != ""; {
		key, value, after, ok := cutRecord(rest)
		if !ok {
			return fmt.Errorf("extended header with the damaged record %.80q", rest)
		}
		if err := x.addRecord(key, value); err != nil {
			return err
		}
		rest = after
	}
	return nil
}

// setLongName reads the content of a GNU header that gives the name of the next member.
func (x *extension) setLongName(content []byte) error {
	name, err := memberName(content)
	if err != nil {
		return err
	}
	if name == "" {
		return errors.New("extended header with an empty name")
	}
	x.name = name
	return nil
}

// cutRecord cuts the first pax record from text. A record is "LENGTH KEY=VALUE\n", where LENGTH counts
// all bytes of the record. ok is false if the record is damaged.
func cutRecord(text string) (key, value, rest string, ok bool) {
	digits, _, _ := strings.Cut(text, " ")
	length, err := strconv.ParseUint(digits, 10, 31)
	if err != nil {
		return "", "", "", false
	}
	shortest := len(digits) + len(" \n")
	if int(length) > len(text) || int(length) < shortest {
		return "", "", "", false
	}
	if text[length-1] != '\n' {
		return "", "", "", false
	}
	key, value, _ = strings.Cut(text[len(digits)+1:length-1], "=")
	return key, value, text[length:], true
}

// harmlessRecords has the prefixes of the pax keys that change neither the name nor the content of a member.
var harmlessRecords = []string{
	"atime", "ctime", "mtime", "uid", "gid", "uname", "gname", "comment", "hdrcharset", "LIBARCHIVE.creationtime", "LIBARCHIVE.xattr.",
	"SCHILY.xattr.", "SCHILY.acl.", "SCHILY.fflags", "SCHILY.dev", "SCHILY.ino", "SCHILY.nlink", "RHT.security.",
}

func isHarmlessRecord(key string) bool {
	return slices.ContainsFunc(harmlessRecords, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// addRecord accepts one path, one size, and any harmless pax records. It refuses all other records.
func (x *extension) addRecord(key, value string) (err error) {
	// A global header must not give a path or a size, because libarchive ignores it and GNU tar does not.
	usable := x.kind == tarPax && value != "" && !strings.Contains(value, "\x00")
	switch {
	case usable && key == "path" && x.name == "":
		x.name, err = memberName([]byte(value))
	case usable && key == "size" && x.size == "":
		x.size = value
	case !isHarmlessRecord(key):
		err = fmt.Errorf("extended header with the record %.80q, which is unknown, empty, repeated or global", key)
	}
	return err
}

// applyTo returns the member that the extended headers and the member's own header describe together.
func (x *extension) applyTo(h header) (*member, error) {
	if x.name != "" {
		h.name = x.name
	}
	// With two different sizes, readers would disagree about where the next member begins.
	if x.size != "" && x.size != strconv.FormatInt(h.size, 10) {
		return nil, fmt.Errorf("extended header with another size for %.80q", h.name)
	}
	m := &member{name: h.name, size: h.size, directory: h.kind == tarDirectory || strings.HasSuffix(h.name, "/")}
	if h.kind != tarFile && h.kind != tarOldFile && h.kind != tarDirectory {
		return nil, errNotPlain(h.name)
	}
	// Readers differ in whether they skip the content of a directory.
	if m.directory && m.size > 0 {
		return nil, errNotPlain(h.name)
	}
	return m, nil
}
