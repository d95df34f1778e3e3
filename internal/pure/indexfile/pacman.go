package indexfile

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"

	"github.com/reprosign/reprosign/attest/repoindex"
)

func parseDatabase(content []byte) (*Index, error) {
	return &Index{read: func(_ func(repoindex.File) (io.ReadCloser, error), _ func(string) bool, each func(repoindex.Entry) error) error {
		return repoindex.ReadPacman(bytes.NewReader(content), each)
	}}, nil
}

// Places in a tar archive, in bytes.
const (
	tarBlock = 512
	tarMagic = 257
)

// renewDatabase adds a block of zeros to the end of the archive. A compressed database is packed
// with gzip, whatever it was before: pacman and repo-add go by the content, not by the name.
func renewDatabase(x *Index) ([]byte, error) {
	if err := x.Read(nil, nil, func(repoindex.Entry) error { return nil }); err != nil { // limits what is unpacked
		return nil, err
	}
	zeros := make([]byte, tarBlock)
	if len(x.Content) >= tarBlock && bytes.HasPrefix(x.Content[tarMagic:], []byte("ustar")) {
		return append(bytes.Clone(x.Content), zeros...), nil
	}
	plain, err := repoindex.UnpackDatabase(bytes.NewReader(x.Content))
	if err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = io.Copy(w, io.MultiReader(plain, bytes.NewReader(zeros)))
	err = errors.Join(err, w.Close())
	return packed.Bytes(), err
}
