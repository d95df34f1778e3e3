package repoindex

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// ErrMalformed is wrapped by errors about an index that is damaged, or that clients could
// read in different ways. Do not try the same index again.
var ErrMalformed = errors.New("malformed repository index")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrMalformed, fmt.Errorf(format, args...))
}

// Entry is one package in an index. A client installs the file with this digest, even if the
// entry gives it the name of another package. So check all fields, not only the digest.
type Entry struct {
	List          string // name of the Packages file, as in the Release file; empty for pacman
	Name          string
	Version       string
	Architecture  string
	Source        string // source package, or pacman's pkgbase
	SourceVersion string
	File          string // path below the root of the repository
	Size          int64  // bytes
	SHA256        attest.Digest
	SHA512        attest.Digest512 // zero if the entry has none

	// Served is zero, except in an index for dnf and zypper. Their packages contain a signature, so SHA256 is
	// there the digest of the file as it was built, and Served is the digest of the file that clients download.
	Served attest.Digest
	// HasSignature says that the entry contains a signature of the package. pacman then checks
	// this signature, and not SHA256.
	HasSignature bool
	// HasFileList says that the entry of a pacman database has a list of the package's files,
	// as in NAME.files.
	HasFileList bool
	// Irregular is empty, or says why no decision can cover this entry: its name has capitals,
	// for example, or its file name has an escape such as %3a. The other fields are then filled
	// as the client reads them. They may hold any text, so do not use them as a path or as an
	// argument of a program.
	Irregular string
	// Relations is the text of docs/spec/relations.md. If the entry is correct, packaging.Relations
	// returns the same text for the package file.
	Relations string
	// Text is set by [Release.ReadAgain] for most entries, and for every entry of an rpm package. An entry
	// whose Text is zero cannot be recalled.
	Text TextID
}

// Limits of the text in an entry, in bytes.
const (
	maxWord = 512  // name, version, architecture, source and its version
	maxPath = 4096 // PATH_MAX
)

// markIrregular notes why no decision can cover the entry. It keeps the first reason, and ignores a nil reason.
func (e *Entry) markIrregular(what string, reason error) {
	if reason != nil && e.Irregular == "" {
		e.Irregular = what + " " + reason.Error()
	}
}

// setSize reads the size. A bad size only makes the entry irregular, because clients install the file
// with the digest even if they know no size.
func (e *Entry) setSize(text []byte) {
	size, err := parseSize(text)
	if err == nil && size == 0 {
		err = errors.New("is missing or zero")
	}
	e.Size = size
	e.markIrregular("size", err)
}

// setSHA512 reads the SHA-512, which an entry need not have.
func (e *Entry) setSHA512(text []byte) {
	if len(text) == 0 {
		return
	}
	if err := e.SHA512.UnmarshalText(text); err != nil {
		e.SHA512 = attest.Digest512{}
		e.markIrregular("SHA512", errors.New("is not 128 hexadecimal digits in lower case"))
	}
}

// setSHA256 reads the digest. Without it nobody can tell whether the file is withdrawn.
func (e *Entry) setSHA256(text []byte) error {
	if err := e.SHA256.UnmarshalText(text); err != nil {
		// A digest with capitals is still read, so that the caller can compare it with withdrawals.
		if err := e.SHA256.UnmarshalText(bytes.ToLower(text)); err != nil {
			e.SHA256 = attest.Digest{}
		}
		e.markIrregular("SHA256", errors.New("has capitals, so it matches no file for clients"))
	}
	if e.SHA256.IsZero() {
		return fmt.Errorf("package %.80q has no SHA256 of 64 hexadecimal digits, so withdrawals cannot be checked", e.Name)
	}
	return nil
}
