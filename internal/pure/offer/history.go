// Package offer says what a repository index offers to machines, and chooses a rollback from what it has
// offered before. An offer is the file that a machine of one architecture would choose for one package.
//
// Fill in a [History], and call [History.Choose]. The package compares only the versions in the entries of
// an index, in the order of the package manager. It never orders the versions of releases, because a tag
// such as v1.0.0-rc1 would then come after v1.0.0.
package offer

import (
	"math"
	"path"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// File is a package file as an index lists it.
type File struct {
	attest.RollbackEntry

	FileName      string `json:"fileName"` // without its directory
	Source        string `json:"source"`
	SourceVersion string `json:"sourceVersion"`
}

// FileOf returns the file that an entry lists.
func FileOf(e repoindex.Entry) File {
	return File{
		RollbackEntry: attest.RollbackEntry{
			SHA256:       e.SHA256,
			Name:         e.Name,
			Version:      e.Version,
			Architecture: e.Architecture,
			Relations:    attest.SHA256([]byte(e.Relations)),
		},
		FileName:      path.Base(e.File),
		Source:        e.Source,
		SourceVersion: e.SourceVersion,
	}
}

// ComponentOf returns the part of an index in which an entry stands, such as "main". It is empty if the
// index has no parts. Clients choose which components they read.
func ComponentOf(e repoindex.Entry) string {
	component, _, found := strings.Cut(e.List, "/binary-")
	if !found {
		return ""
	}
	return component
}

// Unrecorded is when a file entered the index if that happened before the record begins.
const Unrecorded = math.MinInt64

// KeepAll is the [Span].Keep of an index that lets no version push another version out.
const KeepAll = math.MaxInt32

// Span is the time for which an index listed a file in one component without a break.
type Span struct {
	File

	Component string `json:"component"`
	// Entered numbers the first signed index with the file, and Left the first index without it. Later
	// indexes have higher numbers, and indexes before the record have negative numbers. Left is zero while
	// the file is listed.
	Entered int64 `json:"entered"`
	Left    int64 `json:"left"`
	// Keep is how many versions of a package the index numbered Left was set to list. It tells a file that
	// newer versions have pushed out from a file that the publisher has removed.
	Keep int `json:"keep"`
}

// IsListed reports whether the last signed index has the file.
func (s Span) IsListed() bool { return s.Left == 0 }

// end is Left, in a form that can be compared.
func (s Span) end() int64 {
	if s.IsListed() {
		return math.MaxInt64
	}
	return s.Left
}

func (s Span) isListedIn(index int64) bool { return s.Entered <= index && index < s.end() }

// Release names what the rebuilders have built. For a Git tag, these are the project and the tag's version.
type Release struct{ Source, Version string }

// Withdrawal says who has withdrawn a file.
type Withdrawal int

// Any withdrawal keeps a file out of the index, but only an admin's withdrawal allows lower versions.
const (
	NotWithdrawn Withdrawal = iota
	WithdrawnByOthers
	WithdrawnByAdmin
)

// History is what one index has listed. It may leave out the sources that a rollback is not about.
type History struct {
	Format    *indexformat.Format
	Spans     []Span                       // in any order
	Releases  map[attest.Digest]Release    // the first release of each file that was rebuilt
	Withdrawn map[attest.Digest]Withdrawal // as of now
}

func (h *History) compare(a, b File) int { return h.Format.CompareVersions(a.Version, b.Version) }

// isSameSource reports whether two files belong to one source package, or to one Git project.
func (h *History) isSameSource(a, b File) bool {
	release, isRebuilt := h.Releases[a.SHA256]
	return a.Source == b.Source || isRebuilt && release.Source == h.Releases[b.SHA256].Source
}

// isSameRelease reports whether two files were built from one version of a source.
func (h *History) isSameRelease(a, b File) bool {
	if a.Source == b.Source && a.SourceVersion == b.SourceVersion {
		return true
	}
	release, isRebuilt := h.Releases[a.SHA256]
	return isRebuilt && release == h.Releases[b.SHA256]
}

func filter[T any](all []T, keeps func(T) bool) []T {
	var kept []T
	for _, item := range all {
		if keeps(item) {
			kept = append(kept, item)
		}
	}
	return kept
}
