// Package derive computes the values that rebuilders vote on beside a built file
// (docs/spec/derived-values.md), and says which of them a request should ask for. A
// [SignedFile] puts the signatures over these values into a file, and checks them there.
package derive

import (
	"bytes"
	"errors"
	"io"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/efi"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
)

// errSigned keeps a signature from being made that could never be attached.
var errSigned = errors.New("it is signed already; the build must leave it unsigned")

// Value returns what d derives from a built file, or nil if it has no such value. d is from [Rules.For].
// The value may still read from r. The error says what is wrong with the file, unless r has failed.
func Value(d attest.Derivation, r io.ReaderAt, file attest.Artifact) (io.Reader, error) {
	switch d {
	case attest.DeriveAuthenticode:
		return efiValue(r, file.Size)
	case attest.DeriveRPMHeader:
		return rpmHeader(r, file.Size)
	default:
		text, err := packaging.Relations(r, file.Size, file.Kind)
		return bytes.NewReader(text), err
	}
}

func efiValue(r io.ReaderAt, size int64) (io.Reader, error) {
	if !efi.Is(r, size) {
		return nil, nil
	}
	program, err := efi.Read(r, size)
	if err != nil {
		return nil, err
	}
	if len(program.Signatures()) > 0 {
		return nil, errSigned
	}
	digest, err := program.Digest()
	return bytes.NewReader(digest[:]), err
}

func rpmHeader(r io.ReaderAt, size int64) (io.Reader, error) {
	pkg, err := rpmfile.Read(r, size)
	if err != nil {
		return nil, err
	}
	if len(pkg.Signatures()) > 0 {
		return nil, errSigned
	}
	// A header that names another payload would get a signature for files that nobody built.
	return pkg.Header(), pkg.CheckPayload()
}
