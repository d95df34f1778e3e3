package packaging

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxHeadMembers is how many files may stand in a pacman package before those that are
// installed. Five are usual.
const maxHeadMembers = 16

// PacmanHead is what stands in a pacman package before its files.
type PacmanHead struct {
	Description

	BuildInfo []byte // the file .BUILDINFO, for [ParseBuildInfo]; nil if there is none
}

// compressionByMagic are how pacman packages begin, by the method that packed them.
var compressionByMagic = map[string]string{"\x1f\x8b": ".gz", "\xfd7zXZ\x00": ".xz", "\x28\xb5\x2f\xfd": ".zst"}

// OpenPacman returns the archive that a pacman package is, packed with gzip, xz or zstd. Call
// the function at the end.
func OpenPacman(r io.Reader) (*tar.Reader, func(), error) {
	buffered := bufio.NewReader(r)
	method := "none"
	for magic, extension := range compressionByMagic {
		if b, _ := buffered.Peek(len(magic)); string(b) == magic {
			method = extension
		}
	}
	unpacked, err := unpack(buffered, method)
	if err != nil {
		return nil, nil, fmt.Errorf("unpacking the pacman package: %w", err)
	}
	return tar.NewReader(io.LimitReader(unpacked, maxPackage)), func() {}, nil
}

// ReadPacmanHead reads the beginning of a pacman package. It is for packages that somebody
// trusted has signed. For others use [Read], which also refuses what stands further behind
// and could replace it.
func ReadPacmanHead(r io.Reader) (PacmanHead, error) {
	archive, closeArchive, err := OpenPacman(r)
	if err != nil {
		return PacmanHead{}, err
	}
	defer closeArchive()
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
