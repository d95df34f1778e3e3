package packaging

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
)

// Limits on a .deb.
const (
	maxMembers = 16        // members of the outer ar archive; three are usual
	maxControl = 256 << 20 // unpacked control member: it lists every file of the package
)

// sourceField matches a package's Source field: a name, followed by the source's version in
// parentheses if it differs from the package's version.
var sourceField = regexp.MustCompile(`\A([^\s()]+)(?: \(([^\s()]+)\))?\z`)

// readDeb returns the description of a Debian package and the fields of its control file. A
// .deb is an ar archive with one tar archive for the metadata and one for the installed
// files.
func readDeb(r io.ReaderAt, size int64) (Description, deb822.Paragraph, error) {
	member, name, err := DebControl(r, size)
	if err != nil {
		return Description{}, nil, err
	}
	unpacked, err := unpack(member, strings.TrimPrefix(name, controlName))
	if err != nil {
		return Description{}, nil, fmt.Errorf("%s: %w", name, err)
	}
	control, err := controlFile(unpacked)
	if err != nil {
		return Description{}, nil, fmt.Errorf("%s: %w", name, err)
	}
	p, err := deb822.Only(bytes.NewReader(control))
	if err != nil {
		return Description{}, nil, fmt.Errorf("%s: control: %w", name, err)
	}
	d := Description{Kind: Deb, Name: p.Get("Package"), Version: p.Get("Version"), Architecture: p.Get("Architecture")}
	d.Source, d.SourceVersion = d.Name, d.Version
	if source := p.Get("Source"); source != "" {
		m := sourceField.FindStringSubmatch(source)
		if m == nil {
			return Description{}, nil, fmt.Errorf("%s: control: field Source is %.80q, not a name and a version in parentheses", name, source)
		}
		d.Source = m[1]
		if m[2] != "" {
			d.SourceVersion = m[2]
		}
	}
	if d.Architecture == "" {
		return Description{}, nil, fmt.Errorf("%s: control: it has no architecture", name)
	}
	return d, p, nil
}

// Name prefixes of the members of a .deb that hold its metadata and its files. A suffix
// gives the compression.
const (
	controlName = "control.tar"
	dataName    = "data.tar"
)

// DebControl returns the member of a .deb that holds its metadata, a possibly compressed tar
// archive, and the member's name, such as control.tar.xz.
func DebControl(r io.ReaderAt, size int64) (control *io.SectionReader, name string, err error) {
	return debMember(r, size, controlName)
}

// DebData returns the member of a .deb that holds its files, a possibly compressed tar
// archive, and the member's name, such as data.tar.xz.
func DebData(r io.ReaderAt, size int64) (data *io.SectionReader, name string, err error) {
	return debMember(r, size, dataName)
}

// debMember returns the member of a .deb whose name begins with wanted (deb(5)). Two such
// members are an error, because repository tools may select a member by name while dpkg
// selects it by position.
func debMember(r io.ReaderAt, size int64, wanted string) (member *io.SectionReader, name string, err error) {
	n := 0
	for m, err := range ArMembers(r, size) {
		n++
		switch {
		case n > maxMembers:
			return nil, "", fmt.Errorf("more than %d members", maxMembers)
		case err != nil:
			return nil, "", err
		// These prefixes mean that ar stored the name elsewhere. Some readers resolve it
		// and dpkg does not, so they could disagree.
		case strings.HasPrefix(m.Name, "#1/") || strings.HasPrefix(m.Name, "/"):
			return nil, "", fmt.Errorf("member %d does not have its name in its header", n)
		case !strings.HasPrefix(m.Name, wanted):
			continue
		case member != nil:
			return nil, "", fmt.Errorf("members %s and %s are both %s", name, m.Name, wanted)
		}
		member, name = m.Content, m.Name
	}
	if member == nil {
		return nil, "", errors.New("no member " + wanted)
	}
	return member, name, nil
}

// ArMember is a member of an ar archive.
type ArMember struct {
	Name    string // as in its header, without padding and a final slash
	Content *io.SectionReader
}

// ArMembers returns the members of the ar archive r, and ends after the first error. The
// caller must check the archive's magic bytes.
func ArMembers(r io.ReaderAt, size int64) iter.Seq2[ArMember, error] {
	// An ar archive begins with 8 magic bytes. Each member has a 60-byte header with its
	// name in bytes 0 to 15 and its decimal size in bytes 48 to 57, and is padded to an
	// even size.
	const magic, headerSize = 8, 60
	return func(yield func(ArMember, error) bool) {
		header := make([]byte, headerSize)
		for at, n := int64(magic), 1; at < size; n++ {
			if _, err := r.ReadAt(header, at); err != nil {
				yield(ArMember{}, fmt.Errorf("header of member %d: %w", n, unexpectedEOF(err)))
				return
			}
			length, err := strconv.ParseInt(strings.TrimRight(string(header[48:58]), " "), 10, 64)
			at += headerSize
			if err != nil || length < 0 || length > size-at {
				yield(ArMember{}, fmt.Errorf("member %d has an invalid size", n))
				return
			}
			name := strings.TrimSuffix(strings.TrimRight(string(header[:16]), " "), "/")
			if !yield(ArMember{name, io.NewSectionReader(r, at, length)}, nil) {
				return
			}
			at += length + length%2
		}
	}
}

// controlFile returns the content of the file control in the tar archive r. It refuses
// symlinks and other special files, because they could put another file in its place when
// the archive is unpacked.
func controlFile(r io.Reader) ([]byte, error) {
	var control []byte
	err := eachMember(r, maxControl, func(h *tar.Header, content io.Reader) error {
		switch {
		case h.Typeflag == tar.TypeDir:
			return nil
		case h.Typeflag != tar.TypeReg:
			return fmt.Errorf("%.80q is not a regular file", h.Name)
		case path.Clean("/"+h.Name) != "/control":
			return nil
		case control != nil:
			return errors.New("it has two files named control")
		}
		var err error
		control, err = readDescription(content)
		return err
	})
	if err == nil && control == nil {
		err = errors.New("no file control")
	}
	return control, err
}

// maxData bounds the unpacked files of a package, in bytes. Debian's largest have 5 GB.
const maxData = 64 << 30

// errFound stops the iteration over an archive once the wanted file has been read.
var errFound = errors.New("found")

// OpenDeb returns a reader for the data archive of a .deb. The reader ends after maxData
// bytes. OpenDeb does not check the archive's members, so use it only for packages with a
// trusted signature.
func OpenDeb(r io.ReaderAt, size int64) (*tar.Reader, error) {
	unpacked, err := unpackData(r, size)
	if err != nil {
		return nil, err
	}
	return tar.NewReader(io.LimitReader(unpacked, maxData)), nil
}

// unpackData returns the decompressed data.tar member of a .deb.
func unpackData(r io.ReaderAt, size int64) (io.Reader, error) {
	member, name, err := DebData(r, size)
	if err != nil {
		return nil, err
	}
	unpacked, err := unpack(member, strings.TrimPrefix(name, dataName))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return unpacked, nil
}

// ReadDebFile returns the content of the first regular file in a .deb whose path is in
// paths, such as usr/share/doc/hello/copyright. It returns nil if there is no such file,
// and an error if the file is larger than limit bytes.
func ReadDebFile(r io.ReaderAt, size, limit int64, paths ...string) ([]byte, error) {
	unpacked, err := unpackData(r, size)
	if err != nil {
		return nil, err
	}
	var content []byte
	err = eachMember(unpacked, maxData, func(h *tar.Header, file io.Reader) error {
		if h.Typeflag != tar.TypeReg || !slices.Contains(paths, strings.TrimPrefix(path.Clean("/"+h.Name), "/")) {
			return nil
		}
		if h.Size > limit {
			return fmt.Errorf("%.80q has %d bytes, at most %d allowed", h.Name, h.Size, limit)
		}
		if content, err = io.ReadAll(file); err != nil {
			return err
		}
		return errFound
	})
	if err != nil && !errors.Is(err, errFound) {
		return nil, fmt.Errorf("%s: %w", dataName, err)
	}
	return content, nil
}
