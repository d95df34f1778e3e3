// Package indexrecord describes what a repository index has listed, and when. The coordinator keeps this
// record, and package offer chooses a rollback from it.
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

// End is Left, in a form that can be compared.
func (s Span) End() int64 {
	if s.IsListed() {
		return math.MaxInt64
	}
	return s.Left
}

// IsListedIn reports whether the index with a number had the file.
func (s Span) IsListedIn(index int64) bool { return s.Entered <= index && index < s.End() }
