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
	lz4Fixed         = 0xe3 // mask of the version, block independence, reserved and dictionary bits
	lz4Independent   = 0x60 // the value that the bits of lz4Fixed must have
	lz4BlockChecksum = 0x10
	lz4ContentSize   = 0x08
	lz4Checksum      = 0x04
)

// newIndependentLZ4 decompresses frames whose blocks do not refer to one another, which is
// the default of the program lz4. It rejects linked blocks, because libarchive keeps only
// the last block, and reads zeros in place of earlier blocks.
func newIndependentLZ4(r *bufio.Reader) (io.Reader, error) {
	frames := &lz4Frames{r: r}
	return lz4.NewReader(&concatReader{next: frames.nextPart}), nil
}

// lz4Frames passes on compressed data unchanged, and checks the header of each frame.
type lz4Frames struct {
	r     *bufio.Reader
	flags byte // zero between frames
}

// nextPart returns the raw bytes of the next frame header, block or end marker.
func (f *lz4Frames) nextPart() (io.Reader, error) {
	if f.flags == 0 {
		return f.readHeader()
	}
	head, err := readExactly(f.r, 4)
	if err != nil {
		return nil, err
	}
	const stored = 1 << 31 // marks a block that is not compressed
	word := binary.LittleEndian.Uint32(head)
	size := int64(word&^stored) + f.sizeIf(lz4BlockChecksum, 4)
	// A zero word ends the frame. Only the optional checksum of the content follows.
	if word == 0 {
		size = f.sizeIf(lz4Checksum, 4)
		f.flags = 0
	}
	return io.MultiReader(bytes.NewReader(head), io.LimitReader(f.r, size)), nil
}

// readHeader checks and returns the header of the next frame.
func (f *lz4Frames) readHeader() (io.Reader, error) {
	if err := detectEnd(f.r); err != nil {
		return nil, err
	}
	head, err := readExactly(f.r, 6)
	if err != nil {
		return nil, err
	}
	f.flags = head[4]
	const reservedBits = 0x8f // in the sixth byte, whose other bits give the size of blocks
	isFrame := string(head[:4]) == "\x04\x22\x4d\x18" && head[5]&reservedBits == 0
	isIndependent := f.flags&lz4Fixed == lz4Independent
	if !isFrame || !isIndependent {
		return nil, damaged("lz4", "not a frame of independent blocks")
	}
	rest := f.sizeIf(lz4ContentSize, 8) + 1 // the header ends with a checksum of one byte
	return io.MultiReader(bytes.NewReader(head), io.LimitReader(f.r, rest)), nil
}

// sizeIf returns the size of an optional field, or 0 if the frame does not have the field's flag.
func (f *lz4Frames) sizeIf(flag byte, size int64) int64 {
	if f.flags&flag == 0 {
		return 0
	}
	return size
}
