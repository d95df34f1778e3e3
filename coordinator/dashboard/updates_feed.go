package dashboard

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	typeAtom = "application/atom+xml; charset=utf-8"
	// maxEntries bounds a feed.
	maxEntries = 50
	// maxSearchedReleases is how many of a rebuilder's newest releases are searched for
	// builds that failed or differ.
	maxSearchedReleases = 400
)

var errNoFeed = &problem{http.StatusNotFound, "Not found", "There is no such suite, package or rebuilder, or it has no data yet."}

// feed is an Atom feed (RFC 4287).
type feed struct {
	XMLName xml.Name    `xml:"http://www.w3.org/2005/Atom feed"`
	ID      string      `xml:"id"`
	Title   string      `xml:"title"`
	Updated string      `xml:"updated"`
	Author  string      `xml:"author>name"`
	Links   []feedLink  `xml:"link"`
	Entries []feedEntry `xml:"entry"`
}

// feedLink is relative to the URL of the feed, since the dashboard does not know its own name.
type feedLink struct {
	Rel  string `xml:"rel,attr"`
	Href string `xml:"href,attr"`
}

type feedEntry struct {
	ID      string   `xml:"id"`
	Title   string   `xml:"title"`
	Updated string   `xml:"updated"`
	Link    feedLink `xml:"link"`
	Summary string   `xml:"summary"`
}

// feedEvent is the outcome of a release, or of one rebuilder's build of it. It becomes one
// feed entry.
type feedEvent struct {
	release   *coordinator.View
	rebuilder string // empty unless the event is about a build
	outcome   string // the state or view, as the API names it
	word      string // the outcome, as the pages name it
	at        attest.Time
}

// suiteFeed serves the feed of the releases of a suite that were recently signed or ended.
func (b *Board) suiteFeed(r *http.Request) (any, error) {
	suite, err := feedNameIn(r)
	if err != nil {
		return nil, err
	}
	suite = strings.ToLower(suite)
	counts, err := b.reader.Counts(r.Context())
	if err != nil {
		return nil, err
	}
	if counts[suite] == nil {
		return nil, errNoFeed
	}
	found, err := b.reader.EndedLast(r.Context(), suite, maxLimit)
	if err != nil {
		return nil, err
	}
	return b.feed(r, "Releases of "+suite, outcomes(found))
}

// packageFeed serves the feed of the releases of a source, or of a binary package's source.
func (b *Board) packageFeed(r *http.Request) (any, error) {
	name, err := feedNameIn(r)
	if err != nil {
		return nil, err
	}
	// Try the name as a binary package first, and otherwise as a source. q has the name
	// in the spelling that matched, which may be lower case.
	packages, q, err := b.findPackages(r.Context(), query{"name": name, "newest": "true"}, coordinator.PackagePosition{}, 1)
	if err != nil {
		return nil, err
	}
	source := name
	if len(packages) > 0 {
		name, source = q["name"], packages[0].Source
	}
	found, err := b.reader.Releases(r.Context(), coordinator.Filter{Source: source}, maxLimit)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, errNoFeed
	}
	return b.feed(r, "Releases of the package "+name, outcomes(found))
}

// outcomes returns an event for each release in found that is signed or final. A release is
// not final while it is open, or if another attempt at the same request follows it.
func outcomes(found []*coordinator.View) []feedEvent {
	var all []feedEvent
	for _, v := range found {
		if v.Final || v.State == bus.StateSigned {
			all = append(all, feedEvent{v, "", string(v.State), lookOfState(v.State).Word, cmp.Or(v.EndedAt, v.SignedAt, v.LoggedAt)})
		}
	}
	return all
}

// rebuilderFeed serves the feed of a rebuilder's builds that failed or differ, for its
// operator.
func (b *Board) rebuilderFeed(r *http.Request) (any, error) {
	name, err := feedNameIn(r)
	if err != nil {
		return nil, err
	}
	name = strings.ToLower(name)
	releases, err := b.reader.Listing(r.Context(), coordinator.Filter{Rebuilder: name}, maxSearchedReleases)
	if err != nil {
		return nil, err
	}
	// A rebuilder without releases gets an empty feed if the newest policy has it.
	if len(releases) == 0 {
		newest, err := b.policies.newest(r.Context())
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(newest.Rebuilders, func(p policy.Rebuilder) bool { return p.Key.Name() == name }) {
			return nil, errNoFeed
		}
	}
	votes, err := b.reader.VotesOf(r.Context(), idsOf(releases), name)
	if err != nil {
		return nil, err
	}
	reported := []policy.View{policy.ViewDiffers, policy.ViewBuildFailed, policy.ViewInfraError, policy.ViewEquivocated}
	answers := map[attest.Digest]coordinator.VoteView{}
	for _, l := range releases { // newest first
		for _, v := range votes[l.Release] {
			if slices.Contains(reported, v.View) && len(answers) < maxEntries {
				answers[l.Release] = v
			}
		}
	}
	found, err := b.reader.ReleasesOf(r.Context(), slices.Collect(maps.Keys(answers)))
	if err != nil {
		return nil, err
	}
	var all []feedEvent
	for _, v := range found {
		a := answers[v.Release]
		all = append(all, feedEvent{v, name, string(a.View), lookOfView(a.View).Word, a.At})
	}
	return b.feed(r, "Builds of "+name+" that failed or differ", all)
}

// feedNameIn returns the name in the path of a feed, without the required extension .atom.
func feedNameIn(r *http.Request) (string, error) {
	name, ok := strings.CutSuffix(r.PathValue("file"), ".atom")
	if !ok {
		return "", errNoPage
	}
	return strings.TrimSpace(name), nil
}

// feed returns the Atom feed of the newest events in all. An entry's ID is stable, so that
// a feed reader shows it only once. A later outcome of the same release has another ID.
func (b *Board) feed(r *http.Request, title string, all []feedEvent) (any, error) {
	installation, err := b.installation(r.Context())
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b feedEvent) int { return cmp.Compare(b.at, a.at) })
	// Atom requires a time even for an empty feed, so Updated starts as the Unix epoch.
	f := feed{
		ID: urn(installation, r.URL.Path), Title: title, Updated: attest.Time(0).String(), Author: cmp.Or(b.templates.owner.Name, "reprosign"),
		Links: []feedLink{{"self", r.URL.EscapedPath()}, {"alternate", "/"}},
	}
	all = all[:min(len(all), maxEntries)]
	ids := make([]attest.Digest, len(all))
	for i, event := range all {
		ids[i] = event.release.Release
	}
	compared, err := b.reader.Reproductions(r.Context(), ids)
	if err != nil {
		return nil, err
	}
	for _, event := range all {
		// For the outcome of a release, add a warning if not all its files were
		// reproduced.
		if event.rebuilder == "" {
			event.word = wordsOf(event.release.State, compared[event.release.Release].Comparison)
		}
		insecure, err := b.marks.insecure(r.Context(), event.release.Policy)
		if err != nil {
			return nil, err
		}
		f.Entries = append(f.Entries, feedEntry{
			ID: urn(event.release.Release.String(), event.rebuilder, event.outcome), Title: fmt.Sprintf("%s %s %s: %s%s", event.release.Source, event.release.Version, event.release.Architecture, event.word, markOf(insecure)),
			Updated: event.at.String(), Link: feedLink{"alternate", "/releases/" + event.release.Release.String()}, Summary: event.release.Reason,
		})
		f.Updated = f.Entries[0].Updated
	}
	data, err := xml.MarshalIndent(f, "", " ")
	return response.File{Data: append([]byte(xml.Header), append(data, '\n')...), ContentType: typeAtom, Cache: response.CacheCheck}, err
}

// installation returns the digest of the first policy, which identifies this installation
// of reprosign in the IDs of feeds. It returns "" if there is no policy yet.
func (b *Board) installation(ctx context.Context) (string, error) {
	all, err := b.reader.Policies(ctx)
	if err != nil || len(all) == 0 {
		return "", err
	}
	return all[len(all)-1].Digest().String(), nil
}

// urn returns an ID that is derived from the hash of texts, as a UUID of version 8 (RFC
// 9562).
func urn(texts ...string) string {
	d := attest.SHA256([]byte(strings.Join(texts, "\n")))
	// Set the version (8) and the variant bits.
	d[6], d[8] = d[6]&0x0f|0x80, d[8]&0x3f|0x80
	return fmt.Sprintf("urn:uuid:%x-%x-%x-%x-%x", d[:4], d[4:6], d[6:8], d[8:10], d[10:16])
}
