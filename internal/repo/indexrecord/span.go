// Package indexrecord defines the record of which files a repository index has listed, and when. The
// coordinator keeps this record, and package history uses it to plan a rollback.
package indexrecord

import (
	"math"
	"path"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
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

// ComponentOf returns the component of the index that contains e, such as "main", or "" if
// the index has no components. Clients choose which components they read.
func ComponentOf(e repoindex.Entry) string {
	component, _, found := strings.Cut(e.List, "/binary-")
	if !found {
		return ""
	}
	return component
}

// Unrecorded is the [Span].Entered of a file that entered the index before the record
// begins.
const Unrecorded = math.MinInt64

// KeepAll is the [Span].Keep of an index that keeps all versions of a package.
const KeepAll = math.MaxInt32

// Span is an uninterrupted period during which an index listed a file in one component. The
// period is measured in the numbers of the successive signed versions of the index. A file
// that leaves and returns has several spans.
type Span struct {
	File

	Component string `json:"component"`
	// Entered is the number of the signed index that added the file, and Left the number of
	// the next index without it. Later indexes have higher numbers, and indexes from before
	// the record have negative numbers. Left is zero while the file is listed.
	Entered int64 `json:"entered"`
	Left    int64 `json:"left"`
	// Keep is the number of versions per package that the index numbered Left was
	// configured to keep. It distinguishes a file that newer versions pushed out from a
	// file that the publisher removed.
	Keep int `json:"keep"`
}

// IsListed reports whether the span is still open, so that it includes the last signed
// index.
func (s Span) IsListed() bool { return s.Left == 0 }

// End returns Left, or [math.MaxInt64] if the file is still listed, so that the ends of
// spans can be compared.
func (s Span) End() int64 {
	if s.IsListed() {
		return math.MaxInt64
	}
	return s.Left
}

// IsListedIn reports whether the span includes the signed index with the given number.
func (s Span) IsListedIn(index int64) bool { return s.Entered <= index && index < s.End() }
