package packaging

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxHeadMembers limits how many archive members are searched for the metadata files that
// precede a pacman package's installed files. Five such files are usual.
const maxHeadMembers = 16

// PacmanHead holds the metadata at the start of a pacman package, before the installed
// files.
type PacmanHead struct {
	Description

	BuildInfo []byte // the file .BUILDINFO, for [ParseBuildInfo]; nil if there is none
}

// compressionByMagic maps the first bytes of a compressed package to the file extension of
// its compression format.
var compressionByMagic = map[string]string{"\x1f\x8b": ".gz", "\xfd7zXZ\x00": ".xz", "\x28\xb5\x2f\xfd": ".zst"}

// OpenPacman returns a tar reader for a pacman package that is compressed with gzip, xz or
// zstd.
func OpenPacman(r io.Reader) (*tar.Reader, error) {
	buffered := bufio.NewReader(r)
	// If no magic matches, unpack rejects "none" as an unknown method.
	method := "none"
	for magic, extension := range compressionByMagic {
		if b, _ := buffered.Peek(len(magic)); string(b) == magic {
			method = extension
		}
	}
	unpacked, err := unpack(buffered, method)
	if err != nil {
		return nil, fmt.Errorf("unpacking the pacman package: %w", err)
	}
	return tar.NewReader(io.LimitReader(unpacked, maxPackage)), nil
}

// ReadPacmanHead reads the metadata at the start of a pacman package. Use it only for
// packages with a trusted signature. For untrusted packages use [Read], which also rejects
// a later archive member that could replace .PKGINFO.
func ReadPacmanHead(r io.Reader) (PacmanHead, error) {
	archive, err := OpenPacman(r)
	if err != nil {
		return PacmanHead{}, err
	}
	head, err := readPacmanHead(archive)
	if err != nil {
		return PacmanHead{}, fmt.Errorf("reading the metadata of the pacman package: %w", err)
	}
	return head, nil
}

func readPacmanHead(archive *tar.Reader) (PacmanHead, error) {
	var head PacmanHead
	var info []byte
	for range maxHeadMembers {
		h, err := archive.Next()
		// The metadata files have names that begin with a dot, so any other name ends the
		// head.
		if errors.Is(err, io.EOF) || err == nil && !strings.HasPrefix(h.Name, ".") {
			break
		}
		if err != nil {
			return head, err
		}
		file := map[string]*[]byte{".PKGINFO": &info, ".BUILDINFO": &head.BuildInfo}[h.Name]
		if file == nil {
			continue
		}
		if *file != nil || h.Typeflag != tar.TypeReg {
			return head, fmt.Errorf("it has two files %s, or one that is not a regular file", h.Name)
		}
		if *file, err = readDescription(archive); err != nil {
			return head, err
		}
	}
	if info == nil {
		return head, errors.New("there is no .PKGINFO before its other files")
	}
	var err error
	if head.Description, _, err = parsePackageInfo(string(info)); err != nil {
		return head, err
	}
	return head, head.checkComplete()
}
