package derive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/efi"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
)

// ErrOtherFormat means that a file's format does not support attached signatures.
var ErrOtherFormat = errors.New("it is neither an EFI program nor an rpm package")

// SignedFile is an EFI program or an rpm package, signed or not. These formats embed their
// signatures. A signature is not over the whole file, but over a value that is derived from
// it: the Authenticode digest, or the rpm header.
type SignedFile struct {
	// Derivation is the kind of the derived value.
	Derivation attest.Derivation
	Signatures [][]byte // not verified

	value *io.SectionReader
	// Exactly one of these is set.
	program *efi.Program
	rpm     *rpmfile.Package
}

// ReadSigned parses f without moving its offset. f must stay open while the result is in
// use. It returns [ErrOtherFormat] if f begins neither like an rpm package nor with
// [efi.Magic], and another error if f is unreadable or is not a valid package or EFI
// program.
func ReadSigned(f *os.File) (*SignedFile, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if rpmfile.Is(f, info.Size()) {
		return readPackage(f, info.Size())
	}
	// Test only the magic number instead of calling efi.Is, so that a program that ends
	// within its first headers is reported as truncated.
	magic := make([]byte, len(efi.Magic))
	if _, err := f.ReadAt(magic, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if string(magic) != efi.Magic {
		return nil, ErrOtherFormat
	}
	return readProgram(f, info.Size())
}

func readPackage(r io.ReaderAt, size int64) (*SignedFile, error) {
	p, err := rpmfile.Read(r, size)
	if err != nil {
		return nil, err
	}
	if err := p.CheckPayload(); err != nil {
		return nil, err
	}
	return &SignedFile{Derivation: attest.DeriveRPMHeader, Signatures: p.Signatures(), value: p.Header(), rpm: p}, nil
}

func readProgram(r io.ReaderAt, size int64) (*SignedFile, error) {
	p, err := efi.Read(r, size)
	if err != nil {
		return nil, err
	}
	digest, err := p.Digest()
	if err != nil {
		return nil, err
	}
	value := io.NewSectionReader(bytes.NewReader(digest[:]), 0, int64(len(digest)))
	return &SignedFile{Derivation: attest.DeriveAuthenticode, Signatures: p.Signatures(), value: value, program: p}, nil
}

// Value returns the derived value.
func (f *SignedFile) Value() io.Reader { return io.NewSectionReader(f.value, 0, f.value.Size()) }

// Room returns the maximum number of signatures that [SignedFile.Signed] can attach.
func (f *SignedFile) Room() int {
	if f.rpm != nil {
		return 1
	}
	return efi.MaxSignatures
}

// Signed returns the content of f with signatures attached. f must be unsigned, and there
// must be 1 to [SignedFile.Room] signatures.
func (f *SignedFile) Signed(signatures []evidence.EmbeddedSignature) (io.Reader, error) {
	if f.rpm != nil {
		return f.rpm.Signed(signatures[0].Data)
	}
	var all [][]byte
	for _, s := range signatures {
		all = append(all, s.Data)
	}
	return f.program.Signed(all...)
}

// LooksAttached reports whether a signature in f has the form that a reprosign signer
// produces. It is only a hint, and does not authenticate the file.
func (f *SignedFile) LooksAttached() bool {
	return slices.ContainsFunc(f.Signatures, func(s []byte) bool {
		if f.rpm != nil {
			_, err := evidence.DecisionNamed(s)
			return err == nil
		}
		_, err := authenticode.Open(s)
		return err == nil
	})
}

// Check verifies that f is the artifact called name in the release's decision, with at
// least one signature from the evidence attached and with no other change, except to the
// checksum and the final zero padding of an EFI program. An empty name matches any artifact.
// The result lists the signatures that f contains. A mismatch wraps [evidence.ErrNotVerified].
func (f *SignedFile) Check(report *evidence.Report, name string) (*evidence.Embedded, error) {
	decided, err := report.CheckDerived(name, f.Derivation, f.Value())
	if err != nil {
		return nil, err
	}
	if len(f.Signatures) == 0 {
		return nil, notVerified(errors.New("the file has none"))
	}
	found := &evidence.Embedded{File: decided.File}
	unused := decided.Signatures
	for n, data := range f.Signatures {
		i := slices.IndexFunc(unused, func(s evidence.EmbeddedSignature) bool { return bytes.Equal(s.Data, data) })
		if i < 0 {
			return nil, notVerified(fmt.Errorf("signature %d in %q is not one that the evidence has for this file, or is repeated", n+1, artifactname.Short(decided.File.Name)))
		}
		found.Signatures = append(found.Signatures, unused[i])
		unused = slices.Delete(unused, i, i+1)
	}
	if f.rpm == nil {
		return found, nil // the Authenticode digest covers everything else except the PE checksum
	}
	unsigned, err := f.rpm.Unsigned()
	if err != nil {
		return nil, notVerified(err)
	}
	if _, err := report.CheckFile(decided.File.Name, unsigned); err != nil {
		return nil, fmt.Errorf("%w (compared without its signature)", err)
	}
	return found, nil
}

func notVerified(err error) error {
	return fmt.Errorf("%w: attached signature: %w", evidence.ErrNotVerified, err)
}

// HasSignatureFor reports whether the release's decision has an Authenticode digest or an
// rpm header for file, and so provides for a signature that can be attached to it.
func HasSignatureFor(report *evidence.Report, file string) bool {
	return slices.ContainsFunc(report.Decision.Artifacts, func(a attest.Agreed) bool {
		return a.Name == attest.DeriveAuthenticode.NameFor(file) || a.Name == attest.DeriveRPMHeader.NameFor(file)
	})
}

// Allowed reports whether the release's policy permitted its request to include the
// derivation d.
func Allowed(report *evidence.Report, d attest.Derivation) bool {
	suite, err := report.Policy.Suite(report.Request.Suite)
	return err == nil && slices.Contains(report.Policy.Derivations(suite), d)
}
