package indexfile

import (
	"io"
	"time"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// parseRepomd parses a repomd.xml. The result's functions ignore their parameter mayMiss,
// which selects the package lists that may be absent, because the policy allows none for
// this format.
func parseRepomd(content []byte) (*Index, error) {
	r, err := rpmindex.ParseRepomd(content)
	if err != nil {
		return nil, err
	}
	x := &Index{Dates: indexformat.Dates{Date: r.Date}, Keep: r.Keep, Lists: r.Files()}
	x.needed = func(func(string) bool) []repoindex.File { return r.Files() }
	x.read = func(open func(repoindex.File) (io.ReadCloser, error), _ func(string) bool, each func(repoindex.Entry) error) error {
		return r.Read(open, func(e repoindex.Entry, _ rpmindex.Lines) error { return each(e) })
	}
	return x, nil
}

// renewRepomd returns the content of x with its revision, a timestamp, one second later.
// That gives the same packages in different bytes, for [Index.Renewed].
func renewRepomd(x *Index) ([]byte, error) {
	r, err := rpmindex.ParseRepomd(x.Content)
	if err != nil {
		return nil, err
	}
	r.Date = r.Date.Add(time.Second)
	return r.Encode(), nil
}
