package history

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
)

// Request is one argument of the rollback command. It names either a bad release, which is
// to be withdrawn, or a wanted file, which is the version to go back to.
type Request struct {
	Name    string // of a binary package, a source package or a Git project
	Version string // of the bad release; empty means the last release
	File    *File  // if not nil, the wanted file; Name is then its package
	Index   int    // position of File's index among the histories passed to [Choose]
}

// The reasons for which [Choose] refuses a request. It wraps them in a [Refusal].
var (
	ErrUnknownPackage = errors.New("the index has not listed this package")
	ErrUnknownVersion = errors.New("the index has not listed this version")
	ErrUnrecorded     = errors.New("the last release is older than the record")
	ErrNoEarlier      = errors.New("no earlier version can be offered")
	ErrWithdrawn      = errors.New("the file is withdrawn")
	ErrOtherContent   = errors.New("the index lists the file's name with other content")
	ErrNotOlder       = errors.New("the file is newer than the offer")
	ErrOvertaken      = errors.New("the index offers a higher version than the bad version")
	ErrTwoVersions    = errors.New("two files are for the same machines")
	ErrNotServed      = errors.New("the host does not offer the last release")
	ErrMayBeFix       = errors.New("the last release has taken the place of a withdrawn release")
	ErrTwoReleases    = errors.New("the indexes have different last releases, in an unknown order")
)

// Refusal is the error that [Choose] returns for a request that it cannot meet.
type Refusal struct {
	Request // its Index is the position of the [History] that has caused the refusal

	Reason error
	Other  File // the file of the history or of another request that the reason is about, if any
	// Rival is a file of the release that the user may mean instead of Other. It is the
	// served release for [ErrNotServed], the withdrawn release for [ErrMayBeFix], and the
	// other index's release for [ErrTwoReleases].
	Rival File
}

func (r *Refusal) Error() string { return fmt.Sprintf("%s: %v", r.Name, r.Reason) }
func (r *Refusal) Unwrap() error { return r.Reason }

func (c *choice) refuse(q Request, reason error, other File) error {
	return c.refuseBetween(q, reason, other, File{})
}

func (c *choice) refuseBetween(q Request, reason error, other, rival File) error {
	q.Index = c.position
	return &Refusal{Request: q, Reason: reason, Other: other, Rival: rival}
}

// spansNamed returns the spans (the periods during which the index listed a file) whose
// binary package, source package or Git project is called name, the most recently entered
// first.
func (r *record) spansNamed(name string) []Span {
	named := filter(r.Spans, func(s Span) bool {
		return slices.Contains([]string{s.Name, s.Source, r.Releases[s.SHA256].Source}, name)
	})
	slices.SortFunc(named, func(a, b Span) int {
		return cmp.Or(cmp.Compare(b.Entered, a.Entered), r.compare(b.File, a.File), cmp.Compare(a.Name, b.Name), cmp.Compare(a.FileName, b.FileName))
	})
	return named
}

// findLastRelease returns a file of the most recently published release of name, or nil if
// the index has never listed name. A rollback does not count as a publication, so a bad
// release is still the last release afterwards, and a repeated command goes no further
// back.
//
// isCertain is false if no span begins a release, or if the release predates the recorded
// history and is not withdrawn. The release may then be the result of a rollback.
func (r *record) findLastRelease(name string) (last *Span, isCertain bool) {
	named := r.spansNamed(name)
	if len(named) == 0 {
		return nil, false
	}
	i := slices.IndexFunc(named, func(s Span) bool { return r.beginsRelease(s, named) })
	if i < 0 {
		return &named[0], false
	}
	last = &named[i]
	return last, last.Entered != indexrecord.Unrecorded || r.Withdrawn[last.SHA256] != NotWithdrawn
}

// findVersion returns a file with the name and the version of q, or nil. q.Version may be
// the version of the file's entry, of its source or of its tag. A leading "v" is ignored.
func (r *record) findVersion(q Request) *Span {
	isMeant := func(version string) bool {
		return version != "" && strings.TrimPrefix(version, "v") == strings.TrimPrefix(q.Version, "v")
	}
	for _, s := range r.spansNamed(q.Name) {
		if isMeant(s.Version) || isMeant(s.SourceVersion) || isMeant(r.Releases[s.SHA256].Version) {
			return &s
		}
	}
	return nil
}

// findUpstreamVersion returns a file with the name of q whose entry has exactly q.Version,
// apart from its epoch and a revision that begins with a digit. So 2.0~rc1 finds the rpm
// 2.0~rc1-1. It returns nil if no file matches, or if the files of several releases do.
func (r *record) findUpstreamVersion(q Request) *Span {
	found := filter(r.spansNamed(q.Name), func(s Span) bool {
		_, upstream, revision := packaging.SplitVersion(s.Version)
		return upstream == q.Version && (revision == "" || unicode.IsDigit(rune(revision[0])))
	})
	if len(found) == 0 || !all(found, func(s Span) bool { return r.isSameRelease(s.File, found[0].File) }) {
		return nil
	}
	return &found[0]
}

// beginsRelease reports whether s marks the publication of a new release. That requires:
//
//   - No file of its release in spans entered the index earlier.
//   - s became an offer when it entered. An offer is the file that machines choose in a
//     [Slot], which is one package on one architecture.
//   - No file of the release lowered an offer at that time, which would indicate a
//     rollback.
func (r *record) beginsRelease(s Span, spans []Span) bool {
	for _, other := range spans {
		if !r.isSameRelease(s.File, other.File) {
			continue
		}
		if other.Entered < s.Entered || other.Entered == s.Entered && r.lowersOffer(other) {
			return false
		}
	}
	return len(r.findSlotsTakenBy(s)) > 0
}

// findSlotsTakenBy returns the slots in which s became the offer when it entered the index.
func (r *record) findSlotsTakenBy(s Span) []Slot {
	return filter(r.slotsOf(s), func(slot Slot) bool { return r.highest(r.listedIn(slot, s.Entered)).SHA256 == s.SHA256 })
}

// lowersOffer reports whether s replaced a higher version as the offer of some slot when it
// entered the index.
func (r *record) lowersOffer(s Span) bool {
	return slices.ContainsFunc(r.findSlotsTakenBy(s), func(slot Slot) bool {
		before := r.lastOfferBefore(slot, s.Entered)
		return before != nil && r.compare(s.File, before.File) < 0
	})
}

// spanFor returns the last span of f. If the history does not have f, it returns a new span
// that is not listed, in the component that last had f's package.
func (r *record) spanFor(f File) Span {
	spans := r.byPackage[f.Name]
	if own := filter(spans, func(s Span) bool { return s.SHA256 == f.SHA256 }); len(own) > 0 {
		return *r.highest(own)
	}
	// A Left other than zero makes the span count as not listed.
	s := Span{File: f, Entered: indexrecord.Unrecorded, Left: indexrecord.Unrecorded}
	if len(spans) > 0 {
		s.Component = slices.MaxFunc(spans, func(a, b Span) int { return cmp.Compare(a.End(), b.End()) }).Component
	}
	return s
}

// findLastOfferFor returns the highest of the last offers in the slots of s, including
// slots that are empty now. It returns nil if none of them ever had an offer.
func (r *record) findLastOfferFor(s Span) *Span {
	var offers []Span
	for _, slot := range r.slotsOf(s) {
		if last := r.lastOfferBefore(slot, math.MaxInt64); last != nil {
			offers = append(offers, *last)
		}
	}
	return r.highest(offers)
}

// checkWanted refuses q if the index cannot go back to q.File: the file is withdrawn, the
// index lists other content under its file name, or another request passes a different file
// of the package for the same machines. requests are all requests of the command.
func (c *choice) checkWanted(q Request, requests []Request) error {
	f := *q.File
	if c.Withdrawn[f.SHA256] != NotWithdrawn {
		return c.refuse(q, ErrWithdrawn, f)
	}
	for _, s := range c.byPackage[f.Name] {
		if s.IsListed() && s.FileName == f.FileName && s.SHA256 != f.SHA256 {
			return c.refuse(q, ErrOtherContent, s.File)
		}
	}
	for _, other := range requests {
		isOtherVersion := other.File != nil && other.Index == q.Index && other.Name == f.Name && other.File.SHA256 != f.SHA256
		if isOtherVersion && c.Format.ShareClients(other.File.Architecture, f.Architecture) {
			return c.refuse(q, ErrTwoVersions, *other.File)
		}
	}
	return nil
}
