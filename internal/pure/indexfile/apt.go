package indexfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/reprosign/reprosign/attest"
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
		needed: r.Needed, read: r.Read, readAgain: r.ReadAgain, digests: lists(r.Lists).digests,
	}
	for _, l := range r.Lists {
		x.Lists = append(append(x.Lists, l.File), l.Packed...)
	}
	return x, nil
}

type lists []repoindex.List

// digests reads each list in the first form that is there.
func (all lists) digests(open func(repoindex.File) (io.ReadCloser, error)) (digests []attest.Digest, _ error) {
	for _, l := range all {
		for _, form := range append([]repoindex.File{l.File}, l.Packed...) {
			found, err := scanDigests(form, open)
			if err == nil {
				digests = append(digests, found...)
				break
			}
			if !errors.Is(err, repoindex.ErrMissing) {
				return nil, fmt.Errorf("list %s: %w", form.Name, err)
			}
		}
	}
	return digests, nil
}

func scanDigests(list repoindex.File, open func(repoindex.File) (io.ReadCloser, error)) (digests []attest.Digest, _ error) {
	const field, maxLine = "SHA256", 2 << 20 // more than a paragraph may have
	file, err := open(list)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	plain, err := repoindex.Unpack(list.Name, file)
	if err != nil {
		return nil, err
	}
	lines := bufio.NewScanner(io.LimitReader(plain, repoindex.MaxList))
	lines.Buffer(make([]byte, bufio.MaxScanTokenSize), maxLine)
	for lines.Scan() {
		line := lines.Bytes()
		if len(line) < len(field) || !bytes.EqualFold(line[:len(field)], []byte(field)) {
			continue
		}
		var digest attest.Digest
		value, isField := bytes.CutPrefix(bytes.TrimSpace(line[len(field):]), []byte(":"))
		if value = bytes.TrimSpace(value); isField && (digest.UnmarshalText(value) == nil || digest.UnmarshalText(bytes.ToLower(value)) == nil) {
			digests = append(digests, digest)
		}
	}
	return digests, lines.Err()
}

var dateField = regexp.MustCompile(`(?im)^Date[ \t]*:[^\r\n]*`)

// renewRelease makes a Release file one second later. It stays valid until the same time.
func renewRelease(x *Index) ([]byte, error) {
	date := x.Dates.Date.Add(time.Second).UTC().Format(time.RFC1123)
	return dateField.ReplaceAllLiteral(x.Content, []byte("Date: "+date)), nil
}
