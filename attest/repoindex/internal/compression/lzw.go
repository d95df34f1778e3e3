package compression

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"
)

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
