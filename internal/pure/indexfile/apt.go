package indexfile

import (
	"regexp"
	"time"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

func parseRelease(content []byte) (*Index, error) {
	r, err := repoindex.ParseRelease(content)
	if err != nil {
		return nil, err
	}
	x := &Index{
		Codename: r.Codename, Suite: r.Suite, Dates: indexformat.Dates{Date: r.Date, ValidUntil: r.ValidUntil},
		needed: r.Needed, read: r.Read,
	}
	for _, l := range r.Lists {
		x.Lists = append(append(x.Lists, l.File), l.Packed...)
	}
	return x, nil
}

var dateField = regexp.MustCompile(`(?im)^Date[ \t]*:[^\r\n]*`)

// renewRelease makes a Release file one second later. It stays valid until the same time.
func renewRelease(x *Index) ([]byte, error) {
	date := x.Dates.Date.Add(time.Second).UTC().Format(time.RFC1123)
	return dateField.ReplaceAllLiteral(x.Content, []byte("Date: "+date)), nil
}
