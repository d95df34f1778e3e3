// Package derive computes derived values, which rebuilders vote on in addition to a built
// file (docs/spec/derived-values.md): the Authenticode digest of an EFI program, the header
// of an rpm package, and the relations (dependencies and similar fields) of a Debian or
// pacman package. The package also determines which of these values a request should
// include.
//
// [SignedFile] embeds the signatures over a digest or header in the file, and checks
// embedded signatures.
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

// errSigned rejects a file that is already signed, because a new signature could not be
// attached to it.
var errSigned = errors.New("it is signed already; the build must leave it unsigned")

// Value returns the value that d derives from the built file in r, or nil if the file has
// no such value. d must come from [Rules.For]. The returned reader may read from r. An
// error describes a defect of the file, unless reading r failed.
func Value(d attest.Derivation, r io.ReaderAt, file attest.Artifact) (io.Reader, error) {
	switch d {
	case attest.DeriveAuthenticode:
		return efiValue(r, file.Size)
	case attest.DeriveRPMHeader:
		return rpmHeader(r, file.Size)
	default:
		// The remaining derivation is attest.DeriveRelations.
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
