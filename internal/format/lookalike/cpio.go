package lookalike

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"io"
)

// checkCpio rejects a cpio archive that pacman could use as a repository database, because
// the signature of such a file would also sign an index. It parses the newc format, which
// rpm packages use, and falls back to checkRest for other headers.
//
// pacman rejects a whole database if the path of one of its files does not begin with
// NAME-VERSION-RELEASE, so the archive is safe as soon as such a file is found. That need
// not be the first file: the packaging tool nfpm writes absolute paths, which pacman does
// not reject reliably.
func checkCpio(r *bufio.Reader) error {
	for {
		m, ok := peekCpioMember(r)
		if !ok {
			return checkRest(r, "a cpio archive")
		}
		if !m.directory && !namesPackage(m.name) {
			return nil
		}
		member := &io.LimitedReader{R: r, N: m.length}
		if isDatabaseEntry(m.name) {
			if err := checkEntry(m.name, member); err != nil {
				return err
			}
		}
		if _, err := io.Copy(io.Discard, member); err != nil {
			return err
		}
	}
}

type cpioMember struct {
	name      string
	length    int64 // of header, name and content, with their padding
	directory bool
}

// peekCpioMember parses the next newc header without consuming it. It returns false if
// there is none, or if parsers could disagree about the member's name or length.
func peekCpioMember(r *bufio.Reader) (cpioMember, bool) {
	const (
		magic      = "070701"
		headerSize = 110
		maxName    = 4096

		kindBits  = 0o170000
		directory = 0o040000
		regular   = 0o100000
		link      = 0o120000
	)
	h, _ := r.Peek(headerSize + maxName)
	if len(h) < headerSize || !hasAt(h, 0, magic) {
		return cpioMember{}, false
	}
	// If any field is not a number, libarchive skips ahead to search for another header.
	fields, err := hex.AppendDecode(nil, h[len(magic):headerSize])
	if err != nil {
		return cpioMember{}, false
	}
	// Field 1 is the mode, field 6 the size of the content, and field 11 the size of the
	// name.
	field := func(i int) int64 { return int64(binary.BigEndian.Uint32(fields[4*i:])) }
	kind := field(1) & kindBits
	size := field(6)
	nameEnd := headerSize + field(11)
	// Refuse an empty or overlong name, and content in a member that is neither a regular
	// file nor a symlink.
	if nameEnd == headerSize || nameEnd > int64(len(h)) || size != 0 && kind != regular && kind != link {
		return cpioMember{}, false
	}
	return cpioMember{
		name:      cString(h[headerSize:nameEnd]),
		length:    (nameEnd+3)&^3 + (size+3)&^3,
		directory: kind == directory,
	}, true
}
