package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/purl"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/release/search"
)

// similarNames bounds the names that a search without a result lists.
const similarNames = 20

// Search holds the contents of the search page, which is shown if a query does not lead
// straight to another page.
type Search struct {
	Schema  string   `json:"schema"`
	Query   string   `json:"query"`
	Digest  bool     `json:"digest"`           // the query is a digest that matches nothing
	Similar []string `json:"similar,omitzero"` // names that begin with the query
	// Withdrawn is the withdrawal of the file with this digest, which is in no decision.
	Withdrawn *coordinator.FileWithdrawal `json:"withdrawn,omitzero"`
	// Found is the result of a search for releases that matched none or several, or whose
	// only match is doubtful because a part of the package URL could not be checked.
	Found *bus.Found `json:"found,omitzero"`
	// Approvals lists the newest approvals that match, if there are several. An approval
	// permits signing a file or tag that nobody rebuilt.
	Approvals []Approved `json:"approvals,omitzero"`
}

// queryKind is the form of a search query, which determines where it is looked up.
type queryKind int

const (
	queryNothing queryKind = iota
	queryTooLong
	queryDigest
	queryFingerprint
	queryNumber
	queryName
)

// readQuery classifies text by its form, and returns it normalized for the lookup. It
// accepts digests and fingerprints with spaces, colons, line breaks and in any case, as
// people copy them.
func readQuery(text string) (query string, kind queryKind) {
	text = strings.TrimSpace(strings.ToValidUTF8(text, "�"))
	if text == "" {
		return "", queryNothing
	}
	if digest := digestOf(text); digest != "" && !purl.Is(text) {
		return digest, queryDigest
	}
	if len(text) > maxFilter {
		return "", queryTooLong
	}
	joined := strings.NewReplacer(" ", "", ":", "", "\n", "", "\r", "", "\t", "").Replace(strings.ToLower(text))
	joined = strings.TrimPrefix(strings.TrimPrefix(joined, "sha256"), "0x")
	const fingerprintDigits = 40
	switch isHex := strings.Trim(joined, "0123456789abcdef") == ""; {
	case isHex && len(joined) == fingerprintDigits:
		return strings.ToUpper(joined), queryFingerprint
	case strings.Trim(text, "0123456789") == "" && len(text) < search.ShortDigits:
		return text, queryNumber
	}
	return text, queryName
}

// digestOf returns the SHA-256 in text in lower case, or "". It tolerates line breaks
// from a terminal, and the output of sha256sum, without and with --tag:
//
//	DIGEST  FILE
//	SHA256 (FILE) = DIGEST
func digestOf(text string) string {
	const digestDigits = 64
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	// Join consecutive hexadecimal words until they have the length of a digest. Start over
	// after any other word, or if they get too long.
	digits := ""
	for word := range strings.FieldsFuncSeq(strings.ToLower(text), isSeparator) {
		digits += word
		if len(digits) > digestDigits {
			digits = word
		}
		if strings.Trim(digits, "0123456789abcdef") != "" {
			digits = ""
		}
		if len(digits) == digestDigits {
			return digits
		}
	}
	return ""
}

// packageURL is the URL of the page about a source or a package.
func packageURL(name string) string {
	parts := strings.Split(name, "/") // Go modules have such names
	for i, p := range parts {
		parts[i] = url.PathEscape(p)
	}
	return "/packages/" + strings.Join(parts, "/")
}

// checkWord returns a 400 error if s is too long, contains a NUL or is not valid UTF-8.
func checkWord(s string) error {
	if len(s) > maxFilter || strings.ContainsRune(s, 0) || !utf8.ValidString(s) {
		return badRequest("A name has at most %d bytes of UTF-8.", maxFilter)
	}
	return nil
}

// search redirects to the thing that the parameter "q" names: a digest or its prefix, a
// fingerprint, a log entry, a file, a package or a version of it. If nothing matches, it
// returns a page with similar names.
func (b *Board) search(r *http.Request) (any, error) {
	asked := r.URL.Query().Get("q")
	page := Search{Schema: "reprosign.search.v1", Query: asked}
	query, kind := readQuery(asked)
	switch kind {
	case queryNothing:
		return page, nil
	case queryTooLong:
		return nil, badRequest("Search for at most %d bytes.", maxFilter)
	case queryDigest:
		digest, err := attest.ParseDigest(query)
		if err != nil {
			return nil, err
		}
		return b.findDigest(r, page, digest)
	case queryFingerprint:
		return link(fmt.Sprintf("/certificates/%s.asc", query)), nil
	case queryNumber:
		return link("/log/" + query), nil
	case queryName:
	}
	q, err := search.Parse(query)
	switch {
	case errors.Is(err, search.ErrNoQuery):
		return b.findName(r, page, query)
	case err != nil:
		return nil, badRequest("This package URL cannot be looked up: %v.", err)
	}
	return b.findReleases(r, page, q, query)
}

// findReleases redirects to the single release or file that q matches, or returns a page
// with the candidates. text is the query from which q was parsed. Matches that have the
// same digest and belong to repeated builds of the same packages count as one.
func (b *Board) findReleases(r *http.Request, page Search, q search.Query, text string) (any, error) {
	found, err := b.match(r.Context(), q)
	if err != nil {
		return nil, err
	}
	found.Matches = search.Distinct(found.Matches, search.SameBuild)
	switch {
	// The query looks like the start of a digest, and no release matches. Try the
	// approvals, and then the names.
	case len(found.Matches) == 0 && q.Prefix != "":
		if answer, err := b.findApproved(r.Context(), page, withDigest(q.Prefix)...); answer != nil || err != nil {
			return answer, err
		}
		page.Digest = true
		return b.findName(r, page, text) // it may be a name that looks like digits
	case len(found.Matches) == 0:
		page.Found = &found
		page.Similar, err = b.namesFor(r.Context(), q.Name)
		return page, err
	case len(found.Matches) > 1 || found.Matches[0].Doubtful:
		page.Found = &found
		return page, nil
	}
	m := found.Matches[0]
	// The query matched a file's digest. MatchedOther means a file that was not agreed on.
	if m.By == bus.MatchedFile || m.By == bus.MatchedOther {
		return b.findDigest(r, page, m.Digest)
	}
	return link("/releases/" + m.Release.String()), nil
}

// namesFor returns up to similarNames package names that begin with name. It adds name
// itself if a source has that name.
func (b *Board) namesFor(ctx context.Context, name string) ([]string, error) {
	names, err := b.reader.NamesLike(ctx, name, similarNames)
	if err != nil || slices.Contains(names, name) {
		return names, err
	}
	sources, err := b.reader.Listing(ctx, coordinator.Filter{Source: name}, 1)
	if len(sources) > 0 {
		names = slices.Insert(names, 0, name)
	}
	return names, err
}

// findDigest redirects to the release, file, approval, queued request or statement with the
// given digest. It returns the search page for an unknown digest, for several matching
// approvals, and for a withdrawn file that is in no decision.
//
// The lookups run in order, and the first that finds something or fails ends the search.
// The caller ignores a link that comes with an error.
func (b *Board) findDigest(r *http.Request, page Search, digest attest.Digest) (any, error) {
	if _, err := b.reader.View(r.Context(), digest); !errors.Is(err, coordinator.ErrNotFound) {
		return link("/releases/" + digest.String()), err
	}
	if release, err := b.reader.ByArtifact(r.Context(), digest); !errors.Is(err, coordinator.ErrNotFound) {
		return link("/releases/" + release.String() + "?file=" + digest.String()), err
	}
	if answer, err := b.findApproved(r.Context(), page, withDigest(digest.String())...); answer != nil || err != nil {
		return answer, err
	}
	var err error
	page.Withdrawn, err = b.withdrawalOf(r.Context(), digest)
	if page.Withdrawn != nil || err != nil {
		return page, err
	}
	if f, err := b.reader.DifferingFile(r.Context(), digest); !errors.Is(err, coordinator.ErrNotFound) {
		return link("/releases/" + f.Release.String() + "?file=" + digest.String()), err
	}
	if queued, err := b.reader.Queued(r.Context(), backlog.Filter{Digest: digest}, 1); len(queued) > 0 || err != nil {
		return link("/queue?request=" + digest.String()), err
	}
	if _, err := b.reader.Body(r.Context(), digest); !errors.Is(err, coordinator.ErrNotFound) {
		return link("/body/" + digest.String()), err
	}
	page.Digest = true
	return page, nil
}

// findName redirects to the file, package or approval with the given name, or returns a
// page with the package names that begin with it.
func (b *Board) findName(r *http.Request, page Search, name string) (any, error) {
	files, err := b.reader.Packages(r.Context(), coordinator.PackageFilter{File: name}, 1)
	if err != nil {
		return nil, err
	}
	// A file that has the same name as its package leads to the package's page instead.
	if len(files) > 0 && files[0].Name != name {
		return link(fmt.Sprintf("/releases/%v?file=%v", files[0].Release, files[0].SHA256)), nil
	}
	sources, err := b.reader.Listing(r.Context(), coordinator.Filter{Source: name}, 1)
	if err != nil {
		return nil, err
	}
	if len(sources) > 0 || len(files) > 0 {
		return link(packageURL(name)), nil
	}
	if files, err = b.reader.Packages(r.Context(), coordinator.PackageFilter{Name: name}, 1); err != nil {
		return nil, err
	}
	if len(files) > 0 {
		return link(packageURL(name)), nil
	}
	if answer, err := b.findApproved(r.Context(), page, coordinator.ApprovedFilter{Name: name}); answer != nil || err != nil {
		return answer, err
	}
	page.Similar, err = b.reader.NamesLike(r.Context(), name, similarNames)
	return page, err
}

// findApproved searches the approvals, which permit signing a file or tag that nobody
// rebuilt. It tries filters in order, and stops at the first that matches. It returns a
// redirect for a single approval, a page for several, and nil if no filter matches.
func (b *Board) findApproved(ctx context.Context, page Search, filters ...coordinator.ApprovedFilter) (answer any, err error) {
	for _, f := range filters {
		page.Approvals, err = b.listApproved(ctx, f, pageSize)
		switch {
		case err != nil:
			return nil, err
		case len(page.Approvals) == 1:
			return link(approvalURL(page.Approvals[0].ID)), nil
		case len(page.Approvals) > 1:
			return page, nil
		}
	}
	return nil, nil
}

// withDigest returns the filters that match prefix, which is all or the start of a digest,
// against the ID of an approval and against the approved file.
func withDigest(prefix string) []coordinator.ApprovedFilter {
	return []coordinator.ApprovedFilter{{ID: prefix}, {SHA256: prefix}}
}

// notRebuiltError returns the 404 error for a lookup of a file that is in no release. An
// approved file gets an error too, with a link to its approval, because programs take any
// successful response for the result of a rebuild.
func (b *Board) notRebuiltError(ctx context.Context, sum attest.Digest) error {
	found, err := b.listApproved(ctx, coordinator.ApprovedFilter{SHA256: sum.String()}, 1)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return errNotFound
	}
	return &problem{http.StatusNotFound, "Approved, not rebuilt", fmt.Sprintf("This file is in no release. It was %s: see /api/v1%s.", found[0].Sentence, approvalURL(found[0].ID))}
}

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

// FileReleases lists the releases whose logged decision includes a certain file, the last
// opened first.
type FileReleases struct {
	Schema   string        `json:"schema"`
	Releases []FileRelease `json:"releases"`
}

// FileRelease is one of [FileReleases].
type FileRelease struct {
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        bus.State     `json:"state"`
	Reason       string        `json:"reason"`
	Insecure     bool          `json:"insecure"` // the release's policy is marked as insecure
}

var sha512Parameters = parameters{"suite": "only releases of this suite"}

// releasesWith lists up to maxLimit releases whose logged decision includes the file with a
// given SHA-512. A file whose digest is still secret gets the same empty list as an unknown
// file.
func (b *Board) releasesWith(r *http.Request) (any, error) {
	q, err := sha512Parameters.read(r)
	if err != nil {
		return nil, err
	}
	var file attest.Digest512
	if file.UnmarshalText([]byte(strings.ToLower(r.PathValue("sha512")))) != nil {
		return nil, badRequest("A SHA-512 has 128 hexadecimal digits.")
	}
	views, err := b.reader.ReleasesWith(r.Context(), file, q["suite"], maxLimit)
	if err != nil {
		return nil, err
	}
	out := FileReleases{Schema: "reprosign.file-releases.v1", Releases: []FileRelease{}}
	for _, v := range views {
		insecure, err := b.marks.insecure(r.Context(), v.Policy)
		if err != nil {
			return nil, err
		}
		out.Releases = append(out.Releases, FileRelease{v.Release, v.Suite, v.Source, v.Version, v.Architecture, v.State, v.Reason, insecure})
	}
	return out, nil
}
