package lookalike

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
)

const (
	tarBlock = 512
	// maxExtension bounds the extended headers of one member, in bytes.
	maxExtension = 1 << 20
	// solarisHoles is the PAX record that makes libarchive skip parts of a member.
	solarisHoles = "SUN.holesdata"
)

// errUnusual means that tar parsers could disagree about the remaining members of an
// archive.
var errUnusual = errors.New("unusual header")

// checkTar rejects a tar archive that pacman could use as a repository database, because
// the signature of such a file would also sign an index. It accepts the archive at the
// first file whose path does not name a package, because pacman rejects a database with
// such a file.
//
// It does not use archive/tar, which resolves conflicting names and sizes of a member
// differently from pacman's libarchive.
func checkTar(r *bufio.Reader) error {
	for {
		m, err := nextTarMember(r)
		if errors.Is(err, errUnusual) {
			return checkRest(r, "a tar archive with unusual headers", solarisHoles)
		}
		if err != nil {
			return ignoreEOF(err)
		}
		if m.isFile && !slices.ContainsFunc(m.names, namesPackage) {
			return nil
		}
		content := &io.LimitedReader{R: r, N: padded(m.size)}
		if i := slices.IndexFunc(m.names, isDatabaseEntry); i >= 0 {
			if err := checkEntry(m.names[i], content); err != nil {
				return err
			}
		}
		if _, err := io.Copy(io.Discard, content); err != nil {
			return err
		}
	}
}

type tarMember struct {
	names  []string // every name that a parser might use for the member
	size   int64
	isFile bool // no parser treats it as a directory
}

// nextTarMember reads the headers of a member. At the end of the archive the error is io.EOF.
func nextTarMember(r *bufio.Reader) (m tarMember, err error) {
	for left := int64(maxExtension); ; {
		h, err := r.Peek(tarBlock)
		if err != nil {
			return m, err
		}
		// A block of zeros ends the archive, unless an extended header has already named a
		// member that should follow.
		if len(bytes.Trim(h, "\x00")) == 0 && len(m.names) == 0 {
			return m, io.EOF
		}
		// Bytes 124 to 136 of a header hold the size, and byte 156 holds the type.
		size, ok := octal(h[124:136])
		if !ok || !isTarHeader(h) {
			return m, errUnusual
		}
		kind := h[156]
		// Types x and g are PAX headers, and L and K are GNU's long name and long link
		// target. Any other type is the main header.
		if strings.IndexByte("xgLK", kind) < 0 {
			if err := m.applyHeader(h, size); err != nil {
				return m, err
			}
			_, err := r.Discard(tarBlock)
			return m, err
		}
		left -= tarBlock + size
		if left < 0 {
			return m, errUnusual
		}
		extension := make([]byte, tarBlock+padded(size))
		if _, err := io.ReadFull(r, extension); err != nil {
			return m, err
		}
		if err := m.applyExtension(kind, extension[tarBlock:tarBlock+size]); err != nil {
			return m, err
		}
	}
}

// applyHeader records the name, size and type from h, the member's main header, which
// follows any extended headers.
func (m *tarMember) applyHeader(h []byte, size int64) error {
	name := cString(h[:100])
	kind := h[156]
	m.names = append(m.names, name)
	m.size = size
	// ustar has a prefix of the name here, which not every parser applies.
	if prefix := cString(h[345:500]); prefix != "" {
		m.names = append(m.names, strings.TrimSuffix(prefix, "/")+"/"+name)
	}
	regular := kind == 0 || kind == '0' || kind == '7'
	endsInSlash := slices.ContainsFunc(m.names, func(s string) bool { return strings.HasSuffix(s, "/") })
	m.isFile = regular && !endsInSlash // a slash at the end makes a directory
	// Types '1' to '6' are links, devices, directories and FIFOs. Parsers disagree on
	// unknown types, and on whether a member that is not a regular file has content.
	if !regular && (kind < '1' || kind > '6') || !m.isFile && size != 0 {
		return errUnusual
	}
	return nil
}

// applyExtension records the member's names from an extended header: a GNU long name, or
// PAX records. It returns an error for records that parsers interpret differently.
func (m *tarMember) applyExtension(kind byte, data []byte) error {
	if kind == 'L' {
		m.names = append(m.names, cString(data))
	}
	for rest := string(data); (kind == 'x' || kind == 'g') && rest != ""; {
		// A record has the form "LENGTH KEY=VALUE\n", where LENGTH counts the whole record.
		digits, _, _ := strings.Cut(rest, " ")
		length, err := strconv.ParseUint(digits, 10, 31)
		if err != nil || int(length) < len(digits)+2 || int(length) > len(rest) {
			return errUnusual
		}
		key, value, _ := strings.Cut(rest[len(digits)+1:length-1], "=")
		rest = rest[length:]
		switch {
		case key == "path" && kind == 'x':
			m.names = append(m.names, cString([]byte(value)))
		case key == solarisHoles:
			return errors.New("it is a tar archive with a sparse file of Solaris")
		case key == "path", key == "size", key == "SCHILY.realsize",
			strings.HasPrefix(key, "GNU.sparse"), strings.Contains(key, "\x00"):
			return errUnusual
		}
	}
	return nil
}

// isTarHeader reports whether a block has the checksum of a header, over signed or unsigned bytes.
func isTarHeader(h []byte) bool {
	const from, to = 148, 156
	var signed, unsigned int64
	for i, c := range h {
		if from <= i && i < to {
			c = ' '
		}
		signed += int64(int8(c))
		unsigned += int64(c)
	}
	sum, _ := octal(h[from:to])
	return sum == signed || sum == unsigned
}

// octal returns the number at the beginning of a field, and whether only padding is around it.
func octal(field []byte) (n int64, clean bool) {
	field = bytes.TrimLeft(field, " ")
	for len(field) > 0 && '0' <= field[0] && field[0] <= '7' {
		n = n*8 + int64(field[0]-'0')
		field = field[1:]
	}
	return n, len(bytes.Trim(field, " \x00")) == 0
}

func padded(size int64) int64 { return (size + tarBlock - 1) / tarBlock * tarBlock }
