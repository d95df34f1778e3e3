package packaging

import (
	"archive/zip"
	"fmt"
	"io"
)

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
