// Package search finds releases by a digest prefix, NAME=VERSION, or a package URL.
// Coordinators and dashboards give the same results, because both call [Query.Run]. That
// method searches only public data, so it reveals nothing that is under embargo.
//
// For coordinators the package also finds approvals, indexes and exemptions, and the items
// that depend on a given key. These searches read data under embargo too; see [ItemRow].
package search

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/internal/format/purl"
)

// MinDigits is the minimum length of a digest prefix in a query. ShortDigits is the length
// to which ids are abbreviated in output.
const (
	MinDigits   = 8
	ShortDigits = 12
)

// ErrNoQuery is returned for text that has none of the forms of a [Query].
var ErrNoQuery = errors.New("expected the start of an id, NAME=VERSION or a package URL")

var digits = regexp.MustCompile(fmt.Sprintf(`^[0-9a-f]{%d,64}$`, MinDigits))

// Query is a parsed search. Either Prefix or Name is set.
type Query struct {
	Prefix string // digest prefix, in lowercase hexadecimal

	Name    string   // name of a source or of a package
	Version string   // if empty, the highest version in each suite matches
	URL     purl.URL // set if Name and Version come from a package URL
}

// Parse parses a query. A digest prefix may be in upper or lower case, and may have a
// leading "sha256:" and a trailing ellipsis.
func Parse(text string) (Query, error) {
	text = strings.TrimSpace(text)
	if purl.Is(text) {
		u, err := purl.Parse(text)
		return Query{Name: u.Name, Version: u.Version, URL: u}, err
	}
	if prefix := strings.TrimRight(strings.TrimPrefix(strings.ToLower(text), "sha256:"), ".…"); digits.MatchString(prefix) {
		return Query{Prefix: prefix}, nil
	}
	name, version, _ := strings.Cut(text, "=")
	name = strings.TrimSpace(name)
	version = strings.TrimSpace(version)
	if !isWord(name) || !isWord(version) || len(text) > purl.MaxLength {
		return Query{}, ErrNoQuery
	}
	return Query{Name: name, Version: version}, nil
}

func isWord(s string) bool {
	return s != "" && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
}

// String returns the canonical text of the query.
func (q Query) String() string {
	switch {
	case q.Prefix != "":
		return q.Prefix
	case q.URL.Type != "":
		return q.URL.String()
	}
	return q.Name + "=" + q.Version
}
