package apt

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

// history holds the state of the search for everything that a .buildinfo refers to: the
// source, the exact versions of the installed packages, and the published results of the
// build. Archives drop old versions, so the search continues in their snapshots.
//
// Call [newHistory], then [history.search], and then [history.checkComplete], because a
// search that finds too little does not fail.
type history struct {
	catalog *Catalog
	info    *BuildInfo

	recorded map[string][]relation // installed packages by name
	wanted   map[string]relation   // installed packages not found yet, by relation text
	// installed, source and published are the results so far. source is nil until it is
	// found.
	installed []*binary
	source    *source
	published []*binary
	outdated  map[string]bool // names of built packages of which an archive has a later version
	// foundComplete is true once an index was found that lists the build before any of its
	// packages was replaced. Only such an index shows whether the .buildinfo omits a
	// published file.
	foundComplete bool

	// searched has the findings of each index that was searched.
	searched    []*findings
	probeCount  int   // snapshots probed so far
	bytes       int64 // total size of the snapshots' lists that were requested
	snapshotErr error // why a snapshot could not be used; nil if none failed
}

// Keys for the things that are searched for besides installed packages. They cannot collide
// with the text of a relation.
const (
	sourceKey    = "(source)"
	publishedKey = "(published)"
)

// findings records which parts of a build one index contains.
type findings struct {
	release  attest.Digest
	recorded int  // how many of the installed packages it has
	used     bool // some installed packages are taken from this index
	// fakeroot holds the index's fakeroot packages, which builders install although a
	// .buildinfo does not list them.
	fakeroot []*binary
	// versions steers the search through the snapshots. Its keys are those of
	// [history.missing]. The value is 1 if the index has a newer version than the one that
	// is searched for, and -1 if it has an older one but no newer one. It is meaningless
	// once that version is found.
	versions map[string]int
}

func newHistory(catalog *Catalog, info *BuildInfo, s *source) *history {
	h := &history{catalog: catalog, info: info, source: s, recorded: map[string][]relation{}, wanted: map[string]relation{}, outdated: map[string]bool{}}
	for _, r := range info.installed {
		h.recorded[r.name] = append(h.recorded[r.name], r)
		h.wanted[r.String()] = r
	}
	return h
}

// search searches the current indexes, and then the snapshots.
func (h *history) search(ctx context.Context) error {
	for _, x := range h.catalog.current {
		if _, err := h.collectFrom(x); err != nil {
			return err
		}
	}
	return h.searchSnapshots(ctx)
}

// missing returns the keys of the things that are not found yet, in a fixed order.
func (h *history) missing() []string {
	all := slices.Sorted(maps.Keys(h.wanted))
	if h.missingPublished() != "" {
		all = append(all, publishedKey)
	}
	if h.source == nil {
		all = append(all, sourceKey)
	}
	return all
}

// missingPublished describes the built files that have not been found in an archive yet, or
// returns "" if the search for them is complete. Not every built file is published. But an
// archive may also keep one package of a build and replace the others, so finding one file
// is not enough.
func (h *history) missingPublished() string {
	// A package of which an archive has a later version counts as published, so the
	// recorded version must be found.
	for _, f := range h.info.Files {
		name, _, _ := strings.Cut(f.Name, "_")
		if h.outdated[name] && !slices.ContainsFunc(h.published, func(b *binary) bool { return b.name == name }) {
			return f.Name
		}
	}
	switch {
	case h.published == nil:
		return h.info.Files[0].Name
	case !h.foundComplete:
		return "complete set of the packages of " + h.info.Source + " " + h.info.built
	}
	return ""
}

// needsList reports whether l may contain something that is still missing.
func (h *history) needsList(l *list) bool {
	switch l.contents {
	case ofSources:
		return h.source == nil
	case ofInstaller:
		return h.missingPublished() != ""
	default:
		return true
	}
}

// collectFrom searches the loaded lists of x for missing things, and adds them to h. It
// returns the findings, which it also appends to h.searched. It fails if the published packages
// contradict the .buildinfo.
func (h *history) collectFrom(x *index) (*findings, error) {
	f := &findings{release: x.release.SHA256, versions: map[string]int{}}
	h.searched = append(h.searched, f)
	var listed []*binary // the index's packages of the build's source, in any version
	for _, l := range x.lists {
		for _, s := range l.sources {
			if h.source != nil || s.name != h.info.Source {
				continue
			}
			f.recordOrder(sourceKey, packaging.CompareVersions(s.version, h.info.Version))
			if s.version == h.info.Version {
				h.source = s
			}
		}
		for _, b := range l.binaries {
			if l.contents == ofPackages {
				h.collectInstalled(b, f)
			}
			if b.source == h.info.Source {
				if err := h.collectPublished(b, f); err != nil {
					return nil, err
				}
				listed = append(listed, b)
			}
		}
	}
	if slices.ContainsFunc(listed, h.info.covers) {
		// The index lists a package of the recorded build, but a later build may have
		// replaced others. In that case the index counts as too new. If the source is not
		// found yet, a stand-in with its version is used.
		if cmp.Or(h.source, &source{version: h.info.Version}).replacedBy(listed, h.info.built, h.info.Packages) == nil {
			h.foundComplete = true
		} else {
			f.recordOrder(publishedKey, 1)
		}
	}
	return f, nil
}

// recordOrder records how a listed version compares with the version that is searched for
// under key. A positive order means newer, and anything else counts as older. A newer
// version takes precedence.
func (f *findings) recordOrder(key string, order int) {
	if order > 0 {
		f.versions[key] = 1
	} else if f.versions[key] == 0 {
		f.versions[key] = -1
	}
}

// collectInstalled adds b to h.installed if the .buildinfo records this version and it is
// still wanted. It updates f in any case.
func (h *history) collectInstalled(b *binary, f *findings) {
	if slices.Contains(fakerootPackages, b.name) {
		f.fakeroot = append(f.fakeroot, b)
	}
	for _, r := range h.recorded[b.name] {
		if r.qualifier != "" && r.qualifier != b.architecture {
			continue
		}
		if b.version != r.version {
			f.recordOrder(r.String(), packaging.CompareVersions(b.version, r.version))
			continue
		}
		f.recorded++
		if _, ok := h.wanted[r.String()]; ok && !slices.Contains(h.installed, b) {
			h.installed = append(h.installed, b)
			f.used = true
		}
		delete(h.wanted, r.String())
	}
}

// collectPublished adds b, a package of the build's source, to h.published if the
// .buildinfo lists it. It fails if the .buildinfo has another digest for b, or omits b
// although b belongs to the build.
func (h *history) collectPublished(b *binary, f *findings) error {
	file, ok := h.info.file(b)
	switch {
	case !ok && h.info.covers(b): // b belongs to the recorded build, so a rebuild would produce it, and it would be signed without a comparison
		return fmt.Errorf("%s has also published %s: the .buildinfo describes a build that was not published", b.list.index, path.Base(b.path))
	// b comes from another build. Its version tells whether this index is too old or too
	// new to have the recorded build.
	case !ok:
		order := h.comparePublished(b)
		if order != 0 {
			f.recordOrder(publishedKey, order)
		}
		if order > 0 {
			h.outdated[b.name] = true
		}
	case file.SHA256 != b.sha256:
		return fmt.Errorf("%s has published a different %s: the .buildinfo describes a build that was not published", b.list.index, file.Name)
	// b is a file of the recorded build, and has not been found before.
	case !slices.ContainsFunc(h.published, func(other *binary) bool { return path.Base(other.path) == file.Name }):
		h.published = append(h.published, b)
	}
	return nil
}

// comparePublished compares the version of the build that made b with that of the recorded
// build. It returns 0 if the recorded build made no package of that name.
func (h *history) comparePublished(b *binary) int {
	if !slices.ContainsFunc(h.info.Files, func(f attest.Source) bool { return strings.HasPrefix(f.Name, b.name+"_") }) {
		return 0
	}
	return packaging.CompareVersions(b.build(), h.info.built)
}

// wantedNames lists the missing packages for an error message.
func (h *history) wantedNames() string {
	const shown = 5
	names := slices.Sorted(maps.Keys(h.wanted))
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d other packages", strings.Join(names[:shown], ", "), len(names)-shown)
}

// notFound returns an error that reports what as missing and explains why the snapshots did
// not help.
func (h *history) notFound(what string) error {
	have := "has"
	if len(h.catalog.current) > 1 {
		have = "have"
	}
	notFound := fmt.Sprintf("%s %s no %s, and", h.catalog, have, what)
	switch {
	case !h.catalog.hasSnapshots():
		return fmt.Errorf("%s the policy names no snapshots: %s", notFound, addServices)
	case h.snapshotErr != nil:
		return fmt.Errorf("%s %w", notFound, h.snapshotErr)
	case h.exhausted():
		return fmt.Errorf("%s it is not in any of the %d snapshots that were read", notFound, h.probeCount)
	default:
		return fmt.Errorf("%s it is not in any snapshot", notFound)
	}
}
