package dashboard

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

const (
	typeSVG = "image/svg+xml"
	// cacheBadge lets other sites that embed badges cache them for five minutes.
	cacheBadge = "public, max-age=300"
	// maxBadge bounds the text of a badge, in characters.
	maxBadge = 80
	// tenLettersWidth is the width of ten characters, in pixels. The text is scaled to fit
	// the badge, whatever font the browser uses.
	tenLettersWidth = 64
)

// The colors of badges: green, brown and gray.
const badgeGood, badgeNotice, badgeCalm = "#14643f", "#7a4a05", "#4c5654"

var badgeParameters = parameters{
	"suite":        "the package in this suite",
	"architecture": "the package for this architecture",
}

// badgeContent holds what a badge, a small SVG image for other sites, says about one
// version of a package.
type badgeContent struct {
	version string
	// whether the rebuilders agreed
	result coordinator.Result
	// of the release
	state    bus.State
	insecure bool
	// whether two builds confirm the agreed files
	compared pkgstatus.Comparison
	rating   pkgstatus.Rating // how the version counts in the reproducibility rate; may be empty
}

// badness returns a rank that is higher for a worse outcome. It ranks by result, and then
// by comparison. A version that was withdrawn, or whose builds disagree, ranks highest.
func (c badgeContent) badness() int {
	results := []coordinator.Result{coordinator.ResultEqual, coordinator.ResultWaiting, coordinator.ResultFailed, coordinator.ResultDiffers}
	comparisons := []pkgstatus.Comparison{"", pkgstatus.Reproduced, pkgstatus.PartlyCompared, pkgstatus.BuiltOnce}
	if c.compared == pkgstatus.NotReproduced || c.rating == pkgstatus.RatedWithdrawn {
		return len(results) * len(comparisons)
	}
	return slices.Index(results, c.result)*len(comparisons) + slices.Index(comparisons, c.compared)
}

// badge serves an SVG badge for embedding in other sites. It looks up the published
// versions (those that users get) of a source or binary package or, if none is published,
// its newest versions. Among the suites and architectures it picks the highest version in
// Debian's order, and shows that version's worst result.
func (b *Board) badge(r *http.Request) (any, error) {
	if r.PathValue("file") != "badge.svg" {
		return nil, errNoPage
	}
	q, err := badgeParameters.read(r)
	if err != nil {
		return nil, err
	}
	name := strings.TrimSpace(r.PathValue("name"))
	if err := checkWord(name); err != nil {
		return nil, err
	}
	// Use the first lookup that finds something: name as a source, then the published
	// files of the binary package name, then its newest files.
	found, err := b.badgesOfSource(r.Context(), q.with("source", name))
	for _, which := range []string{"published", "newest"} {
		if err == nil && len(found) == 0 {
			found, err = b.badgesOfFiles(r.Context(), q.with("name", name).with(which, "true"))
		}
	}
	if err != nil {
		return nil, err
	}
	// If nothing was found, the zero value draws the badge "not rebuilt".
	var shown badgeContent
	if len(found) > 0 {
		shown = slices.MaxFunc(found, func(a, b badgeContent) int {
			return cmp.Or(packaging.CompareVersions(a.version, b.version), a.badness()-b.badness())
		})
		// A stolen key outweighs any other result of the same version.
		if i := slices.IndexFunc(found, func(other badgeContent) bool {
			return other.state == bus.StateStolen && other.version == shown.version
		}); i >= 0 {
			shown = found[i]
		}
		shown.insecure = slices.ContainsFunc(found, func(other badgeContent) bool { return other.insecure && other.version == shown.version })
	}
	return response.File{Data: shown.draw(), ContentType: typeSVG, Cache: cacheBadge}, nil
}

// badgesOfSource returns the results of the published versions of a source, or else of its
// newest versions. If it finds neither, it retries with the names in q in lower case.
func (b *Board) badgesOfSource(ctx context.Context, q query) ([]badgeContent, error) {
	filter := pkgstatus.PublishedFilter{Suite: q["suite"], Sources: []string{q["source"]}, Architecture: q["architecture"]}
	published, err := b.reader.PublishedVersions(ctx, filter, maxLimit)
	if err != nil {
		return nil, err
	}
	found, err := b.badgesOfPublished(ctx, published)
	if err != nil || len(found) > 0 {
		return found, err
	}

	// No version is published, so use the standings: the results of the newest version in
	// each suite and architecture.
	standings, err := b.reader.Standings(ctx, coordinator.Filter{Suite: q["suite"], Source: q["source"], Architecture: q["architecture"]}, maxLimit)
	if lowered, changed := q.lower("suite", "source", "architecture"); err == nil && len(standings) == 0 && changed {
		return b.badgesOfSource(ctx, lowered)
	}
	if err != nil {
		return nil, err
	}
	var ids []attest.Digest
	for _, s := range standings {
		ids = append(ids, s.Releases...)
	}
	compared, err := b.reader.Reproductions(ctx, ids)
	for _, s := range standings {
		var rating pkgstatus.Rating
		// published can name a "refused" release even if no version is published. Such a
		// release ended unsigned. If it is the release of s, use its rating.
		if i := slices.IndexFunc(published, func(v pkgstatus.PublishedVersion) bool { return v.Refused.Release == s.Release }); i >= 0 {
			rating = published[i].Refused.Rating
		}
		for _, id := range s.Releases {
			found = append(found, badgeContent{s.Version, s.Result, s.State, s.Insecure, compared[id].Comparison, rating})
		}
	}
	return found, err
}

// resultsOfRatings says which result a badge has for each rating.
var resultsOfRatings = map[pkgstatus.Rating]coordinator.Result{
	pkgstatus.RatedReproduced: coordinator.ResultEqual, pkgstatus.RatedBuiltOnce: coordinator.ResultEqual,
	pkgstatus.RatedNotReproduced: coordinator.ResultDiffers, pkgstatus.RatedPublisherDiffers: coordinator.ResultDiffers,
	pkgstatus.RatedFailed: coordinator.ResultFailed, pkgstatus.RatedNotRebuilt: coordinator.ResultWaiting,
}

// badgesOfPublished returns a badge content for each release behind an entry of published,
// and one for each published version that has no release.
func (b *Board) badgesOfPublished(ctx context.Context, published []pkgstatus.PublishedVersion) ([]badgeContent, error) {
	var ids []attest.Digest
	for _, v := range published {
		ids = append(ids, v.Releases...)
	}
	compared, err := b.reader.Reproductions(ctx, ids)
	var found []badgeContent
	for _, v := range published {
		c := badgeContent{version: v.Version, result: resultsOfRatings[v.Rating], state: bus.State(v.State), insecure: v.Insecure, rating: v.Rating}
		if v.Version != "" && len(v.Releases) == 0 {
			found = append(found, c)
		}
		for _, id := range v.Releases {
			c.compared = compared[id].Comparison
			found = append(found, c)
		}
	}
	return found, err
}

// badgesOfFiles returns the results of the package files that match q. A file whose result
// is unknown gets the result of its source.
func (b *Board) badgesOfFiles(ctx context.Context, q query) ([]badgeContent, error) {
	files, _, err := b.findPackages(ctx, q, coordinator.PackagePosition{}, maxLimit)
	if err != nil {
		return nil, err
	}
	comparisons, err := b.compareFiles(ctx, files)
	if err != nil {
		return nil, err
	}
	var found []badgeContent
	for i, p := range files {
		s := badgeContent{version: p.Version, result: p.Result, state: p.State, compared: comparisons[i]}
		// Too few builds have the file to tell. Use the result of its source's newest
		// version (p.Counted), or else of its source's published version.
		if p.Result == coordinator.ResultUnknown {
			s.result = cmp.Or(p.Counted, resultsOfRatings[p.Published])
		}
		// The rating tells whether only the publisher's build differs.
		if p.Result == coordinator.ResultDiffers {
			s.rating = p.Published
		}
		if s.insecure, err = b.marks.insecure(ctx, p.Policy); err != nil {
			return nil, err
		}
		found = append(found, s)
	}
	return found, nil
}

// words returns the text and the color of the badge. The first case that applies wins, so
// a withdrawal or a stolen key hides the result of the builds.
func (c badgeContent) words() (text, color string) {
	switch {
	case c.state == bus.StateWithdrawn, c.rating == pkgstatus.RatedWithdrawn:
		return "withdrawn " + c.version, badgeNotice
	case c.state == bus.StateStolen:
		return "stolen key: " + c.version, badgeNotice
	case c.rating == pkgstatus.RatedPublisherDiffers, c.rating == pkgstatus.RatedNotRebuilt:
		return lookOfRating(c.rating).Word + ": " + c.version, badgeCalm
	case c.result == coordinator.ResultDiffers, c.compared == pkgstatus.NotReproduced:
		return "not reproduced", badgeCalm
	case c.result == coordinator.ResultEqual && isUnconfirmed(c.state, c.compared):
		return lookOfComparison(c.compared).Word + ": " + c.version, badgeCalm
	case c.result == coordinator.ResultEqual && c.insecure:
		return "reproducible: " + lookOfState(c.state).Word + " " + c.version, badgeNotice
	case c.result == coordinator.ResultEqual:
		return "reproducible: " + lookOfState(c.state).Word + " " + c.version, badgeGood
	case c.result == coordinator.ResultFailed:
		return "rebuild failed: " + c.version, badgeCalm
	case c.result == coordinator.ResultWaiting:
		return "rebuild waiting: " + c.version, badgeCalm
	}
	return "not rebuilt", badgeCalm
}

func (c badgeContent) draw() []byte {
	text, color := c.words()
	if runes := []rune(text); len(runes) > maxBadge {
		text = string(runes[:maxBadge-1]) + "…"
	}
	text += markOf(c.insecure)
	var escaped bytes.Buffer
	_ = xml.EscapeText(&escaped, []byte(text)) // writing to a buffer cannot fail
	width := tenLettersWidth * utf8.RuneCountInString(text) / 10
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="20" role="img" aria-label="%[2]s"><title>%[2]s</title>`+
		`<rect width="%[1]d" height="20" rx="3" fill="%[3]s"/>`+
		`<text x="8" y="14" textLength="%[4]d" fill="#fff" font-family="Verdana,DejaVu Sans,sans-serif" font-size="11">%[2]s</text></svg>`+"\n",
		width+16, &escaped, color, width)
}
