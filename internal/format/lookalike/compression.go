package lookalike

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
	"math/bits"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

// unpacker returns a reader for the decompressed content of a stream.
type unpacker func(*bufio.Reader) (io.Reader, error)

const (
	gzipMagic = "\x1f\x8b\x08"
	lzipMagic = "LZIP"

	// Values in the header of an LZMA stream.
	minWindow   = 4 << 10
	unknownSize = 1<<64 - 1
)

// compressions returns an unpacker for each libarchive filter that would accept head, the
// beginning of a file. pacman reads its databases with libarchive, so a file must be
// checked in every form to which libarchive could decompress it. compressions omits the
// filters that [unsupportedFormat] detects, such as lz4; [search.checkLayer] rejects those.
func compressions(head []byte) (all []unpacker) {
	for _, c := range []struct {
		fits   bool
		unpack unpacker
	}{
		{hasAt(head, 0, gzipMagic), unpackGzip},
		{hasAt(head, 0, "BZh") && (hasAt(head, 4, "1AY&SY") || hasAt(head, 4, "\x17rE8P\x90")), unpackBzip2},
		{hasAt(head, 0, "\xfd7zXZ\x00"), unpackXz},
		// A zstd stream may also begin with a skippable frame.
		{hasAt(head, 0, "\x28\xb5\x2f\xfd") || hasAt(head, 1, "\x2a\x4d\x18") && head[0]&0xf0 == 0x50, unpackZstd},
		{hasAt(head, 0, lzipMagic+"\x00") || hasAt(head, 0, lzipMagic+"\x01"), unpackLzip},
		{isLzma(head), unpackLzma},
		{hasAt(head, 0, "\xed\xab\xee\xdb"), unpackRPM},
	} {
		if c.fits {
			all = append(all, c.unpack)
		}
	}
	return all
}

// hasAt reports whether data contains text at offset.
func hasAt(data []byte, offset int, text string) bool {
	return offset <= len(data) && bytes.HasPrefix(data[offset:], []byte(text))
}

// concatMembers returns the concatenated content of consecutive compressed streams in r,
// each of which begins with magic. openStream opens one stream. Other trailing data is
// ignored, as in libarchive.
func concatMembers(r *bufio.Reader, magic string, openStream func() (io.Reader, error)) io.Reader {
	var member io.Reader
	return readFunc(func(p []byte) (int, error) {
		for {
			if member == nil {
				head, err := r.Peek(len(magic))
				if err != nil {
					return 0, err
				}
				if string(head) != magic {
					return 0, io.EOF
				}
				opened, err := openStream()
				if err != nil {
					return 0, err
				}
				member = opened
			}
			n, err := member.Read(p)
			if errors.Is(err, io.EOF) {
				member = nil
				err = nil
			}
			if n > 0 || err != nil {
				return n, err
			}
		}
	})
}

func unpackGzip(r *bufio.Reader) (io.Reader, error) {
	var z gzip.Reader
	return concatMembers(r, gzipMagic, func() (io.Reader, error) {
		err := z.Reset(r)
		z.Multistream(false)
		return &z, err
	}), nil
}

func unpackBzip2(r *bufio.Reader) (io.Reader, error) { return decompress.Bzip2(r) }
func unpackLzma(r *bufio.Reader) (io.Reader, error)  { return decompress.Files.LZMA(r) }
func unpackXz(r *bufio.Reader) (io.Reader, error)    { return decompress.Files.XZ(r) }
func unpackZstd(r *bufio.Reader) (io.Reader, error)  { return decompress.Files.Zstd(r) }

// isLzma reports whether libarchive would accept head as the beginning of an LZMA stream.
// The format has no magic number, so this is a heuristic.
func isLzma(head []byte) bool {
	const header, mostProperties = 13, 224
	if len(head) <= header || head[0] > mostProperties || head[header] != 0 {
		return false
	}
	// The header has one byte of properties, the window size, and the uncompressed size.
	window := binary.LittleEndian.Uint32(head[1:])
	size := binary.LittleEndian.Uint64(head[5:])
	hasDefaults := (head[0] == 0x5d || head[0] == 0x5e) && size == unknownSize
	// Require a plausible window, which is a power of two unless the other fields have
	// their defaults. Also require enough content to hold the field %FILENAME% of a pacman
	// database.
	if window < minWindow || window > decompress.MaxWindow || bits.OnesCount32(window) != 1 && !hasDefaults || size < uint64(len(fileNameField)) {
		return false
	}
	if size <= maxUnpacked || size == unknownSize {
		return true
	}
	// With such a huge size, the file may only look like LZMA by chance. Accept it only if
	// its first byte can be decoded.
	z, err := decompress.Files.RawLZMA(bytes.NewReader(head[header:]), head[0], minWindow)
	if err == nil {
		_, err = z.Read(make([]byte, 1))
	}
	return err == nil
}

// unpackLzip decompresses an lzip file: a series of LZMA streams, each with its own header
// and trailer.
func unpackLzip(r *bufio.Reader) (io.Reader, error) {
	// trailer is the size of the previous stream's trailer, which is skipped before the next
	// header. So the magic number is checked here, and concatMembers gets an empty one.
	trailer := 0
	return concatMembers(r, "", func() (io.Reader, error) {
		var h [6]byte
		if _, err := r.Discard(trailer); err != nil {
			return nil, err
		}
		if _, err := io.ReadFull(r, h[:]); err != nil {
			return nil, err
		}
		if !hasAt(h[:], 0, lzipMagic) {
			return nil, io.EOF
		}
		// h[4] is the version, which determines the trailer's size. h[5] encodes the window
		// size. The LZMA properties are always 0x5d.
		trailer = 12 + 8*int(h[4]&1)
		return decompress.Files.RawLZMA(r, 0x5d, 1<<(h[5]&0x1f))
	}), nil
}

// unpackRPM returns the payload of an rpm package.
func unpackRPM(r *bufio.Reader) (io.Reader, error) {
	const lead, mostEntries, mostData = 96, 1 << 16, 256 << 20
	_, err := r.Discard(lead)
	// Skip the signature header and the main header. Each has an index of 16-byte entries,
	// data, and possibly padding.
	for err == nil && begins(r, "\x8e\xad\xe8\x01") {
		var h struct{ Magic, Reserved, Entries, Data uint32 }
		if err := binary.Read(r, binary.BigEndian, &h); err != nil {
			return nil, err
		}
		if h.Entries > mostEntries || h.Data > mostData {
			return nil, errors.New("an rpm header is too large")
		}
		_, err = r.Discard(int(16*h.Entries + h.Data))
		skipAll(r, "\x00")
	}
	return r, err
}
