package indexfile

import (
	"bytes"
	"errors"
	"io"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/reprosign/reprosign/attest/repoindex"
)

// parseDatabase returns the Index for a pacman database. It parses nothing yet, because a
// database has no header, only packages.
func parseDatabase(content []byte) (*Index, error) {
	read := func(_ func(repoindex.File) (io.ReadCloser, error), _ func(string) bool, each func(repoindex.Entry) error) error {
		return repoindex.ReadPacman(bytes.NewReader(content), each)
	}
	return &Index{read: read}, nil
}

// The block size of a tar archive, and the offset of the magic string in a header, in
// bytes.
const (
	tarBlock = 512
	tarMagic = 257
)

// renewDatabase returns a database with the same packages in different bytes, for
// [Index.Renewed], by appending a block of zeros to the tar archive. It recompresses a
// compressed database with gzip, whatever the original method was, because pacman and
// repo-add detect the method from the content.
func renewDatabase(x *Index) ([]byte, error) {
	// UnpackDatabase has no size limit, so Read must first check the limits.
	ignore := func(repoindex.Entry) error { return nil }
	if err := x.Read(nil, nil, ignore); err != nil {
		return nil, err
	}
	zeros := make([]byte, tarBlock)
	isUncompressed := len(x.Content) >= tarBlock && bytes.HasPrefix(x.Content[tarMagic:], []byte("ustar"))
	if isUncompressed {
		return append(bytes.Clone(x.Content), zeros...), nil
	}
	plain, err := repoindex.UnpackDatabase(bytes.NewReader(x.Content))
	if err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.ModTime = time.Unix(0, 0) // In gzip, this means that the file has no date.
	_, err = io.Copy(w, io.MultiReader(plain, bytes.NewReader(zeros)))
	err = errors.Join(err, w.Close())
	return packed.Bytes(), err
}
