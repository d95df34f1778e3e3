// Package search finds releases by what people copy and type: the start of a digest,
// NAME=VERSION, or a package URL. Coordinators and dashboards give the same results, because
// both call [Query.Run]. They search only public data, so the embargo holds.
//
// For coordinators it also finds approvals, indexes and exemptions, and all that rests on a key.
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

// MinDigits is the shortest start of a digest that is looked up, and ShortDigits the length in
// which ids are printed.
const (
	MinDigits   = 8
	ShortDigits = 12
)

// ErrNoQuery says that a text has none of the forms of a [Query].
var ErrNoQuery = errors.New("expected the start of an id, NAME=VERSION or a package URL")

var digits = regexp.MustCompile(fmt.Sprintf(`^[0-9a-f]{%d,64}$`, MinDigits))

// Query has either a Prefix or a Name.
type Query struct {
	Prefix string // of a digest, in lower case

	Name    string   // of a source or of a package
	Version string   // empty: the highest one of each suite
	URL     purl.URL // if name and version come from one
}

// Parse reads a query. It takes digests in any case, after "sha256:" and before an ellipsis.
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
