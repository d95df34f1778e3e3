package indexfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
)

// keepField matches the field of a Release file that sets how many versions of a package
// the index lists.
var keepField = regexp.MustCompile(`(?im)^` + indexrecord.KeepField + `[ \t]*:(.*)`)

// parseRelease parses an apt Release file. It does not open the package lists that the file
// names.
func parseRelease(content []byte) (*Index, error) {
	r, err := repoindex.ParseRelease(content)
	if err != nil {
		return nil, err
	}
	x := &Index{
		Codename: r.Codename, Suite: r.Suite, Dates: indexformat.Dates{Date: r.Date, ValidUntil: r.ValidUntil},
		needed: r.Needed, read: r.Read, readAgain: r.ReadAgain, digests: lists(r.Lists).readDigests,
	}
	if field := keepField.FindSubmatch(content); field != nil {
		x.Keep = string(bytes.TrimSpace(field[1]))
	}
	x.readDistinct = func(open func(repoindex.File) (io.ReadCloser, error), mayMiss func(string) bool, each func(repoindex.Entry) error) error {
		distinct := repoindex.Release{Lists: lists(r.Lists).distinct(mayMiss)}
		return distinct.Read(open, mayMiss, each)
	}
	for _, l := range r.Lists {
		x.Lists = append(x.Lists, l.File)
		x.Lists = append(x.Lists, l.Packed...)
	}
	return x, nil
}

// lists are the package lists that a Release file names. Each list can exist in several
// forms, such as Packages, Packages.gz and Packages.xz.
type lists []repoindex.List

// distinct returns the lists that do not duplicate an earlier list of the same component.
// Two lists are duplicates if their forms have the same suffixes, sizes and digests, and
// mayMiss allows the same forms to be missing. mayMiss may be nil.
func (all lists) distinct(mayMiss func(name string) bool) lists {
	var kept lists
	seen := map[string]bool{}
	for _, l := range all {
		var key strings.Builder
		fmt.Fprintln(&key, indexrecord.ComponentOf(repoindex.Entry{List: l.Name}))
		for _, form := range append([]repoindex.File{l.File}, l.Packed...) {
			isOptional := mayMiss != nil && mayMiss(form.Name)
			fmt.Fprintln(&key, strings.TrimPrefix(form.Name, l.Name), form.Size, form.SHA256, form.SHA512, isOptional)
		}
		if !seen[key.String()] {
			seen[key.String()] = true
			kept = append(kept, l)
		}
	}
	return kept
}

// readDigests returns the digests of the packages in the distinct lists. It reads the first
// form of each list that exists, and skips a list that exists in no form.
func (all lists) readDigests(open func(repoindex.File) (io.ReadCloser, error)) (digests []attest.Digest, _ error) {
	for _, l := range all.distinct(nil) {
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

// scanDigests returns the values of the fields SHA256 in a list. It is faster than the parser, because
// it looks at single lines and checks nothing.
func scanDigests(list repoindex.File, open func(repoindex.File) (io.ReadCloser, error)) (digests []attest.Digest, _ error) {
	const field = "SHA256"
	const maxLine = 2 << 20 // bytes; more than a paragraph may have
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
		value, isField := bytes.CutPrefix(bytes.TrimSpace(line[len(field):]), []byte(":"))
		if !isField {
			continue
		}
		if digest, ok := parseDigest(bytes.TrimSpace(value)); ok {
			digests = append(digests, digest)
		}
	}
	return digests, lines.Err()
}

// parseDigest parses a SHA-256 digest in hexadecimal. Like package repoindex, it also
// accepts uppercase digits.
func parseDigest(text []byte) (digest attest.Digest, ok bool) {
	err := digest.UnmarshalText(text)
	if err != nil {
		err = digest.UnmarshalText(bytes.ToLower(text))
	}
	return digest, err == nil
}

var dateField = regexp.MustCompile(`(?im)^Date[ \t]*:[^\r\n]*`)

// renewRelease returns the Release file with a Date that is one second later. Valid-Until does not change.
func renewRelease(x *Index) ([]byte, error) {
	date := x.Dates.Date.Add(time.Second).UTC().Format(time.RFC1123)
	return dateField.ReplaceAllLiteral(x.Content, []byte("Date: "+date)), nil
}
