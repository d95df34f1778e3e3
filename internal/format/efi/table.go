package efi

import (
	"bytes"
	"debug/pe"
	"encoding/asn1"
	"encoding/binary"
	"io"
)

// The certificate table holds the signatures of an EFI program. Each entry is a
// WIN_CERTIFICATE: its length, its revision and type, and a signature.
const (
	certificateHeaderSize = 8
	certificateType       = "\x00\x02\x02\x00" // revision 2.0, PKCS #7 SignedData
	alignment             = 8                  // of the table and of each entry
)

func aligned(n int64) int64 { return (n + alignment - 1) / alignment * alignment }

// padding returns the zeros that follow n bytes.
func padding(n int64) []byte { return make([]byte, aligned(n)-n) }

// readTable returns the signatures in the certificate table that entry locates. The table
// must end the file: wherever the table is, firmware omits that many bytes from the end of
// the file when it hashes, so any bytes after the table would make it hash the wrong range.
func readTable(file *io.SectionReader, entry pe.DataDirectory, sectionsEnd int64) ([][]byte, error) {
	at := int64(entry.VirtualAddress)
	size := int64(entry.Size)
	switch {
	case size == 0 || size > MaxTable:
		return nil, malformed("its certificate table has %d bytes, 1 to %d allowed", size, MaxTable)
	case at < sectionsEnd:
		return nil, malformed("its certificate table overlaps the headers or a section")
	case at%alignment != 0 || size%alignment != 0:
		return nil, malformed("its certificate table is not aligned to %d bytes", alignment)
	case at+size < file.Size():
		return nil, malformed("%d bytes follow its certificate table", file.Size()-at-size)
	}
	table := make([]byte, size)
	if err := readAt(file, at, "the certificate table", table); err != nil {
		return nil, err
	}
	return parseTable(table)
}

// parseTable splits a certificate table into its signatures. The length of table must be a
// multiple of alignment.
func parseTable(table []byte) (signatures [][]byte, err error) {
	for len(table) > 0 {
		n := len(signatures) + 1
		length := int64(binary.LittleEndian.Uint32(table))
		switch {
		case n > MaxSignatures:
			return nil, malformed("its certificate table has more than %d entries", MaxSignatures)
		case length <= certificateHeaderSize || length > int64(len(table)):
			return nil, malformed("entry %d of its certificate table has the impossible length %d", n, length)
		case !bytes.HasSuffix(table[:certificateHeaderSize], []byte(certificateType)):
			return nil, malformed("entry %d of its certificate table is not a PKCS #7 signature", n)
		case !bytes.HasPrefix(table[length:], padding(length)):
			return nil, malformed("entry %d of its certificate table is not padded with zeros", n)
		}
		signatures = append(signatures, withoutPadding(table[certificateHeaderSize:length]))
		table = table[aligned(length):]
	}
	return signatures, nil
}

// withoutPadding removes the zero padding that some tools count as part of an entry. It
// keeps any other data after the DER value, so that such an entry cannot match a valid
// signature.
func withoutPadding(entry []byte) []byte {
	var value asn1.RawValue
	if rest, err := asn1.Unmarshal(entry, &value); err == nil && bytes.Equal(rest, padding(int64(len(value.FullBytes)))) {
		return value.FullBytes
	}
	return entry
}

func encodeTable(signatures [][]byte) (table []byte) {
	for _, s := range signatures {
		table = binary.LittleEndian.AppendUint32(table, uint32(certificateHeaderSize+len(s)))
		table = append(table, certificateType...)
		table = append(table, s...)
		table = append(table, padding(int64(len(s)))...)
	}
	return table
}
