// Package efi computes the Authenticode digest of an EFI program, and reads and writes its
// signatures (docs/spec/efi.md). Start with [Read]. Memory use is bounded regardless of the
// file's size.
//
// Rebuilders vote on the digest, so the set of accepted files and their digests must never
// change. The package therefore uses only the struct types of [debug/pe]. That package's
// parser is not meant for hostile input, loads all symbols, and accepts different machine
// types from one version of Go to the next.
package efi

import (
	"bytes"
	"crypto/sha256"
	"debug/pe"
	"errors"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/attest"
)

// Magic begins every EFI program, and programs for DOS and Windows too.
const Magic = "MZ"

// The limits of a program. Sizes are in bytes.
const (
	MaxHeaders    = 1 << 20 // all that precedes the first section
	MaxSections   = 4096
	MaxTable      = 1 << 20 // the certificate table, which holds the signatures
	MaxSignatures = 16
	MaxSize       = 1<<32 - 2*MaxTable // excluding the table; leaves room for it within 32-bit offsets
)

// ErrMalformed is wrapped by the errors about the content of a file.
var ErrMalformed = errors.New("invalid EFI program")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
}

// Program is an EFI program for which firmware and signing tools all compute the same digest.
type Program struct {
	// the whole file
	file *io.SectionReader
	// offset of the PE checksum
	checksumAt int64
	entryAt    int64 // offset of the directory entry for the certificate table
	end        int64 // where that table begins, or else where the file ends
	signatures [][]byte
}

// Is reports whether r is a PE image with an EFI subsystem. It does not check the file
// beyond the Subsystem field.
func Is(r io.ReaderAt, size int64) bool {
	_, err := findHeader(io.NewSectionReader(r, 0, size))
	return err == nil
}

// Read checks the layout of a signed or unsigned program. It verifies no signature. The methods of
// the result read from r.
func Read(r io.ReaderAt, size int64) (*Program, error) {
	file := io.NewSectionReader(r, 0, size)
	h, err := readHeaders(file)
	if err != nil {
		return nil, err
	}
	sectionsEnd, err := h.checkSections(size)
	if err != nil {
		return nil, err
	}
	p := &Program{file: file, checksumAt: h.checksumAt, entryAt: h.entryAt, end: size}
	if h.table != (pe.DataDirectory{}) {
		p.end = int64(h.table.VirtualAddress)
		if p.signatures, err = readTable(file, h.table, sectionsEnd); err != nil {
			return nil, err
		}
	}
	if p.end > MaxSize {
		return nil, malformed("it has %d bytes, at most %d allowed", p.end, int64(MaxSize))
	}
	return p, nil
}

// Signatures returns the entries of the certificate table, without their padding. It is empty for
// an unsigned program.
func (p *Program) Signatures() [][]byte { return p.signatures }

// Digest returns the Authenticode digest. Signing does not change it.
func (p *Program) Digest() (attest.Digest, error) {
	h := sha256.New()
	n, err := io.Copy(h, p.withFields(nil, nil, nil))
	// A short read means that the file has shrunk since Read.
	if err == nil && n != aligned(p.end)-checksumSize-entrySize {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return attest.Digest{}, fmt.Errorf("hashing the EFI program: %w", err)
	}
	return attest.Digest(h.Sum(nil)), nil
}

// withFields returns the padded program with checksum, entry and table in place of the
// three parts that the digest omits: the PE checksum, the certificate table's directory
// entry, and the table itself. A nil argument removes the part.
func (p *Program) withFields(checksum, entry, table []byte) io.Reader {
	part := func(from, to int64) io.Reader { return io.NewSectionReader(p.file, from, to-from) }
	return io.MultiReader(
		part(0, p.checksumAt), bytes.NewReader(checksum),
		part(p.checksumAt+checksumSize, p.entryAt), bytes.NewReader(entry),
		part(p.entryAt+entrySize, p.end), bytes.NewReader(padding(p.end)), bytes.NewReader(table),
	)
}
