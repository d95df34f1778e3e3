package repoindex

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// ErrMalformed indicates that an index is damaged, or that clients could parse it in
// different ways. Retrying with the same index does not help.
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

	// Served is set only in an index for dnf and zypper, whose packages have an embedded
	// signature. It is the digest of the signed file that clients download, while SHA256 is
	// the digest of the file as it was built.
	Served attest.Digest
	// HasSignature is true if the entry contains a signature of the package. pacman then
	// checks this signature instead of SHA256.
	HasSignature bool
	// HasFileList is true if the entry of a pacman database lists the package's files, as
	// in NAME.files.
	HasFileList bool
	// Irregular is empty for a normal entry. Otherwise it gives the reason why the entry
	// cannot match any file that the log has decided to sign: for example, its name has
	// capital letters, or its file name has an escape such as %3a. The other fields may
	// then contain any text, so do not use them as a path or as an argument of a program.
	Irregular string
	// Relations is the entry's dependency fields in the text form of
	// docs/spec/relations.md. If the entry is correct, packaging.Relations returns the same
	// text for the package file.
	Relations string
	// Text is the hash of the entry's text, which is its cache key for [Recall].
	// [Release.ReadAgain] sets it. An entry whose Text is zero cannot be cached.
	Text TextID
}

// Limits of the text in an entry, in bytes.
const (
	maxWord = 512  // name, version, architecture, source and its version
	maxPath = 4096 // PATH_MAX
)

// markIrregular sets e.Irregular to the field name what followed by reason. It does nothing
// if reason is nil or e is already irregular.
func (e *Entry) markIrregular(what string, reason error) {
	if reason != nil && e.Irregular == "" {
		e.Irregular = what + " " + reason.Error()
	}
}

// setSize parses text into e.Size. An invalid size is not an error but makes the entry
// irregular, because clients install the file with the listed digest even without a size.
func (e *Entry) setSize(text []byte) {
	size, err := parseSize(text)
	if err == nil && size == 0 {
		err = errors.New("is missing or zero")
	}
	e.Size = size
	e.markIrregular("size", err)
}

// setSHA512 parses the optional SHA-512. An invalid value makes the entry irregular.
func (e *Entry) setSHA512(text []byte) {
	if len(text) == 0 {
		return
	}
	if err := e.SHA512.UnmarshalText(text); err != nil {
		e.SHA512 = attest.Digest512{}
		e.markIrregular("SHA512", errors.New("is not 128 hexadecimal digits in lower case"))
	}
}

// setSHA256 parses text into e.SHA256. A digest with capitals makes the entry irregular. A
// missing or otherwise invalid digest is an error, because the caller could not check
// whether the file has been withdrawn.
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
