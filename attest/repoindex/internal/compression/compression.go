// Package compression decompresses the formats that apt and pacman read, with bounded
// memory. apt detects the format from the file extension; see [ByEnding]. pacman uses
// libarchive, which detects it from the first bytes; see [ByContent].
//
// The decoders hold no resources other than memory, so they need not be closed.
package compression

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/adler32"
	"hash/crc32"
	"io"
	"regexp"
	"slices"

	"github.com/anchore/go-lzo"
	"github.com/klauspost/compress/gzip"
	"github.com/pierrec/lz4/v4"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

// Endings are the file name endings of the lists that apt reads, the quickest to decompress first.
var Endings = [...]string{".gz", ".zst", ".lz4", ".bz2", ".xz", ".lzma"}

type decoder func(*bufio.Reader) (io.Reader, error)

var byEnding = map[string]decoder{".gz": newGzip, ".zst": newZstd, ".lz4": newLZ4, ".bz2": newBzip2, ".xz": newXZ, ".lzma": newLZMA}

// ByEnding returns the decompressed content of r. ending must be one of [Endings]. An empty
// file has empty content.
func ByEnding(ending string, r io.Reader) (io.Reader, error) {
	decode, known := byEnding[ending]
	if !known {
		return nil, fmt.Errorf("no decoder for %q", ending)
	}
	packed := bufio.NewReaderSize(r, 64<<10)
	_, err := packed.Peek(1)
	if errors.Is(err, io.EOF) {
		return bytes.NewReader(nil), nil // scripts create an empty list with touch
	}
	if err != nil {
		return nil, err
	}
	return decode(packed)
}

// byContent maps the magic bytes of each format, as a pattern over hexadecimal digits, to
// its decoder. A pattern may match only files that libarchive also decompresses in this
// format. Otherwise libarchive would search the compressed bytes for an archive, and could
// find a different archive than the signer.
var byContent = [...]struct {
	begin  *regexp.Regexp
	decode decoder
}{
	{regexp.MustCompile(`^1f8b08[01]`), newGzip},
	{regexp.MustCompile(`^(502a4d1804000000.{8})?28b52ffd`), newZstd}, // pzstd writes a size first
	{regexp.MustCompile(`^fd377a585a00`), newXZ},
	{regexp.MustCompile(`^425a683[1-9](314159265359|177245385090)`), newBzip2},
	{regexp.MustCompile(`^04224d18`), newIndependentLZ4},
	{regexp.MustCompile(`^4c5a495001`), newLzip},
	{regexp.MustCompile(`^5d00([1248]00000|00([1248]0|0[1248])00|00000[1248])`), newLZMA},
	{regexp.MustCompile(`^894c5a4f000d0a1a0a`), newLzop},
	{regexp.MustCompile(`^1f9d`), newLZW},
	{regexp.MustCompile(`^4c525a4900`), func(*bufio.Reader) (io.Reader, error) {
		return nil, errors.New("compressed with lrzip, which only the program lrzip reads; use another ending, such as .db.tar.gz")
	}},
}

// ByContent detects the compression format of r from its first bytes, and returns the
// decompressed content. It passes uncompressed input through, and rejects input that is
// compressed twice.
func ByContent(r io.Reader) (io.Reader, error) {
	packed := bufio.NewReader(r)
	decode, err := decoderOf(packed)
	if decode == nil {
		return packed, err
	}
	content, err := decode(packed)
	if err != nil {
		return nil, err
	}
	plain := bufio.NewReaderSize(content, 64<<10)
	// libarchive would decompress the content again, and so would read other bytes than the caller.
	inner, err := decoderOf(plain)
	if inner != nil {
		return nil, errors.New("compressed twice")
	}
	return plain, err
}

// decoderOf returns the decoder for the first bytes of r, or nil if r is not compressed.
func decoderOf(r *bufio.Reader) (decoder, error) {
	const longest = 16
	head, err := r.Peek(longest)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	begin := fmt.Sprintf("%x", head)
	for _, method := range byContent {
		if method.begin.MatchString(begin) {
			return method.decode, nil
		}
	}
	return nil, nil
}

func newBzip2(r *bufio.Reader) (io.Reader, error) { return decompress.Bzip2(r) }
func newLZ4(r *bufio.Reader) (io.Reader, error)   { return lz4.NewReader(r), nil }
func newLZMA(r *bufio.Reader) (io.Reader, error)  { return decompress.Indexes.LZMA(r) }
func newXZ(r *bufio.Reader) (io.Reader, error)    { return decompress.Indexes.XZ(r) }
func newZstd(r *bufio.Reader) (io.Reader, error)  { return decompress.Indexes.Zstd(r) }

// newGzip decompresses one or more gzip members, optionally followed by zero padding.
func newGzip(r *bufio.Reader) (io.Reader, error) {
	member, err := gzip.NewReader(r)
	if err != nil {
		return nil, err
	}
	member.Multistream(false)
	return &concatReader{current: member, next: func() (io.Reader, error) {
		if err := detectEnd(r); err != nil {
			return nil, err
		}
		err := member.Reset(r)
		member.Multistream(false)
		return member, err
	}}, nil
}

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

// Constants of the format of Unix compress(1). Each code below lzwClear stands for one
// byte, and lzwClear resets the table.
const (
	lzwClear    = 256
	lzwMinWidth = 9 // bits
	lzwMaxWidth = 16
)

// lzw reads files that end in .Z. Package compress/lzw cannot read them, because its codes have at most 12 bits.
type lzw struct {
	r               *bufio.Reader
	width, maxWidth int
	// table has the strings by their codes: each string is an earlier string and one more byte.
	table    []lzwString
	previous int // the code before the current code; -1 at the start
	out      []byte
}

// lzwString is a string in the table: the string with the code prefix, followed by the byte
// last. first is its first byte.
type lzwString struct {
	prefix      uint16
	first, last byte
}

func newLZW(r *bufio.Reader) (io.Reader, error) {
	head, err := readExactly(r, 3)
	if err != nil {
		return nil, err
	}
	const clearable = 0x80 // the flag for block mode, which permits lzwClear; every version since 1985 sets it
	z := &lzw{r: r, maxWidth: int(head[2]) - clearable, table: make([]lzwString, lzwClear+1)}
	if z.maxWidth <= lzwMinWidth || z.maxWidth > lzwMaxWidth {
		return nil, damaged("compress", "written with unusual options")
	}
	for c := range lzwClear {
		z.table[c] = lzwString{first: byte(c), last: byte(c)}
	}
	z.clearTable()
	return &concatReader{next: z.decodeGroup}, nil
}

func (z *lzw) clearTable() {
	z.width = lzwMinWidth
	z.table = z.table[:lzwClear+1]
	z.previous = -1
}

// decodeGroup decodes the next eight codes, or fewer at the end of the file. All codes of a group have the same width.
func (z *lzw) decodeGroup() (io.Reader, error) {
	// Eight codes take z.width bytes. The two spare bytes let the loop always load three
	// bytes.
	var group [lzwMaxWidth + 2]byte
	n, err := io.ReadFull(z.r, group[:z.width])
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, err
	}
	z.out = z.out[:0]
	for bit := 0; bit+z.width <= 8*n; bit += z.width {
		at := group[bit/8:]
		threeBytes := int(at[0]) | int(at[1])<<8 | int(at[2])<<16
		code := threeBytes >> (bit % 8) & (1<<z.width - 1)
		// compress clears the table only when the codes have their maximum width. After an
		// earlier lzwClear, libarchive would continue at a different position than other
		// readers, so decodeCode refuses that code.
		if code == lzwClear && z.width == z.maxWidth {
			z.clearTable()
			break // the rest of the group is padding
		}
		if err := z.decodeCode(code); err != nil {
			return nil, err
		}
	}
	if len(z.table) == 1<<z.width && z.width < z.maxWidth {
		z.width++
	}
	return bytes.NewReader(z.out), nil
}

// decodeCode adds the next string to the table, and appends the string of a code to the output.
func (z *lzw) decodeCode(code int) error {
	if z.previous >= 0 && len(z.table) < 1<<z.maxWidth {
		// The new string is the previous string, followed by the first byte of this code's string. The code
		// may stand for the new string itself, which begins like the previous string.
		first := z.table[z.previous].first
		added := lzwString{prefix: uint16(z.previous), first: first, last: first}
		if code < len(z.table) {
			added.last = z.table[code].first
		}
		z.table = append(z.table, added)
	}
	if code >= len(z.table) || code == lzwClear {
		return damaged("compress", "unknown code")
	}
	z.previous = code
	begin := len(z.out)
	for ; code > lzwClear; code = int(z.table[code].prefix) {
		z.out = append(z.out, z.table[code].last)
	}
	z.out = append(z.out, byte(code))
	slices.Reverse(z.out[begin:])
	return nil
}

// concatReader concatenates the readers that next returns, like a lazy [io.MultiReader]. It
// stops when next returns an error; [io.EOF] marks the regular end.
type concatReader struct {
	next func() (io.Reader, error)

	current io.Reader
	err     error
}

func (p *concatReader) Read(buffer []byte) (int, error) {
	for p.err == nil && len(buffer) > 0 {
		if p.current == nil {
			p.current, p.err = p.next()
			continue
		}
		n, err := p.current.Read(buffer)
		if err == io.EOF {
			p.current = nil
		} else {
			p.err = err
		}
		if n > 0 {
			return n, nil
		}
	}
	return 0, p.err
}

// maxPadding bounds the zeros after a compressed file, in bytes. bsdtar fills up a record of
// 10 KiB when it writes to a pipe.
const maxPadding = 1 << 20

// detectEnd returns [io.EOF] if r is empty or holds only zero padding of at most maxPadding
// bytes. It returns nil if a nonzero byte comes next, which may begin another stream.
// Anything else is an error.
func detectEnd(r *bufio.Reader) error {
	next, err := r.Peek(1)
	if err != nil {
		return err
	}
	if next[0] != 0 {
		return nil
	}
	rest, err := io.ReadAll(io.LimitReader(r, maxPadding+1))
	if err != nil {
		return err
	}
	if len(rest) > maxPadding || len(bytes.Trim(rest, "\x00")) > 0 {
		return errors.New("data after the compressed stream")
	}
	return io.EOF
}

// readExactly reads n bytes. It never returns [io.EOF], because the caller would take that for the regular end.
func readExactly(r io.Reader, n int) ([]byte, error) {
	data := make([]byte, n)
	_, err := io.ReadFull(r, data)
	if errors.Is(err, io.EOF) {
		return nil, io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}
	return data, nil
}

// damaged returns an error about a corrupt stream of the compression format method.
func damaged(method, what string) error { return fmt.Errorf("%s: %s", method, what) }
