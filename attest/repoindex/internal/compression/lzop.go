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
	const versionAt, flagsAt, nameAt = 9, 17, 34
	head, err := take(r, nameAt)
	if err != nil {
		return nil, err
	}
	const (
		oldest = 0x0940 // earlier versions have a shorter header
		layout = 0x1f43 // flags for checksums, a filter and further fields
		usual  = 0x0001
	)
	if binary.BigEndian.Uint16(head[versionAt:]) < oldest || binary.BigEndian.Uint32(head[flagsAt:])&layout != usual {
		return nil, damaged("lzop", "written with unusual options")
	}
	if _, err := take(r, int(head[nameAt-1])+4); err != nil { // name and checksum of the header
		return nil, err
	}
	return &parts{next: func() (io.Reader, error) { return nextLzop(r) }}, nil
}

func nextLzop(r *bufio.Reader) (io.Reader, error) {
	head, err := take(r, 4)
	if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head)
	if size == 0 {
		if err := atEnd(r); err != nil {
			return nil, err
		}
		return nil, damaged("lzop", "data after the compressed stream")
	}
	if head, err = take(r, 8); err != nil {
		return nil, err
	}
	packed := binary.BigEndian.Uint32(head)
	sum := binary.BigEndian.Uint32(head[4:])
	if size > lzopBlock || packed > size {
		return nil, damaged("lzop", "block too large")
	}
	block, err := take(r, int(packed))
	if err != nil {
		return nil, err
	}
	if packed < size { // else it is stored as it is
		plain := make([]byte, size)
		if n, err := lzo.Decompress(block, plain); err != nil || n != len(plain) {
			return nil, damaged("lzop", "damaged block")
		}
		block = plain
	}
	if adler32.Checksum(block) != sum {
		return nil, damaged("lzop", "wrong checksum")
	}
	return bytes.NewReader(block), nil
}
