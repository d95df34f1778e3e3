// Package debsource writes small Debian source packages, in the format "3.0 (native)".
// The same package always has the same bytes.
package debsource

import (
	"archive/tar"
	"bytes"
	"crypto/md5" //nolint:gosec // G501: dpkg-source requires it beside the SHA-256
	"errors"
	"fmt"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/reprosign/reprosign/attest"
)

// Package is a source package that builds one binary package of the same name, for all
// architectures. Its strings must be valid in Debian's control files.
type Package struct {
	Name, Version, Maintainer string
	Changed                   time.Time // the date of all files
	Files                     []File    // debian/ included, in their order in the archive
}

// File is a file of the source. Its name is relative, with slashes.
type File struct {
	Name string
	Mode int64
	Text string
}

// ArchiveName returns the file name of the archive.
func (p Package) ArchiveName() string { return p.Name + "_" + p.Version + ".tar.gz" }

// DSCName returns the file name of the .dsc.
func (p Package) DSCName() string { return p.Name + "_" + p.Version + ".dsc" }

// Archive returns the files as a .tar.gz.
func (p Package) Archive() ([]byte, error) {
	var out bytes.Buffer
	zipped := gzip.NewWriter(&out)
	zipped.ModTime = p.Changed
	archive := tar.NewWriter(zipped)
	for _, f := range p.Files {
		header := &tar.Header{Name: p.Name + "-" + p.Version + "/" + f.Name, Mode: f.Mode, Size: int64(len(f.Text)), ModTime: p.Changed}
		if err := archive.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := archive.Write([]byte(f.Text)); err != nil {
			return nil, err
		}
	}
	err := errors.Join(archive.Close(), zipped.Close())
	return out.Bytes(), err
}

// DSC returns the .dsc that describes the archive. The .dsc is unsigned, because the
// release request is signed instead.
func (p Package) DSC() ([]byte, error) {
	archive, err := p.Archive()
	if err != nil {
		return nil, err
	}
	// dpkg-source requires the MD5 digest in the field Files.
	return fmt.Appendf(nil, `Format: 3.0 (native)
Source: %[1]s
Binary: %[1]s
Architecture: all
Version: %[2]s
Maintainer: %[3]s
Standards-Version: 4.7.0
Package-List:
 %[1]s deb misc optional arch=all
Checksums-Sha256:
 %[4]v %[5]d %[6]s
Files:
 %[7]x %[5]d %[6]s
`, p.Name, p.Version, p.Maintainer, attest.SHA256(archive), len(archive), p.ArchiveName(), md5.Sum(archive)), nil //nolint:gosec // G401: the same
}
