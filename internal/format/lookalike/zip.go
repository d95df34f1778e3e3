package lookalike

import (
	"bufio"
	"bytes"
	"compress/flate"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
)

const (
	zipMagic = "PK\x03\x04"
	// zipHeader is the size of the fixed part of a local file header, which begins with
	// zipMagic.
	zipHeader = 30
	// maxZipEntry limits the header and compressed data of a member that could be a
	// database entry, in bytes.
	maxZipEntry = 1 << 20
)

// endsLikeZip reports whether the tail of r has the magic number of a zip archive's end
// record. libarchive, with which pacman reads databases, finds an archive by that record,
// so anything may precede the archive, such as a program.
func endsLikeZip(r io.ReaderAt, size int64) bool {
	const tail = 1<<16 + 22 // the end record with the longest comment
	found, _ := contains(io.NewSectionReader(r, max(0, size-tail), tail), "PK\x05\x06")
	return found
}

// checkZip rejects a zip archive that pacman could use as a repository database, because
// the signature of such a file would also sign an index. l is a file's content, possibly
// decompressed. libarchive takes names from the local file headers, not from the central
// directory, so every local header is checked, wherever it is.
func (s *search) checkZip(l layer) error {
	uncompressedEntry := ""
	err := l(func(content *bufio.Reader) error {
		r := bufio.NewReaderSize(content, maxZipEntry)
		for {
			h, err := nextZipHeader(r)
			if err != nil {
				return ignoreEOF(err)
			}
			if err := s.spend(len(h)); err != nil {
				return err
			}
			names := zipNames(h)
			method := binary.LittleEndian.Uint16(h[8:])
			length := len(h)
			// Only a member that is named like a database entry matters. If it is compressed,
			// check it now. With method 0 it is not compressed, and is checked below.
			if i := slices.IndexFunc(names, isDatabaseEntry); i >= 0 && method == 0 {
				uncompressedEntry = names[i]
			} else if i >= 0 {
				if err := s.checkZipEntry(r, names[i], method, length); err != nil {
					return err
				}
			}
			_, _ = r.Discard(len(zipMagic)) // the bytes are buffered
		}
	})
	if err != nil || uncompressedEntry == "" {
		return err
	}
	// Only the central directory records where an uncompressed member ends, so search the
	// whole layer.
	return l(func(r *bufio.Reader) error { return checkEntry(uncompressedEntry, r) })
}

// nextZipHeader advances r to the next local file header, and returns that header without
// consuming it.
func nextZipHeader(r *bufio.Reader) ([]byte, error) {
	for {
		if _, err := r.Peek(zipHeader); err != nil {
			return nil, err
		}
		window, _ := r.Peek(r.Buffered())
		if i := bytes.Index(window, []byte(zipMagic)); i < 0 {
			_, _ = r.Discard(len(window) - len(zipMagic)) // the bytes are buffered
			continue
		} else if i > 0 {
			_, _ = r.Discard(i)
			continue
		}
		// The lengths of the name and of the extra fields are at offsets 26 and 28.
		h, err := r.Peek(zipHeader + int(binary.LittleEndian.Uint16(window[26:])) + int(binary.LittleEndian.Uint16(window[28:])))
		if err == nil || ignoreEOF(err) != nil {
			return h, err
		}
		_, _ = r.Discard(len(zipMagic)) // the header is cut off, but a shorter one may follow
	}
}

// zipNames returns the names that a parser might use for the local header h: its name, any
// Unicode path in its extra fields, and these with slashes for backslashes.
func zipNames(h []byte) []string {
	// 0x7075 is the id of the Unicode path field, in which a version and a CRC precede the
	// name.
	const unicodePath, nameOffset = 0x7075, 5
	end := zipHeader + int(binary.LittleEndian.Uint16(h[26:]))
	names := []string{cString(h[zipHeader:end])}
	// Each extra field has a 2-byte id, a 2-byte length, and data.
	for extra := h[end:]; len(extra) >= 4; {
		data := extra[4:min(len(extra), 4+int(binary.LittleEndian.Uint16(extra[2:])))]
		if binary.LittleEndian.Uint16(extra) == unicodePath && len(data) > nameOffset {
			names = append(names, cString(data[nameOffset:]))
		}
		extra = extra[4+len(data):]
	}
	for _, name := range names {
		if strings.Contains(name, `\`) {
			names = append(names, strings.ReplaceAll(name, `\`, "/"))
		}
	}
	return names
}

// checkZipEntry checks the compressed member whose header is next in r. It consumes nothing
// from r.
func (s *search) checkZipEntry(r *bufio.Reader, name string, method uint16, headerLength int) error {
	const deflate = 8
	if method != deflate {
		return fmt.Errorf("its member %.80q is compressed with method %d of zip", name, method)
	}
	packed, _ := r.Peek(maxZipEntry)
	if err := s.spend(len(packed)); err != nil {
		return err
	}
	return checkEntry(name, s.buffer(flate.NewReader(bytes.NewReader(packed[headerLength:]))))
}
