package packaging

import (
	"archive/tar"
	"archive/zip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/internal/relations"
	"github.com/reprosign/reprosign/internal/format/decompress"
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

// Relations returns a text with the fields by which apt or pacman decide whether and how to
// install a package, such as its dependencies and conflicts (docs/spec/relations.md). kind
// must be [Deb] or [Pacman]. Relations reads the whole file, because the text includes the
// file's SHA-256.
//
// Rebuilders vote on this text as the derived value [attest.DeriveRelations]. A correct
// entry for the package in a repository index gives the same text, so the entry can be
// checked without the package.
func Relations(r io.ReaderAt, size int64, kind string) ([]byte, error) {
	if kind != Deb && kind != Pacman {
		return nil, fmt.Errorf("a file of kind %q has no relations; only %s and %s have", kind, Deb, Pacman)
	}
	d, fields, err := ReadFields(r, size, kind)
	if err != nil {
		return nil, err
	}
	h := sha256.New()
	if _, err := io.CopyN(h, io.NewSectionReader(r, 0, size), size); err != nil {
		return nil, fmt.Errorf("reading the %s package: %w", kind, unexpectedEOF(err))
	}
	file := attest.Digest(h.Sum(nil))
	if kind == Pacman {
		var lists relations.Pacman
		for _, f := range fields {
			lists.AddOwn(f.Name, f.Value)
		}
		return lists.Text(file, d.Name, d.Version, d.Architecture), nil
	}
	var control relations.Deb
	for _, f := range fields {
		control.Set(strings.ToLower(f.Name), []byte(f.Value))
	}
	return control.Text(file), nil
}

// unpack returns a reader that decompresses r. Like dpkg, it chooses the method by a file
// name suffix, such as ".xz". An empty suffix means no compression.
func unpack(r io.Reader, suffix string) (io.Reader, error) {
	switch suffix {
	case "":
		return r, nil
	case ".gz":
		return decompress.Gzip(r)
	case ".xz":
		return decompress.Files.SingleXZ(r)
	case ".zst":
		return decompress.Files.Zstd(r)
	}
	return nil, fmt.Errorf("compressed by an unknown method %.20q", suffix)
}

// eachMember calls visit for every member of the tar archive r, and fails if the archive
// reaches limit bytes. It reads the archive to its end, because a later member could
// replace an earlier one when the archive is unpacked.
func eachMember(r io.Reader, limit int64, visit func(*tar.Header, io.Reader) error) error {
	bounded := &io.LimitedReader{R: r, N: limit}
	t := tar.NewReader(bounded)
	for {
		h, err := t.Next()
		ended := errors.Is(err, io.EOF)
		if ended {
			// Read the padding too, because a decompressor detects a corrupt file only at
			// the end.
			_, err = io.Copy(io.Discard, bounded)
		} else if err == nil {
			err = visit(h, t)
		}
		if bounded.N <= 0 {
			return fmt.Errorf("it unpacks to more than %d bytes", limit)
		}
		if err != nil || ended {
			return err
		}
	}
}

// readDescription reads a package's metadata file, and fails if it exceeds maxDescription
// bytes.
func readDescription(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxDescription+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxDescription {
		return nil, fmt.Errorf("its description has more than %d bytes", maxDescription)
	}
	return data, nil
}

// unexpectedEOF converts io.EOF to io.ErrUnexpectedEOF, and returns other errors unchanged.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// OpenZip is like [zip.NewReader], but limits the total number of bytes read from r to
// about 25 MB, because the reader keeps the zip directory in memory. The limit covers the
// directory and file contents together. Reads beyond it fail.
func OpenZip(r io.ReaderAt, size int64) (*zip.Reader, error) {
	return zip.NewReader(&limitedReaderAt{r: r, left: maxZipRead}, size)
}

// limitedReaderAt is an [io.ReaderAt] that fails once its reads together exceed a byte
// limit.
type limitedReaderAt struct {
	r    io.ReaderAt
	left int64
}

// ReadAt implements io.ReaderAt.
func (b *limitedReaderAt) ReadAt(p []byte, at int64) (int, error) {
	b.left -= int64(len(p))
	if b.left < 0 {
		return 0, fmt.Errorf("zip file: more than %d bytes would have to be read", maxZipRead)
	}
	return b.r.ReadAt(p, at)
}
