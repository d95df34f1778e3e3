package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Update describes how the offer of a package (the file that machines choose to install)
// changes for the machines of some architectures.
type Update struct {
	Package   string `json:"package"`
	Component string `json:"component,omitzero"`
	// From and To are versions, or empty if there is no offer. They are equal if only the file differs.
	From string `json:"from,omitzero"`
	To   string `json:"to,omitzero"`
	// Architectures are the affected architectures. If it contains just the format's
	// AnyArchitecture, all architectures are affected but those in Except.
	Architectures []string `json:"architectures"`
	Except        []string `json:"except,omitzero"`
	// Superseded has the names of the files with the version From, if To is not empty.
	Superseded []string `json:"-"`
}

// String returns a line such as "app: 1.0 -> 1.1 (amd64, arm64)".
func (u Update) String() string {
	name := u.Package
	if u.Component != "" && u.Component != "main" {
		name += " in " + u.Component
	}
	machines := strings.Join(u.Architectures, ", ")
	if len(u.Except) > 0 {
		machines += " except " + strings.Join(u.Except, ", ")
	}
	return fmt.Sprintf("%s: %s -> %s (%s)", name, cmp.Or(u.From, "nothing"), cmp.Or(u.To, "nothing"), machines)
}

// summarize merges changes into one update for each pair of old and new version. changes
// must have an element for each architecture of one package in one component, even if its
// offer stays the same.
func summarize(format *indexformat.Format, changes []Change) []Update {
	var updates []Update
	for _, c := range filter(changes, Change.Differs) {
		if !slices.ContainsFunc(updates, c.isPartOf) {
			updates = append(updates, updateLike(format, c, changes))
		}
	}
	return updates
}

// updateLike returns the update for the changes that have the same versions as first.
func updateLike(format *indexformat.Format, first Change, changes []Change) Update {
	u := Update{Package: first.Package, Component: first.Component, From: versionOf(first.Before), To: versionOf(first.After)}
	var others []string
	for _, c := range changes {
		if !c.isPartOf(u) {
			others = append(others, c.Architecture)
			continue
		}
		u.Architectures = append(u.Architectures, c.Architecture)
		if c.Before != nil && c.After != nil {
			u.Superseded = append(u.Superseded, c.Before.FileName)
		}
	}
	switch {
	case !format.ManyArchitectures: // there is only one slot, so show the file's architecture
		u.Architectures = []string{cmp.Or(first.After, first.Before).Architecture}
	case slices.Contains(u.Architectures, format.AnyArchitecture):
		u.Architectures = []string{format.AnyArchitecture}
		u.Except = others
	}
	return u
}

func (c Change) isPartOf(u Update) bool {
	return c.Differs() && versionOf(c.Before) == u.From && versionOf(c.After) == u.To
}

func versionOf(f *File) string {
	if f == nil {
		return ""
	}
	return f.Version
}
