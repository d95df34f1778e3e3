package rpmfile

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// Limits of a package in a repository, in bytes. [Scan] holds both headers in memory.
const (
	MaxListedSize            = 2 << 30
	maxListedHeader          = 32 << 20
	maxListedSignatureHeader = 8 << 20
)

// ErrUnsigned means that a package has no signature, so that clients would refuse to
// install it.
var ErrUnsigned = errors.New("the rpm package has no signature")

// Scanned is the result of reading a whole package with [Scan].
type Scanned struct {
	rpmindex.Package

	// Path is the package's place in a repository, without the name of its file. It
	// contains the digests of the main header and of the file as it was built, before
	// reprosign signed it.
	Path     pkgname.RPMPath
	IsSigned bool // by reprosign or by another program; no signature is verified

	head *Package // only the lead and the two headers
}

// Describe reads only the headers of a package. The result lacks the size and the digest of the file.
func Describe(r io.Reader) (rpmindex.Package, error) {
	s, err := scanHead(r)
	if err != nil {
		return rpmindex.Package{}, err
	}
	return s.Package, nil
}

// Scan reads a package once, from its first byte to its last. It hashes the payload, and does not unpack it.
func Scan(r io.Reader) (*Scanned, error) {
	s, err := scanHead(r)
	if err != nil {
		return nil, err
	}
	builtHead, err := s.findSigner()
	if err != nil {
		return nil, err
	}
	// served is the digest of the whole file, as clients download it. built is the digest
	// of the file without reprosign's signature, on which the rebuilders voted.
	header, served, built, payload := sha256.New(), sha256.New(), sha256.New(), sha256.New()
	if _, err := io.Copy(header, s.head.Header()); err != nil {
		return nil, err
	}
	if _, err := io.Copy(served, s.head.readerFrom(0)); err != nil {
		return nil, err
	}
	if _, err := io.Copy(built, builtHead); err != nil {
		return nil, err
	}
	payloadSize, err := io.Copy(io.MultiWriter(served, built, payload), io.LimitReader(r, MaxListedSize))
	if err != nil {
		return nil, fmt.Errorf("reading the rpm payload: %w", err)
	}
	s.Size = s.HeaderEnd + payloadSize
	if s.Size > MaxListedSize {
		return nil, errTooLarge
	}
	s.SHA256 = attest.Digest(served.Sum(nil))
	s.Path.Built = attest.Digest(built.Sum(nil))
	s.Path.Header = attest.Digest(header.Sum(nil))
	if s.head.payloadSHA256 == "" {
		return s, nil // Packages from rpm before 4.14 protect their payload in another way.
	}
	if err := s.head.comparePayload(payload.Sum(nil)); err != nil {
		return nil, err
	}
	return s, nil
}

var errTooLarge = fmt.Errorf("the rpm package has more than %d GiB, which is the limit for a repository", MaxListedSize>>30)

// scanHead reads and parses everything before the payload: the lead, the signature header
// and the main header.
func scanHead(r io.Reader) (*Scanned, error) {
	head, err := readHeadBytes(r)
	if err != nil {
		return nil, err
	}
	p, err := readHeaders(bytes.NewReader(head), int64(len(head)))
	if err != nil {
		return nil, err
	}
	p.payloadSHA256, err = payloadDigest(p.header)
	if err != nil && !errors.Is(err, errNoPayloadDigest) {
		return nil, fmt.Errorf("reading the rpm header: %w", err)
	}
	kind := packaging.KindOf(p.file, p.file.Size())
	metadata, err := readMetadata(p.header, kind == packaging.RPM)
	if err != nil {
		return nil, fmt.Errorf("reading the rpm header: %w", err)
	}
	return &Scanned{Package: metadata, head: p}, nil
}

// readHeadBytes returns the bytes before the payload. It allocates memory only as data
// arrives, not from the sizes that the headers claim.
func readHeadBytes(r io.Reader) ([]byte, error) {
	var head bytes.Buffer
	take := func(size int64) error {
		_, err := io.CopyN(&head, r, size)
		if errors.Is(err, io.EOF) {
			return errTruncated
		}
		return err
	}
	takeHeader := func(limit int64) error {
		if err := take(introSize); err != nil {
			return err
		}
		intro := head.Bytes()[head.Len()-introSize:]
		// The intro ends with the number of entries and the size of the data.
		size := int64(binary.BigEndian.Uint32(intro[8:]))*entrySize + int64(binary.BigEndian.Uint32(intro[12:]))
		if size > limit {
			return fmt.Errorf("it is damaged or too large: %d bytes, at most %d allowed", size, limit)
		}
		return take(size)
	}
	// A truncated lead is not reported here: a short file of another kind gets errNotRPM,
	// and a short rpm fails at its signature header.
	err := take(leadSize)
	if err != nil && !errors.Is(err, errTruncated) {
		return nil, err
	}
	if !bytes.HasPrefix(head.Bytes(), []byte(leadMagic)) {
		return nil, errNotRPM
	}
	if err := takeHeader(maxListedSignatureHeader); err != nil {
		return nil, fmt.Errorf("reading the rpm signature header: %w", err)
	}
	padding := (headerAlignment - head.Len()%headerAlignment) % headerAlignment
	if err := take(int64(padding)); err != nil {
		return nil, fmt.Errorf("reading the rpm signature header: %w", err)
	}
	if err := takeHeader(maxListedHeader); err != nil {
		return nil, fmt.Errorf("reading the rpm header: %w", err)
	}
	return head.Bytes(), nil
}

// findSigner sets s.IsSigned and, for a reprosign signature, s.Path.Certificate. It returns
// the lead and headers without that signature.
//
// The signature must be exactly where reprosign attach writes it. Otherwise the file could
// contain bytes that nobody has built, and still pass as the built file.
func (s *Scanned) findSigner() (builtHead io.Reader, _ error) {
	signatures := s.head.Signatures()
	s.IsSigned = len(signatures) > 0
	if slices.ContainsFunc(signatures, isNotOpenPGP) {
		return nil, errors.New("the rpm package has a signature that is not OpenPGP")
	}
	if !slices.ContainsFunc(signatures, namesDecision) {
		return s.head.readerFrom(0), nil
	}
	builtHead, err := s.head.Unsigned()
	if err != nil {
		return nil, fmt.Errorf("%w; start from the file as it was built", err)
	}
	parsed, err := openpgp.ParseSignature(signatures[0])
	if err != nil {
		return nil, err
	}
	s.Path.Certificate = parsed.IssuerFingerprint
	return builtHead, nil
}

// isNotOpenPGP reports whether signature lacks the high bit in its first byte, which every
// OpenPGP packet has.
func isNotOpenPGP(signature []byte) bool { return len(signature) == 0 || signature[0] < 0x80 }

// namesDecision reports whether signature contains the name of reprosign's evidence
// notation, which points to the signer's decision in the log. That marks it as a reprosign
// signature. The notation is signed, so re-encoding the signature cannot hide it.
func namesDecision(signature []byte) bool {
	return bytes.Contains(signature, []byte(evidence.NotationEvidence))
}

// LinesAs returns the package's index entries for the case that its file is called fileName
// in the repository.
func (s *Scanned) LinesAs(fileName string) (rpmindex.Lines, error) {
	at := s.Path
	at.FileName = fileName
	return s.Lines(at)
}

// VerifySignature verifies the package's reprosign signature with c, which should be the
// certificate that s.Path names.
func (s *Scanned) VerifySignature(c *openpgp.Certificate) error {
	if s.Path.Certificate == "" {
		return errors.New("the rpm package has no signature of reprosign")
	}
	_, err := openpgp.Verify(c, s.head.Signatures()[0], s.head.Header())
	return err
}

// ErrOtherEntry means that an index entry does not match its package.
var ErrOtherEntry = errors.New("its entry in the index is not what reprosign publish writes for this file")

// ScanListed scans r, the file of the index entry e. It fails unless the package has a
// signature, which it does not verify, and yields exactly the index lines of e. The lines
// contain the size, the digest and the path of the file. The path has the digest of the
// built file, so the lines also tie the package to that file.
func ScanListed(e repoindex.Entry, r io.Reader) (*Scanned, error) {
	if e.Size > MaxListedSize {
		return nil, errTooLarge
	}
	s, err := Scan(r)
	if err != nil {
		return nil, err
	}
	if !s.IsSigned {
		return nil, ErrUnsigned
	}
	lines, err := s.LinesAs(path.Base(e.File))
	if err != nil {
		return nil, err
	}
	// e.Text is the hash of the entry's lines in the index.
	if lines.ID() != e.Text {
		return nil, ErrOtherEntry
	}
	return s, nil
}
