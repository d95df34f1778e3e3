package repoindex

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"io"
)

// checkedReader reads a file, and reports its end only if size and digests are
// those that the Release file names. It gives no more than that size.
type checkedReader struct {
	r    io.Reader
	file File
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
	if c.left -= int64(n); c.left < 0 {
		return 0, fmt.Errorf("file %s has more than the %d bytes given in the Release file", c.file.Name, c.file.Size)
	}
	c.sha256.Write(p[:n])
	if c.sha512 != nil {
		c.sha512.Write(p[:n])
	}
	if err == io.EOF && !c.complete() { //nolint:errorlint // readers return it as it is
		err = fmt.Errorf("file %s has another size or digest than given in the Release file", c.file.Name)
	}
	return n, err
}

func (c *checkedReader) complete() bool {
	return c.left == 0 && [sha256.Size]byte(c.sha256.Sum(nil)) == c.file.SHA256 &&
		(c.sha512 == nil || [sha512.Size]byte(c.sha512.Sum(nil)) == c.file.SHA512)
}
