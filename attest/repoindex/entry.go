package repoindex

import (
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
}

// attribute is a field of an index that identifies a package.
type attribute struct {
	name string
	set  func(*Entry, []byte) error // from a value of one line
}

func (e *Entry) setArchitecture(text []byte) (err error) {
	e.Architecture, err = architecture.word(text)
	return err
}

func (e *Entry) setFile(text []byte) (err error) {
	e.File, err = path(text)
	return err
}

func (e *Entry) setSize(text []byte) (err error) {
	e.Size, err = number(text)
	return err
}

func (e *Entry) setSHA256(text []byte) error { return e.SHA256.UnmarshalText(text) }

func (e *Entry) setSHA512(text []byte) error { return e.SHA512.UnmarshalText(text) }

// complete refuses an entry that lacks something, and fills in what an absent
// source means.
func (e *Entry) complete() error {
	if e.Name == "" || e.Version == "" || e.Architecture == "" || e.File == "" || e.Size == 0 || e.SHA256.IsZero() {
		return errors.New("name, version, architecture, file name, size or SHA256 is missing or zero")
	}
	if e.Source == "" {
		e.Source = e.Name
	}
	if e.SourceVersion == "" {
		e.SourceVersion = e.Version
	}
	return nil
}

// filesSeen remembers which digest each file of a repository has. A name is kept
// as half of its own digest: half a million files are nothing unusual, and two
// names that meet would only have an index refused.
type filesSeen map[[16]byte]attest.Digest

func (s filesSeen) check(e Entry) error {
	name := attest.SHA256([]byte(e.File))
	key := [16]byte(name[:16])
	if earlier, known := s[key]; known && earlier != e.SHA256 {
		return malformed("file %s is listed with two different SHA256 values", e.File)
	}
	s[key] = e.SHA256
	return nil
}
