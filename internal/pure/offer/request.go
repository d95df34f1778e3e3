package offer

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/pure/indexrecord"
)

// Request is one argument of a rollback.
type Request struct {
	Name    string // of a binary package, a source package or a Git project
	Version string // of the bad release; if it is empty, the last release is bad
	File    *File  // if not nil, the file that machines are to get; Name is its package
}

// The reasons for which [History.Choose] refuses a request. It wraps them in a [Refusal].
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
)

// Refusal says why a request cannot be met.
type Refusal struct {
	Request

	Reason error
	Other  File // the file of the history or of another request that the reason is about, if any
}

func (r *Refusal) Error() string { return fmt.Sprintf("%s: %v", r.Name, r.Reason) }
func (r *Refusal) Unwrap() error { return r.Reason }

// findNamed returns a file of the release that a request without a file calls bad.
func (r *record) findNamed(q Request) (Span, error) {
	named := filter(r.Spans, func(s Span) bool {
		return slices.Contains([]string{s.Name, s.Source, r.Releases[s.SHA256].Source}, q.Name)
	})
	if len(named) == 0 {
		return Span{}, &Refusal{Request: q, Reason: ErrUnknownPackage}
	}
	slices.SortFunc(named, func(a, b Span) int {
		return cmp.Or(cmp.Compare(b.Entered, a.Entered), r.compare(b.File, a.File), cmp.Compare(a.FileName, b.FileName))
	})
	if q.Version != "" {
		i := slices.IndexFunc(named, func(s Span) bool { return r.hasVersion(s.File, q.Version) })
		if i < 0 {
			return Span{}, &Refusal{Request: q, Reason: ErrUnknownVersion, Other: named[0].File}
		}
		return named[i], nil
	}
	// The last release stays the last release after its rollback, so a repeated command goes no further.
	i := slices.IndexFunc(named, func(s Span) bool { return r.beginsRelease(s, named) })
	if i < 0 {
		return Span{}, &Refusal{Request: q, Reason: ErrUnrecorded, Other: named[0].File}
	}
	// Before the record begins, the highest listed version may itself be the result of a rollback.
	last := named[i]
	if last.Entered == indexrecord.Unrecorded && r.Withdrawn[last.SHA256] == NotWithdrawn {
		return Span{}, &Refusal{Request: q, Reason: ErrUnrecorded, Other: last.File}
	}
	return last, nil
}

// hasVersion reports whether a person means a file by the version of its entry, its source or its tag.
func (r *record) hasVersion(f File, version string) bool {
	for _, own := range []string{f.Version, f.SourceVersion, r.Releases[f.SHA256].Version} {
		if own != "" && strings.TrimPrefix(own, "v") == strings.TrimPrefix(version, "v") {
			return true
		}
	}
	return false
}

// beginsRelease reports whether a file became an offer with the first index that listed its release among
// some spans. An index that took machines to a lower version was no release, but a rollback.
func (r *record) beginsRelease(s Span, among []Span) bool {
	for _, other := range among {
		if !r.isSameRelease(s.File, other.File) {
			continue
		}
		if other.Entered < s.Entered || other.Entered == s.Entered && r.lowersOffer(other) {
			return false
		}
	}
	return len(r.findSlotsTakenBy(s)) > 0
}

// findSlotsTakenBy returns the slots whose offer a file became when it entered the index.
func (r *record) findSlotsTakenBy(s Span) []Slot {
	return filter(r.slotsOf(s), func(slot Slot) bool { return r.highest(r.listedIn(slot, s.Entered)).SHA256 == s.SHA256 })
}

func (r *record) lowersOffer(s Span) bool {
	return slices.ContainsFunc(r.findSlotsTakenBy(s), func(slot Slot) bool {
		before := r.lastOfferBefore(slot, s.Entered)
		return before != nil && r.compare(s.File, before.File) < 0
	})
}

// place returns the span with which a file that a person has named would be listed. The file goes into the
// component that last had this file, or else its package.
func (r *record) place(f File) Span {
	spans := r.byPackage[f.Name]
	if own := filter(spans, func(s Span) bool { return s.SHA256 == f.SHA256 }); len(own) > 0 {
		return *r.highest(own)
	}
	s := Span{File: f, Entered: indexrecord.Unrecorded, Left: indexrecord.Unrecorded}
	if len(spans) > 0 {
		s.Component = slices.MaxFunc(spans, func(a, b Span) int { return cmp.Compare(a.End(), b.End()) }).Component
	}
	return s
}

// findLastOfferFor returns the highest version that the machines of a file were offered last, or nil.
func (r *record) findLastOfferFor(s Span) *Span {
	var offers []Span
	for _, slot := range r.slotsOf(s) {
		if last := r.lastOfferBefore(slot, math.MaxInt64); last != nil {
			offers = append(offers, *last)
		}
	}
	return r.highest(offers)
}

// checkWanted refuses a file to which the index cannot go back. all are the requests of the same command.
func (r *record) checkWanted(q Request, all []Request) error {
	f := *q.File
	if r.Withdrawn[f.SHA256] != NotWithdrawn {
		return &Refusal{Request: q, Reason: ErrWithdrawn}
	}
	for _, s := range r.byPackage[f.Name] {
		if s.IsListed() && s.FileName == f.FileName && s.SHA256 != f.SHA256 {
			return &Refusal{Request: q, Reason: ErrOtherContent, Other: s.File}
		}
	}
	for _, other := range all {
		isOtherVersion := other.File != nil && other.Name == f.Name && other.File.SHA256 != f.SHA256
		if isOtherVersion && r.Format.ShareClients(other.File.Architecture, f.Architecture) {
			return &Refusal{Request: q, Reason: ErrTwoVersions, Other: *other.File}
		}
	}
	if last := r.findLastOfferFor(r.place(f)); last != nil && r.compare(f, last.File) > 0 {
		return &Refusal{Request: q, Reason: ErrNotOlder, Other: last.File}
	}
	return nil
}
