package indexformat

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/reprosign/reprosign/attest/repoindex"
)

// Renewed returns an index file that lists the same packages and can be signed after this one: a
// certificate signs the same bytes only once. The same file always gives the same result, so an
// interrupted request for it can be continued.
func (x *Index) Renewed() (*Index, error) {
	content, err := x.Format.renew(x)
	if err != nil {
		return nil, fmt.Errorf("writing the index again: %w", err)
	}
	return x.Format.Parse(content)
}

var dateField = regexp.MustCompile(`(?im)^Date[ \t]*:[^\r\n]*`)

// renewRelease makes a Release file one second later. It stays valid until the same time.
func renewRelease(x *Index) ([]byte, error) {
	date := x.Dates.Date.Add(time.Second).UTC().Format(time.RFC1123)
	return dateField.ReplaceAllLiteral(x.Content, []byte("Date: "+date)), nil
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
