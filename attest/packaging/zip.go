package packaging

import (
	"archive/zip"
	"fmt"
	"io"
)

// OpenZip calls [zip.NewReader], which keeps the list of files in memory, and limits how many
// bytes can be read: about 25 MB, for that list and the contents of files together. Further
// reads are errors.
func OpenZip(r io.ReaderAt, size int64) (*zip.Reader, error) {
	return zip.NewReader(&limitedReaderAt{r: r, left: maxZipRead}, size)
}

// limitedReaderAt is a file of which only so many bytes can be read.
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
