package repoindex

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"io"
)

// checkedReader reads a file, and returns [io.EOF] only if the file has the size and the
// digests that apt's Release file gives for it. It never returns more bytes than that size.
type checkedReader struct {
	r    io.Reader
	file File
	// left is the number of bytes that are still expected.
	left int64

	sha256, sha512 hash.Hash
}

func newCheckedReader(r io.Reader, f File) *checkedReader {
	c := &checkedReader{r: r, file: f, left: f.Size, sha256: sha256.New()}
	if !f.SHA512.IsZero() {
		c.sha512 = sha512.New()
	}
	return c
}

func (c *checkedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.left -= int64(n)
	if c.left < 0 {
		return 0, fmt.Errorf("file %s has more than the %d bytes given in the Release file", c.file.Name, c.file.Size)
	}
	c.sha256.Write(p[:n])
	if c.sha512 != nil {
		c.sha512.Write(p[:n])
	}
	if err == io.EOF && !c.matchesFile() { //nolint:errorlint // readers do not wrap io.EOF
		err = fmt.Errorf("file %s has another size or digest than given in the Release file", c.file.Name)
	}
	return n, err
}

// matchesFile reports whether the bytes read so far have the size and the digests of the file.
func (c *checkedReader) matchesFile() bool {
	if c.left != 0 {
		return false
	}
	if [sha256.Size]byte(c.sha256.Sum(nil)) != c.file.SHA256 {
		return false
	}
	return c.sha512 == nil || [sha512.Size]byte(c.sha512.Sum(nil)) == c.file.SHA512
}
