package packaging

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/internal/pure/decompress"
)

// unpack chooses the method by the end of a name, as dpkg does.
func unpack(r io.Reader, end string) (io.Reader, error) {
	switch end {
	case "":
		return r, nil
	case ".gz":
		return decompress.Gzip(r)
	case ".xz":
		return decompress.Files.SingleXZ(r)
	case ".zst":
		return decompress.Files.Zstd(r)
	}
	return nil, fmt.Errorf("compressed by an unknown method %.20q", end)
}

// eachMember calls f for every member of a tar archive, up to its end: what comes
// late could replace what came first when the archive is unpacked.
func eachMember(r io.Reader, limit int64, f func(*tar.Header, io.Reader) error) error {
	bounded := &io.LimitedReader{R: r, N: limit}
	t := tar.NewReader(bounded)
	for {
		h, err := t.Next()
		ended := errors.Is(err, io.EOF)
		if ended {
			// Padding follows; a decompressor tells only now if the file is broken.
			_, err = io.Copy(io.Discard, bounded)
		} else if err == nil {
			err = f(h, t)
		}
		if bounded.N <= 0 {
			return fmt.Errorf("it unpacks to more than %d bytes", limit)
		}
		if err != nil || ended {
			return err
		}
	}
}

// readDescription reads the file that describes a package.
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

// unexpectedEOF names the end of a file within something for what it is.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
