package packaging

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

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
