package repoindex

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Kinds of headers.
const (
	tarFile      = '0'
	tarOldFile   = 0
	tarDirectory = '5'
	tarPax       = 'x' // records for the next member
	tarGlobal    = 'g' // records for all further members
	tarLongName  = 'L' // GNU's name of the next member
)

// header is what says where a member ends and belongs.
type header struct {
	kind byte
	name string
	size int64
}

func (h header) isExtension() bool {
	return h.kind == tarPax || h.kind == tarGlobal || h.kind == tarLongName
}

// parseHeader accepts only headers of which libarchive is sure that they are tar's. If it is
// not, it tries other formats, and could find a zip file within the content.
func parseHeader(b *[tarBlock]byte) (header, error) {
	var (
		name, size, checksum, link = b[:100], b[124:136], b[148:156], b[157:257]
		magic, prefix, sparse      = string(b[257:265]), b[345:500], b[369:]
		numbers                    = [...][]byte{b[100:108], b[108:116], b[116:124], b[136:148], b[329:337], b[337:345]}
	)
	sum := len(checksum) * ' '
	for _, c := range b {
		sum += int(c)
	}
	for _, c := range checksum {
		sum -= int(c)
	}
	const posix, gnu = "ustar\x0000", "ustar  \x00"
	if octal(checksum) != int64(sum) || magic != posix && magic != gnu {
		return header{}, errors.New("no tar header of the formats ustar, pax or GNU")
	}
	h := header{kind: b[156], size: octal(size)}
	odd := func(n []byte) bool { return n[0] != 0x80 && n[0] != 0xff && octal(n) < 0 } // neither binary nor octal
	if h.size < 0 || slices.ContainsFunc(numbers[:], odd) {
		return header{}, errors.New("tar header with a number that is not octal")
	}
	if magic == gnu {
		prefix = nil
	}
	var err error
	if h.name, err = memberName(name); err != nil {
		return header{}, err
	}
	directory, err := memberName(prefix)
	if directory != "" {
		h.name = strings.TrimSuffix(directory, "/") + "/" + h.name
	}
	if link[0] != 0 || magic == gnu && len(bytes.TrimRight(sparse, "\x00")) > 0 {
		return header{}, errNotPlain(h.name)
	}
	return h, err
}

func errNotPlain(name string) error {
	return fmt.Errorf("%.80q is not a plain file or directory", name)
}

// memberName reads a name that is filled up with zeros.
func memberName(text []byte) (string, error) {
	text = bytes.TrimRight(text, "\x00")
	if len(text) > maxPath || bytes.ContainsFunc(text, isControl) {
		return "", fmt.Errorf("name %.80q has a control character or more than %d bytes", text, maxPath)
	}
	return string(text), nil
}

// octal reads a number of a header. It returns -1 for anything else.
func octal(text []byte) int64 {
	var n int64
	for _, c := range bytes.TrimRight(bytes.TrimLeft(text, " "), " \x00") {
		if c < '0' || c > '7' {
			return -1
		}
		n = 8*n + int64(c-'0')
	}
	return n
}

// extension is what the headers before a member's own say about it.
type extension struct {
	kind       byte   // of the last such header
	name, size string // empty if they say nothing
}

// add takes in an extension. Versions of libarchive differ in which of several wins, so there
// may be only one, after at most one global header.
func (x *extension) add(kind byte, content []byte) (err error) {
	if x.kind != 0 && (x.kind != tarGlobal || kind == tarGlobal) || len(content) > maxExtension {
		return fmt.Errorf("more than one extended header for a member, or one of more than %d bytes", maxExtension)
	}
	if x.kind = kind; kind == tarLongName {
		if x.name, err = memberName(content); err == nil && x.name == "" {
			err = errors.New("extended header with an empty name")
		}
		return err
	}
	for rest := string(content); rest != ""; {
		// A record is "LENGTH KEY=VALUE\n".
		digits, _, _ := strings.Cut(rest, " ")
		length, err := strconv.ParseUint(digits, 10, 31)
		if err != nil || int(length) > len(rest) || int(length) < len(digits)+2 || rest[length-1] != '\n' {
			return fmt.Errorf("extended header with the damaged record %.80q", rest)
		}
		key, value, _ := strings.Cut(rest[len(digits)+1:length-1], "=")
		if err := x.set(key, value); err != nil {
			return err
		}
		rest = rest[length:]
	}
	return nil
}

// harmlessRecords are how the keys of pax records begin that change neither name nor content.
var harmlessRecords = []string{
	"atime", "ctime", "mtime", "uid", "gid", "uname", "gname", "comment", "hdrcharset", "LIBARCHIVE.creationtime", "LIBARCHIVE.xattr.",
	"SCHILY.xattr.", "SCHILY.acl.", "SCHILY.fflags", "SCHILY.dev", "SCHILY.ino", "SCHILY.nlink", "RHT.security.",
}

func (x *extension) set(key, value string) (err error) {
	// libarchive ignores global records, GNU tar does not.
	own := x.kind == tarPax && value != "" && !strings.Contains(value, "\x00")
	switch {
	case own && key == "path" && x.name == "":
		x.name, err = memberName([]byte(value))
	case own && key == "size" && x.size == "":
		x.size = value
	case !slices.ContainsFunc(harmlessRecords, func(begin string) bool { return strings.HasPrefix(key, begin) }):
		err = fmt.Errorf("extended header with the record %.80q, which is unknown, empty, repeated or global", key)
	}
	return err
}

// apply returns the member of a header.
func (x *extension) apply(h header) (*member, error) {
	if x.name != "" {
		h.name = x.name
	}
	if x.size != "" && x.size != strconv.FormatInt(h.size, 10) {
		return nil, fmt.Errorf("extended header with another size for %.80q", h.name)
	}
	m := &member{name: h.name, size: h.size, directory: h.kind == tarDirectory || strings.HasSuffix(h.name, "/")}
	if h.kind != tarFile && h.kind != tarOldFile && h.kind != tarDirectory || m.directory && m.size > 0 {
		return nil, errNotPlain(h.name)
	}
	return m, nil
}
