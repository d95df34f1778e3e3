package packaging

import (
	"fmt"
	"io"

	"github.com/reprosign/reprosign/attest/deb822"
)

// Kinds of package files, the same as in [attest.Artifact].
const (
	Deb       = "deb"
	Pacman    = "pkg.tar.zst"
	RPM       = "rpm"
	SourceRPM = "srpm"
	Wheel     = "wheel"
	Sdist     = "sdist"
)

// Kinds of files that are not packages.
const (
	Executable = "executable" // an ELF, PE or Mach-O program
	File       = "file"       // anything else
)

// Description holds the metadata fields that identify a package, spelled as in the package
// file. The zero value describes a file that is not a package, such as an executable.
type Description struct {
	Kind    string
	Name    string
	Version string // for an rpm, "version-release" without the epoch
	// Architecture is empty for a source package.
	Architecture string
	// Source and SourceVersion name the source that the package was built from.
	Source        string
	SourceVersion string
}

// maxDescription is the size limit, in bytes, of a metadata file inside a package, such as
// .PKGINFO.
const maxDescription = 8 << 20

// Read reads the description of a package file. size is in bytes, kind is from [KindOf].
// For a kind that is not a package it returns the zero value and no error.
func Read(r io.ReaderAt, size int64, kind string) (Description, error) {
	d, _, err := ReadFields(r, size, kind)
	return d, err
}

// ReadFields does the same as [Read] and also returns all fields of the package's metadata,
// which a repository index needs. It does so for [Deb] and [Pacman] only. In a pacman package
// some fields occur several times, and comments are returned as fields too.
func ReadFields(r io.ReaderAt, size int64, kind string) (Description, deb822.Paragraph, error) {
	withoutFields := func(read func(io.ReaderAt, int64) (Description, error)) func(io.ReaderAt, int64) (Description, deb822.Paragraph, error) {
		return func(r io.ReaderAt, size int64) (Description, deb822.Paragraph, error) {
			d, err := read(r, size)
			return d, nil, err
		}
	}
	read, ok := map[string]func(io.ReaderAt, int64) (Description, deb822.Paragraph, error){
		Deb: readDeb, Pacman: readPacman, RPM: withoutFields(readRPM), SourceRPM: withoutFields(readRPM), Wheel: withoutFields(readWheel), Sdist: withoutFields(readSdist),
	}[kind]
	if !ok {
		return Description{}, nil, nil
	}
	d, fields, err := read(r, size)
	if err == nil {
		err = d.checkComplete()
	}
	if err != nil {
		return Description{}, nil, fmt.Errorf("reading the metadata of the %s package: %w", kind, err)
	}
	if d.Kind != kind {
		return Description{}, nil, fmt.Errorf("reading the metadata of the %s package: its header describes a package of kind %s", kind, d.Kind)
	}
	return d, fields, nil
}

// checkComplete returns an error if the name, version, source or source version is empty.
func (d Description) checkComplete() error {
	for _, field := range []struct{ what, value string }{
		{"name", d.Name}, {"version", d.Version}, {"source", d.Source}, {"source version", d.SourceVersion},
	} {
		if field.value == "" {
			return fmt.Errorf("it has no %s", field.what)
		}
	}
	return nil
}
