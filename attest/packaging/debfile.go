package packaging

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
)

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
