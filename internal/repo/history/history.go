// Package history computes what a repository index offers to machines, and plans a rollback
// from the history of the index.
//
// Fill in a [History] for each index of a repository, and call [Choose].
// docs/design/rollback.md explains the choice with examples. [Between] needs no history,
// and compares the offers of two indexes.
//
// The package uses these terms:
//
//   - A [Slot] is one package as the machines of one architecture see it. Its offer is the
//     file that these machines choose: the highest listed version.
//   - The target of a slot is its offer after the rollback.
//   - A bad release is a release that the rollback withdraws. A wanted file is a file that
//     the user passed as the version to go back to.
//   - A file is barred if it is bad or withdrawn. It is void if it is barred or was never
//     served. The rollback acts as if void files had never been published.
//   - A file was pushed out if it left the index because the index keeps only a limited
//     number of versions. Otherwise the publisher removed it.
//   - A follower is a file that an index offers in order to match the release of another
//     index.
//
// The package compares only the versions in the entries of one index, in the order of the
// package manager. It never orders the versions of releases, because a tag such as
// v1.0.0-rc1 would then come after v1.0.0.
package history

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
)

// Histories and plans consist of these types from package indexrecord.
type (
	// File is a package file as an index lists it.
	File = indexrecord.File
	// Span is a period during which an index listed a file.
	Span = indexrecord.Span
)

// Release identifies a release by the source and the version that the rebuilders built. For
// a Git tag, these are the project and the tag's version.
type Release struct{ Source, Version string }

// Withdrawal records whether a file is withdrawn, and by whom.
type Withdrawal int

// The states of a file. Any withdrawal keeps a file out of the index, but only an admin's
// withdrawal lets the index offer lower versions in its place.
const (
	NotWithdrawn Withdrawal = iota
	WithdrawnByOthers
	WithdrawnByAdmin
)

// History holds the files that one index has listed over time, and the facts about them
// that a rollback needs. It may omit the sources that the rollback does not concern.
type History struct {
	Format    *indexformat.Format
	Spans     []Span                       // in any order
	Releases  map[attest.Digest]Release    // the first release of each file that was rebuilt
	Withdrawn map[attest.Digest]Withdrawal // as of now

	// Host describes the server or object store that serves the index. If it is nil,
	// clients are assumed to get the last signed index.
	Host *Host
	// Decided maps each release to the log index of its first decision. It orders two
	// releases if the histories do not show which came first.
	Decided map[Release]int64
	// Unlisted has package files that the index has never listed, but may offer in order to
	// match another index. The caller adds them for the releases in [Plan].Lacking.
	Unlisted []File
}

// ReleaseOf returns the source and the version from which f was built. If f was never rebuilt, they come from its entry.
func (h *History) ReleaseOf(f File) Release {
	if release, isRebuilt := h.Releases[f.SHA256]; isRebuilt {
		return release
	}
	return Release{Source: f.Source, Version: f.SourceVersion}
}

// SourceVersionOf returns the version of f's source, including the epoch. The entry of an
// rpm names its source without an epoch, so the epoch is taken from the packages built from
// that source version. If their epochs differ, the package with the source's name decides,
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
