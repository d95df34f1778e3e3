package admin

import (
	"errors"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/pure/offer"
)

// knowledge says how much an index knows about the arguments of a rollback.
type knowledge int

const (
	knowsNothing knowledge = iota
	neverListedTheRelease
	knowsTheRelease
)

// knowledgeOf takes the result of [rollback.makePlan]. Any other error counts most, so that it is reported.
func knowledgeOf(r *rollback, err error) knowledge {
	if errors.Is(err, errNotInIndex) {
		return knowsNothing
	}
	if err == nil && len(r.plan.Bad) == 0 {
		return neverListedTheRelease
	}
	return knowsTheRelease
}

// isAheadOf reports whether a name without a version means a later release here than in another index. It
// fails if it cannot tell, because the rollback might then withdraw a good release.
func (r *rollback) isAheadOf(other *rollback) (bool, error) {
	isOnlyName := func(q offer.Request) bool { return q.Version == "" && q.File == nil }
	if r.plan == nil || other.plan == nil || !slices.ContainsFunc(r.requests, isOnlyName) {
		return false, nil
	}
	if slices.Equal(r.badReleases(), other.badReleases()) {
		return false, nil
	}
	here, isKnownHere := r.firstDecision()
	there, isKnownThere := other.firstDecision()
	if isKnownHere && isKnownThere {
		return here > there, nil
	}
	err := failure.Usagef("the last release is %s in %v, but %s in %v; nothing was changed",
		words.And(other.badReleases()), other.index.Name(), words.And(r.badReleases()), r.index.Name())
	return false, failure.Advise(err, "name the bad version: run `%s`, or `%s`", r.command(r.Dir, other.arguments()...), r.command(r.Dir, r.arguments()...))
}

// firstDecision returns the log entry in which the bad release was first decided. It returns false if there
// are several bad releases, or if nobody has rebuilt the bad release.
func (r *rollback) firstDecision() (int64, bool) {
	var entries []int64
	for _, release := range r.facts.releasesOf(r.plan.Releases) {
		if release.LogIndex != nil {
			entries = append(entries, *release.LogIndex)
		}
	}
	if len(r.badReleases()) != 1 || len(entries) == 0 {
		return 0, false
	}
	return slices.Min(entries), true
}

func (r *rollback) badReleases() []string {
	var releases []string
	for _, f := range r.plan.Releases {
		release := r.facts.releaseOf(f)
		releases = appendNew(releases, words.Plain(release.Source+" "+release.Version))
	}
	slices.Sort(releases)
	return releases
}

// packagesOfSuite returns the packages of a release for this index, and for an index that serves the same
// releases to other clients. A later rollback of that index could otherwise go back to the bad release.
func (r *rollback) packagesOfSuite(release *bus.ReleaseStatus) []bus.ArtifactStatus {
	formats := []policy.IndexFormat{r.format.Name}
	for _, x := range r.index.Suite.Indexes {
		if indexformat.CanShareDirectory(x.Format, r.format.Name) {
			formats = append(formats, x.Format)
		}
	}
	return slices.DeleteFunc(slices.Clone(release.Artifacts), func(a bus.ArtifactStatus) bool {
		format := formatOfPackage(a.Name)
		return format == nil || !slices.Contains(formats, format.Name)
	})
}
