package efi

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
)

// Signed returns the program with these PKCS #7 signatures in place of any that it has, and with a
// new checksum. It does not verify them.
func (p *Program) Signed(signatures ...[]byte) (io.Reader, error) {
	table := encodeTable(signatures)
	if len(table) == 0 || len(table) > MaxTable {
		return nil, malformed("its certificate table would have %d bytes, 1 to %d allowed", len(table), MaxTable)
	}
	if _, err := parseTable(table); err != nil {
		return nil, err
	}
	le := binary.LittleEndian
	// The data directory's entry for the table holds its file offset and its size.
	entry := le.AppendUint32(le.AppendUint32(nil, uint32(aligned(p.end))), uint32(len(table)))
	var sum checksum
	if _, err := io.Copy(&sum, p.withFields(make([]byte, checksumSize), entry, table)); err != nil {
		return nil, fmt.Errorf("reading the EFI program: %w", err)
	}
	return p.withFields(le.AppendUint32(nil, sum.value()), entry, table), nil
}

// checksum is the PE checksum: the ones' complement sum of all 16-bit words, plus the length of the file.
type checksum struct{ sum, length uint64 }

// Write implements [io.Writer].
func (c *checksum) Write(data []byte) (int, error) {
	for _, b := range data {
		// Words are little-endian, so a byte at an odd offset is the high byte.
		c.sum += uint64(b) << (c.length % 2 * 8)
		c.length++
	}
	return len(data), nil
}

func (c *checksum) value() uint32 {
	sum := c.sum
	// Add the carries back in.
	for sum > math.MaxUint16 {
		sum = sum&math.MaxUint16 + sum>>16
	}
	return uint32(sum + c.length)
}
