package apt

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Indexes implements [installcheck.Store]. It returns one index for each Release file of
// apt's sources. apt stores all downloads in one directory, and the files of one Release
// file share a name prefix, such as deb.debian.org_debian_dists_stable_. So the targets
// (the files that apt downloads) are grouped by that prefix.
func (s *store) Indexes() []*installcheck.Index {
	var prefixes []string // in the order of apt's sources
	targets := map[string][]target{}
	for _, t := range s.targets {
		prefix := t.prefix()
		if targets[prefix] == nil {
			prefixes = append(prefixes, prefix)
		}
		targets[prefix] = append(targets[prefix], t)
	}
	stored, _ := s.storedFiles() // openStore has already read this directory
	files := groupByPrefix(stored, prefixes)
	keyrings := &keyringReader{config: s.config, files: map[string]keyringFile{}}
	var indexes []*installcheck.Index
	for _, prefix := range prefixes {
		x := s.newIndex(targets[prefix], keyrings)
		x.Extras = slices.DeleteFunc(files[prefix], func(name string) bool { return slices.Contains(x.Files(), name) })
		indexes = append(indexes, x)
	}
	return indexes
}

// groupByPrefix assigns each file to the longest prefix that it has, or to "" if it has
// none. Prefixes can be nested, as with the suites stable and stable/updates.
//
// The current targets do not name all stored files of an index, because an earlier update
// with another language or other options may have downloaded further files.
func groupByPrefix(files, prefixes []string) map[string][]string {
	groups := map[string][]string{}
	for _, file := range files {
		longest := ""
		for _, prefix := range prefixes {
			if strings.HasPrefix(file, prefix) && len(prefix) > len(longest) {
				longest = prefix
			}
		}
		groups[longest] = append(groups[longest], file)
	}
	return groups
}

// newIndex returns the index for targets, which must share a prefix and must not be empty.
// It does not set Extras, the source's other stored files.
func (s *store) newIndex(targets []target, keyrings *keyringReader) *installcheck.Index {
	first := targets[0]
	x := &installcheck.Index{
		Title:    first.source.String() + " " + first.release,
		Location: first.source.String(),
		Name:     first.release,
		IsAt:     func(location string) bool { return parseAddress(location).canonical() == first.source.canonical() },
		Mirror:   mirror{s.config, first.source},
		Keyrings: sync.OnceValues(func() ([]installcheck.Keyring, bool) { return keyrings.keyringsOf(entriesOf(targets)) }),
		Dir:      s.listsDir,
		ID:       first.prefix(),
	}
	x.Main, x.Signature = s.releaseFiles(x.ID)
	if !slices.ContainsFunc(targets, func(t target) bool { return t.isList }) {
		x.Misconfigured = "apt gets only source packages; to install packages, repeat the deb-src entry in " + first.entry.file +
			" with the type deb, and update the package lists"
	}
	for _, t := range targets {
		if t.isList {
			x.Lists = append(x.Lists, s.copiesOf(t)...)
		}
	}
	return x
}

// entriesOf returns the distinct entries of apt's sources from which targets come.
func entriesOf(targets []target) (entries []sourcesEntry) {
	for _, t := range targets {
		if !slices.Contains(entries, t.entry) {
			entries = append(entries, t.entry)
		}
	}
	return entries
}

// releaseFiles returns the names of the stored Release file with the given prefix, and of
// the file with its signatures. A name is empty if there is no such file. Like apt, it
// prefers InRelease, which is both.
func (s *store) releaseFiles(prefix string) (release, signature string) {
	switch {
	case s.has(prefix + "InRelease"):
		return prefix + "InRelease", prefix + "InRelease"
	case !s.has(prefix + "Release"):
		return "", ""
	case s.has(prefix + "Release.gpg"):
		return prefix + "Release", prefix + "Release.gpg"
	}
	return prefix + "Release", ""
}

// copiesOf returns the stored copies of the list t, both uncompressed and compressed.
func (s *store) copiesOf(t target) (copies []installcheck.List) {
	for _, ending := range append([]string{""}, repoindex.Endings()...) {
		if s.has(t.file + ending) {
			copies = append(copies, installcheck.List{Name: t.name, File: t.file + ending})
		}
	}
	return copies
}

// has reports whether apt has stored a file. It follows symbolic links, which apt creates for file: sources.
func (s *store) has(file string) bool {
	return osfile.Exists(filepath.Join(s.listsDir, file))
}
