package dashboard

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/search"
)

// Matches are the releases that the start of a digest, NAME=VERSION or a package URL names.
type Matches struct {
	Schema string `json:"schema"`
	Query  string `json:"query"` // in its canonical form

	bus.Found
}

var matchParameters = parameters{"q": "8 to 64 digits of the id of a release, of the digest of a request or of the SHA-256 of a file; NAME=VERSION; or a package URL"}

// matches serves the JSON search. It returns up to [search.MaxMatches] matches, and leaves
// the choice to the client.
func (b *Board) matches(r *http.Request) (any, error) {
	asked, err := matchParameters.read(r)
	if err != nil {
		return nil, err
	}
	const schema = "reprosign.matches.v1"
	if asked["q"] == "" { // as everywhere, an empty parameter is an absent one
		return Matches{Schema: schema}, nil
	}
	q, err := search.Parse(asked["q"])
	if err != nil {
		return nil, badRequest("The parameter q is invalid: %v.", err)
	}
	found, err := b.match(r.Context(), q)
	return Matches{Schema: schema, Query: q.String(), Found: found}, err
}

// match runs the search q.
func (b *Board) match(ctx context.Context, q search.Query) (bus.Found, error) {
	return q.Run(ctx, b.reader, b.policies.byDigest)
}

// shortRelease matches the path of a release with an incomplete ID. Its groups are the text
// before the ID, the ID, and the text after it.
var shortRelease = regexp.MustCompile(`^((?:/api/v1)?/releases/)([0-9a-fA-F]{1,63})(/.*)?$`)

// withShortIDs redirects a GET or HEAD request whose path has a prefix of a release ID, of
// at least [search.MinDigits] digits, to the path with the full ID. It passes all other
// requests to next.
func (b *Board) withShortIDs(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		parts := shortRelease.FindStringSubmatch(r.URL.EscapedPath())
		// Pass on a path without a short ID, an ID with too few digits, and other
		// methods.
		if parts == nil || len(parts[2]) < search.MinDigits || r.Method != http.MethodGet && r.Method != http.MethodHead {
			next.ServeHTTP(w, r)
			return
		}
		r.Pattern = parts[1] + "{short}" // for the metrics
		to, err := b.expandShortID(r, parts[1], strings.ToLower(parts[2]), parts[3])
		if err == nil {
			err = redirect(w, r, to)
		}
		if err != nil {
			b.fail(w, r, err)
		}
	})
}

// expandShortID returns pathStart + ID + pathEnd, where ID is the full ID of the release
// that begins with idPrefix. If several do, it returns the URL of the search for an HTML
// page, and an error for any other route.
func (b *Board) expandShortID(r *http.Request, pathStart, idPrefix, pathEnd string) (link, error) {
	found, err := b.match(r.Context(), search.Query{Prefix: idPrefix})
	if err != nil {
		return "", err
	}
	releases := slices.DeleteFunc(found.Matches, func(m bus.Match) bool { return m.By != bus.MatchedRelease })
	switch {
	case len(releases) == 0:
		return "", coordinator.ErrNotFound
	case len(releases) == 1:
		query := url.URL{RawQuery: r.URL.RawQuery}
		return link(pathStart + releases[0].Release.String() + pathEnd + query.String()), nil
	case kindOf(r.URL.Path) == kindPage:
		return link("/search?q=" + idPrefix), nil
	}
	return "", badRequest("The ids of %d releases begin with %s. /api/v1/search?q=%[2]s lists them.", len(releases), idPrefix)
}
