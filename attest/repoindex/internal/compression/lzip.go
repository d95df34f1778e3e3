package compression

import (
	"bufio"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

// newLzip reads members of lzip's format: a header, an LZMA stream with an end marker, and a
// trailer with the checksum.
func newLzip(r *bufio.Reader) (io.Reader, error) {
	sum := crc32.NewIEEE()
	begun := false
	return &concatReader{next: func() (io.Reader, error) {
		if begun {
			// The trailer has the CRC-32 in 4 bytes, and then two sizes of 8 bytes each.
			trailer, err := readExactly(r, 20)
			if err != nil {
				return nil, err
			}
			if binary.LittleEndian.Uint32(trailer) != sum.Sum32() {
				return nil, damaged("lzip", "wrong checksum")
			}
			if err := detectEnd(r); err != nil {
				return nil, err
			}
		}
		begun = true
		sum.Reset()
		member, err := openLzipMember(r)
		return io.TeeReader(member, sum), err
	}}, nil
}

// openLzipMember reads the header of a member, and returns a reader of the member's content.
func openLzipMember(r *bufio.Reader) (io.Reader, error) {
	// The header is "LZIP", the version 1, and one byte for the dictionary size.
	head, err := readExactly(r, 6)
	if err != nil {
		return nil, err
	}
	// The last byte gives the size of the dictionary: a power of two, less some sixteenths of it.
	const least, most = 12, 29
	exponent := head[5] & 0x1f
	sixteenths := uint32(head[5] >> 5)
	validExponent := exponent >= least && exponent <= most
	if string(head[:5]) != "LZIP\x01" || !validExponent {
		return nil, damaged("lzip", "no header")
	}
	const properties = 0x5d // lzip always uses these properties of LZMA
	dictionary := uint32(1) << exponent
	return decompress.Indexes.RawLZMA(r, properties, dictionary-dictionary/16*sixteenths)
}
