package compression

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"hash/adler32"
	"io"

	"github.com/anchore/go-lzo"
)

// lzopBlock is the size of the blocks that lzop writes, in bytes.
const lzopBlock = 256 << 10

// newLzop reads what lzop writes by default: a header, and blocks with the Adler-32 of their
// content.
func newLzop(r *bufio.Reader) (io.Reader, error) {
	// These are offsets in the header.
	const versionAt, flagsAt, nameAt = 9, 17, 34
	head, err := readExactly(r, nameAt)
	if err != nil {
		return nil, err
	}
	const (
		oldestVersion = 0x0940 // earlier versions have a shorter header
		layoutFlags   = 0x1f43 // flags for checksums, a filter and further fields
		// The default: each block has the Adler-32 of its uncompressed content, and nothing
		// else.
		adler32Only = 0x0001
	)
	version := binary.BigEndian.Uint16(head[versionAt:])
	flags := binary.BigEndian.Uint32(head[flagsAt:])
	if version < oldestVersion || flags&layoutFlags != adler32Only {
		return nil, damaged("lzop", "written with unusual options")
	}
	// Skip the name of the file, and the checksum of the header.
	nameLength := int(head[nameAt-1])
	if _, err := readExactly(r, nameLength+4); err != nil {
		return nil, err
	}
	return &concatReader{next: func() (io.Reader, error) { return readLzopBlock(r) }}, nil
}

// readLzopBlock returns the content of the next block, or [io.EOF] after the last block.
func readLzopBlock(r *bufio.Reader) (io.Reader, error) {
	head, err := readExactly(r, 4)
	if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head)
	// A zero size ends the stream. detectEnd returns io.EOF if only padding follows.
	if size == 0 {
		if err := detectEnd(r); err != nil {
			return nil, err
		}
		return nil, damaged("lzop", "data after the compressed stream")
	}
	head, err = readExactly(r, 8)
	if err != nil {
		return nil, err
	}
	packedSize := binary.BigEndian.Uint32(head)
	sum := binary.BigEndian.Uint32(head[4:])
	if size > lzopBlock || packedSize > size {
		return nil, damaged("lzop", "block too large")
	}
	block, err := readExactly(r, int(packedSize))
	if err != nil {
		return nil, err
	}
	if packedSize < size { // lzop stores a block uncompressed if compression would not make it smaller
		plain := make([]byte, size)
		n, err := lzo.Decompress(block, plain)
		if err != nil || n != len(plain) {
			return nil, damaged("lzop", "damaged block")
		}
		block = plain
	}
	if adler32.Checksum(block) != sum {
		return nil, damaged("lzop", "wrong checksum")
	}
	return bytes.NewReader(block), nil
}
