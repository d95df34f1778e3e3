package coverage

import (
	"cmp"
	"maps"
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// place is a combination of one package list, such as main/binary-amd64/Packages, and one
// architecture, where "all" counts as an architecture of its own. Each client reads only
// some of the lists, so a newer version in another place may not reach it. A package
// therefore has a separate [floor], the minimum version that prevents a downgrade, in each
// place.
type place struct{ list, architecture string }

// offers holds the files that an index lists for one package, by place.
type offers map[place][]*listedFile

// places returns the places of o in sorted order, so that refusals are deterministic.
func (o offers) places() []place {
	return slices.SortedFunc(maps.Keys(o), func(a, b place) int {
		return cmp.Or(cmp.Compare(a.list, b.list), cmp.Compare(a.architecture, b.architecture))
	})
}

// directoriesOf returns the directories of the lists that have a matching file.
func (o offers) directoriesOf(matches func(*listedFile) bool) []string {
	var dirs []string
	for at, files := range o {
		if slices.ContainsFunc(files, matches) {
			dirs = append(dirs, path.Dir(at.list))
		}
	}
	return dirs
}

// shareClients reports whether the architectures a and b are equal or one of them is "all",
// so that their packages compete on the same machines. It ignores that an rpm machine
// accepts several architectures; [floors.rankFallbacks] handles that.
func shareClients(a, b string) bool { return a == b || a == archAll || b == archAll }

// offersOf returns the offers of the packages in names, by package name.
func (l *Listing) offersOf(names map[string]bool) map[string]offers {
	all := map[string]offers{}
	for list, entries := range l.lists {
		for _, i := range entries {
			p := l.packages[i]
			name := p.identity.name()
			if !names[name] {
				continue
			}
			if all[name] == nil {
				all[name] = offers{}
			}
			at := place{list, p.identity.architecture()}
			all[name][at] = append(all[name][at], p)
		}
	}
	return all
}

// changedSince returns the names of the packages that have gained or lost a file since
// earlier, list a file differently according to [listedFile.hasSameEntry], or have moved a
// file between lists. The result may also include unchanged packages.
func (l *Listing) changedSince(earlier *Listing) map[string]bool {
	names := map[string]bool{}
	l.addNamesNotIn(earlier, names)
	earlier.addNamesNotIn(l, names)

	// The other packages have the same files, but a file may have moved between lists.
	var moved []*listedFile
	for list := range l.lists {
		moved = append(moved, findDifferences(l.entriesOf(list, names), earlier.entriesOf(list, names))...)
	}
	for list := range earlier.lists {
		if _, stays := l.lists[list]; !stays {
			moved = append(moved, earlier.entriesOf(list, names)...)
		}
	}
	for _, p := range moved {
		names[p.identity.name()] = true
	}
	return names
}

// addNamesNotIn adds to names each package of l that has a file which other lacks, or which
// fails [listedFile.hasSameEntry].
func (l *Listing) addNamesNotIn(other *Listing, names map[string]bool) {
	for p, q := range l.pairs(other) {
		if !p.hasSameEntry(q) {
			names[p.identity.name()] = true
		}
	}
}

// entriesOf returns the files in the named list, without the files of the packages in
// except.
func (l *Listing) entriesOf(list string, except map[string]bool) []*listedFile {
	entries := make([]*listedFile, 0, len(l.lists[list]))
	for _, i := range l.lists[list] {
		if p := l.packages[i]; !except[p.identity.name()] {
			entries = append(entries, p)
		}
	}
	return entries
}

// findDifferences returns the files that are in only one of two lists.
func findDifferences(a, b []*listedFile) []*listedFile {
	// Fast path: most tools keep the order of a list.
	if slices.EqualFunc(a, b, func(p, q *listedFile) bool { return p.sha256 == q.sha256 }) {
		return nil
	}
	return slices.Concat(missingFrom(a, b), missingFrom(b, a))
}

// missingFrom returns the files in others that list lacks, compared by SHA-256.
func missingFrom(list, others []*listedFile) []*listedFile {
	has := make(map[attest.Digest]bool, len(list))
	for _, p := range list {
		has[p.sha256] = true
	}
	return slices.DeleteFunc(slices.Clone(others), func(p *listedFile) bool { return has[p.sha256] })
}
