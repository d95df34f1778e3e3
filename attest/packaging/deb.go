package packaging

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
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
	member, name, err := debMember(r, size, controlName)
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

// DebData returns the member of a .deb that holds its files, a possibly compressed tar
// archive, and the member's name, such as data.tar.xz.
func DebData(r io.ReaderAt, size int64) (data *io.SectionReader, name string, err error) {
	return debMember(r, size, dataName)
}

// debMember returns the member of a .deb whose name begins with wanted (deb(5)). Two such
// members are an error, because repository tools may select a member by name while dpkg
// selects it by position.
func debMember(r io.ReaderAt, size int64, wanted string) (member *io.SectionReader, name string, err error) {
	// An ar archive begins with 8 magic bytes. Each member has a 60-byte header with its
	// name in bytes 0 to 15 and its decimal size in bytes 48 to 57, and is padded to an
	// even size.
	const magic, headerSize = 8, 60
	header := make([]byte, headerSize)
	for at, i := int64(magic), 0; at < size; i++ {
		if i == maxMembers {
			return nil, "", fmt.Errorf("more than %d members", maxMembers)
		}
		if _, err := r.ReadAt(header, at); err != nil {
			return nil, "", fmt.Errorf("header of member %d: %w", i+1, unexpectedEOF(err))
		}
		length, err := strconv.ParseInt(strings.TrimRight(string(header[48:58]), " "), 10, 64)
		at += headerSize
		if err != nil || length < 0 || length > size-at {
			return nil, "", fmt.Errorf("member %d has an invalid size", i+1)
		}
		found := strings.TrimSuffix(strings.TrimRight(string(header[:16]), " "), "/")
		// These prefixes mean that ar stored the name elsewhere. Some readers resolve it
		// and dpkg does not, so they could disagree.
		if strings.HasPrefix(found, "#1/") || strings.HasPrefix(found, "/") {
			return nil, "", fmt.Errorf("member %d does not have its name in its header", i+1)
		}
		if strings.HasPrefix(found, wanted) {
			if member != nil {
				return nil, "", fmt.Errorf("members %s and %s are both %s", name, found, wanted)
			}
			member, name = io.NewSectionReader(r, at, length), found
		}
		at += length + length%2
	}
	if member == nil {
		return nil, "", errors.New("no member " + wanted)
	}
	return member, name, nil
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
