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

// history looks for what a build has used and made, in archives as they were at several times.
type history struct {
	catalog *Catalog
	info    *BuildInfo

	recorded  map[string][]relation // installed packages by name
	wanted    map[string]relation   // those that are still to be found, by their text
	installed []*binary
	source    *source
	published []*binary
	outdated  map[string]bool // names of built packages of which an archive has a later version
	// foundComplete says that an index had the build before any of its packages was replaced. Only there
	// does it show whether the .buildinfo leaves out a published file.
	foundComplete bool

	read       []*findings
	probeCount int   // at snapshots
	bytes      int64 // of their lists
	skipped    error // why a snapshot could not be used
}

// What is looked for besides installed packages. No relation has such a text.
const (
	sourceKey    = "(source)"
	publishedKey = "(published)"
)

// findings are what an index has of a build.
type findings struct {
	release  attest.Digest
	recorded int  // how many of the installed packages it has
	used     bool // some of those come from it
	fakeroot []*binary
	// versions says of each missing thing whether the index has an older version (-1) or a newer
	// one (1). It has no entry if the index has none at all.
	versions map[string]int
}

func newHistory(a *Catalog, info *BuildInfo, s *source) *history {
	h := &history{catalog: a, info: info, source: s, recorded: map[string][]relation{}, wanted: map[string]relation{}, outdated: map[string]bool{}}
	for _, r := range info.installed {
		h.recorded[r.name] = append(h.recorded[r.name], r)
		h.wanted[r.String()] = r
	}
	return h
}

// search reads the archives as they are, and then their snapshots.
func (h *history) search(ctx context.Context) error {
	for _, x := range h.catalog.current {
		if _, err := h.collectFrom(x); err != nil {
			return err
		}
	}
	return h.searchSnapshots(ctx)
}

// missing returns what is still to be found, sorted.
func (h *history) missing() []string {
	all := slices.Sorted(maps.Keys(h.wanted))
	if h.unpublished() != "" {
		all = append(all, publishedKey)
	}
	if h.source == nil {
		all = append(all, sourceKey)
	}
	return all
}

// unpublished names the built files that are still to be found, if there are any. Not
// every file is published, but an archive may also keep one package of a build and replace the others.
func (h *history) unpublished() string {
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

// needsList reports whether a list may have something that is missing.
func (h *history) needsList(l *list) bool {
	switch l.contents {
	case ofSources:
		return h.source == nil
	case ofInstaller:
		return h.unpublished() != ""
	default:
		return true
	}
}

// collectFrom takes from the lists of an index, as far as they are read, what is missing.
func (h *history) collectFrom(x *index) (*findings, error) {
	f := &findings{release: x.release.SHA256, versions: map[string]int{}}
	h.read = append(h.read, f)
	var listed []*binary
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
		if cmp.Or(h.source, &source{version: h.info.Version}).replacedBy(listed, h.info.built, h.info.Packages) == nil {
			h.foundComplete = true
		} else {
			f.recordOrder(publishedKey, 1)
		}
	}
	return f, nil
}

// recordOrder keeps how a version compares with the missing one. Of several versions the newest counts.
func (f *findings) recordOrder(missing string, order int) {
	if order > 0 {
		f.versions[missing] = 1
	} else if f.versions[missing] == 0 {
		f.versions[missing] = -1
	}
}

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

// collectPublished takes a package of the build's source, if the build has made it.
func (h *history) collectPublished(b *binary, f *findings) error {
	file, ok := h.info.file(b)
	switch {
	case !ok && h.info.covers(b): // it would be built, and signed without a comparison
		return fmt.Errorf("%s has also published %s: the .buildinfo describes a build that was not published", b.list.index, path.Base(b.path))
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
	case !slices.ContainsFunc(h.published, func(other *binary) bool { return path.Base(other.path) == file.Name }):
		h.published = append(h.published, b)
	}
	return nil
}

// comparePublished compares the build of a package with the recorded one. It returns 0 for a
// package that the recorded build did not make in any version.
func (h *history) comparePublished(b *binary) int {
	if !slices.ContainsFunc(h.info.Files, func(f attest.Source) bool { return strings.HasPrefix(f.Name, b.name+"_") }) {
		return 0
	}
	return packaging.CompareVersions(b.build(), h.info.built)
}

// wantedNames names the missing packages for people.
func (h *history) wantedNames() string {
	const shown = 5
	names := slices.Sorted(maps.Keys(h.wanted))
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d other packages", strings.Join(names[:shown], ", "), len(names)-shown)
}

// notFound says that something was not found, and why the snapshots did not help.
func (h *history) notFound(what string) error {
	have := "has"
	if len(h.catalog.current) > 1 {
		have = "have"
	}
	notFound := fmt.Sprintf("%s %s no %s, and", h.catalog, have, what)
	switch {
	case !h.catalog.hasSnapshots():
		return fmt.Errorf("%s the policy names no snapshots: %s", notFound, addServices)
	case h.skipped != nil:
		return fmt.Errorf("%s %w", notFound, h.skipped)
	case h.exhausted():
		return fmt.Errorf("%s it is not in any of the %d snapshots that were read", notFound, h.probeCount)
	default:
		return fmt.Errorf("%s it is not in any snapshot", notFound)
	}
}
