// Package offer says what a repository index offers to machines, and chooses a rollback from what it has
// offered before. An offer is the file that a machine of one architecture would choose for one package.
//
// Fill in a [History] for each index of a repository, and call [Choose]. docs/design/rollback.md explains the
// choice with examples. The package compares only the versions in the entries of one index, in the order of
// the package manager. It never orders the versions of releases, because a tag such as v1.0.0-rc1 would then
// come after v1.0.0.
//
// [Between] needs no history, and compares the offers of two indexes.
package offer

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/pure/indexrecord"
)

// The parts of the record of which histories and plans consist.
type (
	// File is a package file as an index lists it.
	File = indexrecord.File
	// Span is the time for which an index listed a file.
	Span = indexrecord.Span
)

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

	// Host is what a remote serves. If it is nil, clients are assumed to get the last signed index.
	Host *Host
	// Decided has the log entry of each release's first decision. It orders two releases that no index has both listed.
	Decided map[Release]int64
	// Unlisted has package files that the index has never listed; see [Plan].Lacking.
	Unlisted []File
}

// ReleaseOf returns the source and the version from which f was built. If f was never rebuilt, they come from its entry.
func (h *History) ReleaseOf(f File) Release {
	if release, isRebuilt := h.Releases[f.SHA256]; isRebuilt {
		return release
	}
	return Release{Source: f.Source, Version: f.SourceVersion}
}

// SourceVersionOf returns the version of f's source, with the epoch that its packages have. The entry of an
// rpm names its source without an epoch. If the packages differ, the package with the source's name decides,
// or else the highest epoch.
func (h *History) SourceVersionOf(f File) string {
	version := f.SourceVersion
	for _, s := range h.Spans {
		_, withoutEpoch, _ := strings.Cut(s.Version, ":")
		hasSourceVersion := s.Version == f.SourceVersion || withoutEpoch == f.SourceVersion
		if s.Source != f.Source || s.SourceVersion != f.SourceVersion || !hasSourceVersion {
			continue
		}
		if s.Name == s.Source {
			return s.Version
		}
		if h.Format.CompareVersions(s.Version, version) > 0 {
			version = s.Version
		}
	}
	return version
}

// CompareSources orders two files by the versions of their sources, with their epochs.
func (h *History) CompareSources(a, b File) int {
	return h.Format.CompareVersions(h.SourceVersionOf(a), h.SourceVersionOf(b))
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

func filter[T any](items []T, keep func(T) bool) []T {
	var kept []T
	for _, item := range items {
		if keep(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

// all reports whether holds is true for every item.
func all[T any](items []T, holds func(T) bool) bool { return len(filter(items, holds)) == len(items) }
