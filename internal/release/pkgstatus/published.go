package pkgstatus

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Rating classifies the rebuild result of a package's published version, the version that
// users get. The dashboard computes its reproducibility rate from the ratings.
type Rating string

// The ratings that count in the rate.
const (
	RatedReproduced       Rating = "reproduced"
	RatedNotReproduced    Rating = "not-reproduced"    // builds differ from one another
	RatedPublisherDiffers Rating = "publisher-differs" // all rebuilds are the same, and the publisher's build is not
	RatedFailed           Rating = "failed"
)

// The ratings that are left out of the rate.
const (
	RatedBuiltOnce  Rating = "built-once"
	RatedNotRebuilt Rating = "not-rebuilt" // an index lists the version, and it has no result yet
	RatedWithdrawn  Rating = "withdrawn"   // its releases are withdrawn, but an index still lists the version
)

// RatedDecided is the provisional rating of decided releases, until the store has compared
// their builds.
const RatedDecided Rating = "equal"

// Refused is not a rating of its own. In a filter, it selects the releases in the field
// Refused of [Published].
const Refused Rating = "refused"

// Ratings lists the ratings in the order in which pages show them.
var Ratings = []Rating{RatedReproduced, RatedNotReproduced, RatedPublisherDiffers, RatedFailed, RatedBuiltOnce, RatedNotRebuilt, RatedWithdrawn}

// Published is the version of a package that users get.
type Published struct {
	Version string // empty if no version is published
	Rating  Rating
	// Releases are the releases that determine Rating, worst first. It is empty if the
	// version has no result.
	Releases []attest.Digest
	Insecure bool // the policy of one of Releases is marked as insecure

	// Refused is the worst release of the highest later version that ended without a
	// decision, or zero. RefusedBecause is its rating.
	Refused        attest.Digest
	RefusedBecause Rating
}

// Package holds the inputs that determine which version of a source is published in one
// suite and architecture.
type Package struct {
	Versions []string // the versions of its releases, in ascending order
	Order    func(a, b string) int
	// Tries returns the tries of one of the Versions, in the order of their openings. A
	// [Try] is one request to build the version.
	Tries func(version string) ([]Try, error)

	Offered  []string // the versions that the last signed indexes list
	HasIndex bool     // an index of the suite is signed
	// Before is the previous result of [Package.Published]. It can stay in effect while its
	// version is built again.
	Before Published
}

// Published returns the published version. If an index lists the package, that is the
// highest listed version. Otherwise it is the highest version that users presumably get in
// another way, such as a signed tarball.
//
// While the version in p.Before is built again, it keeps its earlier result.
func (p Package) Published() (Published, error) {
	var offered string
	if len(p.Offered) > 0 {
		offered = slices.MaxFunc(p.Offered, p.Order)
	}
	// Walk down from the highest version until one is published. refused collects the
	// counted tries of the highest version on the way that ended unsigned.
	var refused []Try
	for _, version := range slices.Backward(p.Versions) {
		if offered != "" && p.Order(version, offered) < 0 {
			break
		}
		tries, err := p.Tries(version)
		if err != nil {
			return Published{}, err
		}
		// counted is sorted worst first, so counted[0] has the result of this version.
		counted := Counted(tries)
		// If an index lists the package, no other version than the listed one is published.
		mayBePublished := offered == "" || p.Order(version, offered) == 0
		switch {
		// All releases of this version are withdrawn.
		case len(counted) == 0:
			if offered != "" && mayBePublished {
				return Published{Version: version, Rating: RatedWithdrawn}.withRefused(refused), nil
			}
		// The version is being built, perhaps not for the first time.
		case counted[0].Result == Waiting:
			if mayBePublished && p.Before.stillCounts(version, tries) {
				return p.Before.withRefused(refused), nil
			}
		// An index lists this version, or users presumably get it without an index.
		case mayBePublished && (offered != "" || p.isPublishedUnlisted(counted[0])):
			return publishedOf(counted).withRefused(refused), nil
		// The version is not published, and is the highest that failed or differed.
		case counted[0].Result != Equal && refused == nil:
			refused = counted
		}
	}
	switch {
	case offered != "":
		return Published{Version: offered, Rating: RatedNotRebuilt}.withRefused(refused), nil
	case refused != nil && !p.waitsForSignature(refused[0]):
		// The package may be published elsewhere. Omitting it would make the rate look
		// better than it is.
		return publishedOf(refused), nil
	}
	return Published{}.withRefused(refused), nil
}

// isPublishedUnlisted guesses whether users get the version of the ended try t, although no
// index lists the package.
func (p Package) isPublishedUnlisted(t Try) bool {
	makesPackages := t.Recipe.Backend == "debian" || t.Recipe.Backend == "archlinux"
	switch {
	case t.MeasuresPublished:
		return true
	case makesPackages && p.HasIndex: // The repository does not have the package yet, or no longer.
		return false
	case t.Result == Equal:
		return true
	}
	// Without a repository or a claim (the digests of the publisher's own build), the suite
	// presumably rebuilds packages that a distribution has already published.
	return makesPackages && !p.waitsForSignature(t)
}

// waitsForSignature reports whether the publisher appears to publish t only if it gets
// signed. The signs are that the suite has a signed index, that t claims files that are not
// published yet, or that t builds a Git tag.
func (p Package) waitsForSignature(t Try) bool {
	return p.HasIndex || t.Claimed && !t.MeasuresPublished || t.Recipe.Backend == attest.GitBackend
}

// stillCounts reports whether the earlier result p remains valid while version is built
// again. The rating [RatedDecided] remains valid only as long as none of its releases is
// withdrawn. A withdrawn release is recognized by its absence from tries.
func (p Published) stillCounts(version string, tries []Try) bool {
	if p.Version != version {
		return false
	}
	isWithdrawn := func(release attest.Digest) bool {
		return !slices.ContainsFunc(tries, func(t Try) bool { return t.Release == release })
	}
	return p.Rating != RatedDecided || !slices.ContainsFunc(p.Releases, isWithdrawn)
}

// publishedOf builds a Published from counted, the non-empty result of [Counted] for a
// version. The first try in counted, which is the worst, must have ended.
func publishedOf(counted []Try) Published {
	p := Published{Version: counted[0].Version, Rating: counted[0].rating()}
	for _, t := range counted {
		p.Releases = append(p.Releases, t.Release)
		p.Insecure = p.Insecure || t.Insecure
	}
	return p
}

func (p Published) withRefused(counted []Try) Published {
	p.Refused = attest.Digest{}
	p.RefusedBecause = ""
	if len(counted) > 0 {
		p.Refused = counted[0].Release
		p.RefusedBecause = counted[0].rating()
	}
	return p
}

// rating returns the rating of a try that has ended.
func (t Try) rating() Rating {
	switch {
	case t.Result == Equal:
		return RatedDecided
	case t.Result == Failed:
		return RatedFailed
	case t.Claimed && t.RebuildsAgree:
		return RatedPublisherDiffers
	}
	return RatedNotReproduced
}

// PublishedVersion is the [Published] of one package, as pages show it.
type PublishedVersion struct {
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Architecture string        `json:"architecture"`
	Version      string        `json:"version,omitzero"` // absent if no version is published
	Rating       Rating        `json:"result,omitzero"`
	Release      attest.Digest `json:"release,omitzero"` // the release that has this rating
	Insecure     bool          `json:"insecure"`
	State        string        `json:"state,omitzero"` // the state of Release
	Refused      Refusal       `json:"refused,omitzero"`

	Releases []attest.Digest `json:"-"`
}

// Refusal is a release of a later version than the published version, which ended unsigned.
type Refusal struct {
	Version string        `json:"version"`
	Rating  Rating        `json:"result"`
	Release attest.Digest `json:"release"`
}

// PublishedFilter selects published versions. An empty field does not restrict the
// selection.
type PublishedFilter struct {
	Suite, Architecture string
	Sources             []string
}
