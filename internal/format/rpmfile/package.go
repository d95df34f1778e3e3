// Package rpmfile locates the header of an rpm package, and inserts and removes the OpenPGP
// signature over it (docs/spec/rpm.md). [Scan] reads a package for the index of a
// repository.
//
// An rpm file consists of a lead, a signature header, the main header and the payload. The
// signature is stored in the signature header and covers the main header, which contains
// the digest of the payload.
//
// The package does not use go-rpmutils. That library stores only RSA signatures, and only
// together with a second signature over the payload. It also drops bytes that it does not
// understand, which would hide a change.
package rpmfile

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

const (
	leadMagic = "\xed\xab\xee\xdb"
	leadSize  = 96
)

// Tags of the main header.
const (
	// tagImmutable marks the signed region, which must be the whole header.
	tagImmutable     = 63
	tagPayloadSHA256 = 5092
)

var (
	// ErrSigned means that a package already has an OpenPGP signature.
	ErrSigned = errors.New("the rpm package is already signed")

	errTruncated       = errors.New("the file is truncated")
	errNotRPM          = errors.New("not an rpm package")
	errNoPayloadDigest = errors.New("it has no SHA-256 of the payload, so its signature would not cover the payload; build with rpm 4.14 or newer")
)

// Package is a binary or source rpm. It reads from its file, which must stay open and unchanged.
type Package struct {
	file          *io.SectionReader
	signatures    signatureHeader
	header        header
	payloadSHA256 string // hexadecimal, from the header
}

// Is reports whether a file begins like an rpm package, even if it is damaged further on.
func Is(r io.ReaderAt, size int64) bool {
	magic, err := readAt(io.NewSectionReader(r, 0, size), 0, int64(len(leadMagic)))
	return err == nil && string(magic) == leadMagic
}

// Read reads the two headers of a package. It refuses a package that a signature over the header
// would not protect. It does not read the payload; see [Package.CheckPayload].
func Read(r io.ReaderAt, size int64) (*Package, error) {
	p, err := readHeaders(r, size)
	if err != nil {
		return nil, err
	}
	p.payloadSHA256, err = payloadDigest(p.header)
	if err != nil {
		return nil, fmt.Errorf("reading the rpm header: %w", err)
	}
	return p, nil
}

func readHeaders(r io.ReaderAt, size int64) (*Package, error) {
	if !Is(r, size) {
		return nil, errNotRPM
	}
	file := io.NewSectionReader(r, 0, size)
	signatures, end, err := readSignatureHeader(file)
	if err != nil {
		return nil, fmt.Errorf("reading the rpm signature header: %w", err)
	}
	h, err := readHeader(file, end, tagImmutable, maxHeaderEntries, maxHeaderData)
	if err != nil {
		return nil, fmt.Errorf("reading the rpm header: %w", err)
	}
	return &Package{file: file, signatures: signatures, header: h}, nil
}

// payloadDigest returns the hexadecimal SHA-256 of the payload that the main header h
// states.
func payloadDigest(h header) (string, error) {
	isDigest := func(e entry) bool { return e.Tag == tagPayloadSHA256 }
	i := slices.IndexFunc(h.entries, isDigest)
	if i < 0 {
		return "", errNoPayloadDigest
	}
	e := h.entries[i]
	if e.Type != typeStrings || e.Count != 1 || slices.ContainsFunc(h.entries[i+1:], isDigest) {
		return "", errors.New("it must have exactly one SHA-256 of the payload")
	}
	// The value is 64 hexadecimal digits and a NUL. A truncated value fails the check of
	// its form below.
	text, err := readAt(h.data, int64(e.Offset), 2*sha256.Size+1)
	if err != nil && !errors.Is(err, errTruncated) {
		return "", err
	}
	digest, ended := strings.CutSuffix(string(text), "\x00")
	if _, err := hex.DecodeString(digest); err != nil || !ended {
		return "", errors.New("its digest of the payload is not a SHA-256")
	}
	return digest, nil
}

// Header returns the bytes over which rpm verifies a signature. Signing does not change them.
func (p *Package) Header() *io.SectionReader {
	return io.NewSectionReader(p.file, p.header.start, p.header.end-p.header.start)
}

// CheckPayload returns an error unless the data after the header has the SHA-256 that the
// header states.
func (p *Package) CheckPayload() error {
	h := sha256.New()
	if _, err := io.Copy(h, p.readerFrom(p.header.end)); err != nil {
		return fmt.Errorf("reading the rpm payload: %w", err)
	}
	return p.comparePayload(h.Sum(nil))
}

func (p *Package) comparePayload(digest []byte) error {
	if !strings.EqualFold(hex.EncodeToString(digest), p.payloadSHA256) {
		return errors.New("the rpm payload does not have the SHA-256 that the header states: the file is truncated or was changed")
	}
	return nil
}

// Signatures returns the OpenPGP signatures of all tags that can hold one, unparsed. rpm's
// format 6 stores the same signature under two tags, so consecutive duplicates are returned
// once.
func (p *Package) Signatures() [][]byte { return p.signatures.openPGP() }

// Signed returns the whole file with signature inserted, which must be a binary reprosign
// signature over [Package.Header]. It returns [ErrSigned] if the package already has a
// signature.
func (p *Package) Signed(signature []byte) (io.Reader, error) {
	if len(p.Signatures()) > 0 {
		return nil, ErrSigned
	}
	return p.Resigned(signature)
}

// Resigned is [Package.Signed], but first removes the signatures that the package has.
func (p *Package) Resigned(signature []byte) (io.Reader, error) {
	signed, err := p.signatures.withoutSignatures().withSignature(signature)
	if err != nil {
		return nil, err
	}
	return p.withSignatureHeader(signed), nil
}

// Unsigned returns the package without its signature. It fails unless [Package.Signed]
// would turn the result back into exactly this file, so the result and the signature
// account for every byte. An unsigned package is returned unchanged.
func (p *Package) Unsigned() (io.Reader, error) {
	signatures := p.Signatures()
	if len(signatures) == 0 {
		return p.readerFrom(0), nil
	}
	unsigned := p.signatures.withoutSignatures()
	again, err := unsigned.withSignature(signatures[0])
	if err != nil || !bytes.Equal(again.encode(), p.signatures.encode()) {
		return nil, errors.New("the rpm package has a signature that reprosign attach did not insert")
	}
	return p.withSignatureHeader(unsigned), nil
}

// withSignatureHeader returns the file with s as its signature header.
func (p *Package) withSignatureHeader(s signatureHeader) io.Reader {
	return io.MultiReader(io.NewSectionReader(p.file, 0, leadSize), bytes.NewReader(pad(s.encode(), headerAlignment)), p.readerFrom(p.header.start))
}

func (p *Package) readerFrom(offset int64) io.Reader {
	return io.NewSectionReader(p.file, offset, p.file.Size()-offset)
}
