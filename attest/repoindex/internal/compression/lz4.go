package compression

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"

	"github.com/pierrec/lz4/v4"
)

// Flags of an lz4 frame.
const (
	lz4Fixed         = 0xe3 // the version, independent blocks, a reserved bit, a dictionary
	lz4Independent   = 0x60 // what these bits must be
	lz4BlockChecksum = 0x10
	lz4ContentSize   = 0x08
	lz4Checksum      = 0x04
)

// newIndependentLZ4 reads frames whose blocks do not refer to one another, as the program lz4
// writes them by default. Of linked blocks libarchive remembers only the last one, and reads
// zeros in the place of earlier ones.
func newIndependentLZ4(r *bufio.Reader) (io.Reader, error) {
	frames := &lz4Frames{r: r}
	return lz4.NewReader(&parts{next: frames.next}), nil
}

// lz4Frames passes on compressed data unchanged, and checks the header of each frame.
type lz4Frames struct {
	r     *bufio.Reader
	flags byte // zero between frames
}

// next returns a header, a block or the end of a frame.
func (f *lz4Frames) next() (io.Reader, error) {
	if f.flags == 0 {
		return f.header()
	}
	head, err := take(f.r, 4)
	if err != nil {
		return nil, err
	}
	const stored = 1 << 31
	word := binary.LittleEndian.Uint32(head)
	size := int64(word&^stored) + f.sizeIf(lz4BlockChecksum, 4)
	if word == 0 {
		size = f.sizeIf(lz4Checksum, 4)
		f.flags = 0
	}
	return io.MultiReader(bytes.NewReader(head), io.LimitReader(f.r, size)), nil
}

func (f *lz4Frames) header() (io.Reader, error) {
	if err := atEnd(f.r); err != nil {
		return nil, err
	}
	head, err := take(f.r, 6)
	if err != nil {
		return nil, err
	}
	const reserved = 0x8f // beside the size of blocks
	if f.flags = head[4]; string(head[:4]) != "\x04\x22\x4d\x18" || f.flags&lz4Fixed != lz4Independent || head[5]&reserved != 0 {
		return nil, damaged("lz4", "not a frame of independent blocks")
	}
	return io.MultiReader(bytes.NewReader(head), io.LimitReader(f.r, f.sizeIf(lz4ContentSize, 8)+1)), nil
}

func (f *lz4Frames) sizeIf(flag byte, size int64) int64 {
	if f.flags&flag == 0 {
		return 0
	}
	return size
}
