package packaging

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/internal/format/decompress"
)

// maxPackage limits the unpacked size of a pacman package, in bytes. It equals the limit
// for all artifacts of a build together.
const maxPackage = 64 << 30

// readPacman parses the .PKGINFO of a zstd-compressed pacman package. It reads the whole
// archive to reject a second .PKGINFO, which could replace the first.
func readPacman(r io.ReaderAt, size int64) (Description, deb822.Paragraph, error) {
	z, err := decompress.Files.Zstd(io.NewSectionReader(r, 0, size))
	if err != nil {
		return Description{}, nil, err
	}
	var info []byte
	err = eachMember(z, maxPackage, func(h *tar.Header, content io.Reader) error {
		// pacman reads only the exact name, but repo-add also takes ./.PKGINFO.
		if path.Clean("/"+h.Name) != "/.PKGINFO" {
			return nil
		}
		if info != nil || h.Name != ".PKGINFO" || h.Typeflag != tar.TypeReg {
			return errors.New("it has two files .PKGINFO, or one that is not a regular file with exactly that name")
		}
		var err error
		info, err = readDescription(content)
		return err
	})
	if err != nil {
		return Description{}, nil, err
	}
	return parsePackageInfo(string(info))
}

// parsePackageInfo parses a .PKGINFO file, a pacman package's metadata, whose lines have
// the form "name = value". It returns the package's description, and every line as a field.
// The type for Debian's control fields serves here as a plain list of names and values.
func parsePackageInfo(info string) (Description, deb822.Paragraph, error) {
	d := Description{Kind: Pacman}
	var all deb822.Paragraph
	fields := map[string]*string{"pkgname": &d.Name, "pkgver": &d.Version, "arch": &d.Architecture, "pkgbase": &d.Source}
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(line, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		all = append(all, deb822.Field{Name: name, Value: value})
		field, ok := fields[name]
		if !ok {
			continue
		}
		if *field != "" {
			return Description{}, nil, fmt.Errorf(".PKGINFO: %s is given twice", name)
		}
		*field = value
	}
	if d.Source == "" {
		d.Source = d.Name
	}
	d.SourceVersion = d.Version
	if d.Architecture == "" {
		return Description{}, nil, errors.New(".PKGINFO: it has no architecture")
	}
	return d, all, nil
}
