package publish

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// A repository can serve one release both as debs and as rpms. --remove takes out only the
// files that it names, so the code in this file warns about their counterparts: the same
// release's packages that remain in the other index.
//
// It only gives advice, and ignores an index that it cannot read.

// removals holds the served entries that the steps of a plan name for removal.
type removals struct {
	steps  []*Step
	byStep map[*Step][]repoindex.Entry
	named  map[attest.Digest]bool // the digests of all entries in byStep
}

// findRemovals must be called while the files to remove still exist.
func (p *Plan) findRemovals() removals {
	r := removals{steps: p.Steps, named: map[attest.Digest]bool{}, byStep: map[*Step][]repoindex.Entry{}}
	for _, s := range p.Steps {
		if len(s.change.Remove) == 0 || s.change.IsRollback { // A rollback has its own plan for each index.
			continue
		}
		isNamed := map[string]bool{}
		for _, file := range s.change.Remove {
			isNamed[filepath.Base(file)] = true
			if read, err := s.ReadPackage(file); err == nil { // The repository may have renamed the file.
				isNamed[path.Base(read.Entry.File)] = true
			}
		}
		for _, e := range s.Served.Entries() {
			if isNamed[path.Base(e.File)] {
				r.byStep[s] = append(r.byStep[s], e)
				r.named[e.SHA256] = true
			}
		}
	}
	return r
}

// warnOfCounterparts warns if the repository's other index still lists counterparts of the
// removed entries, and prints the command that removes them. Call it after publishing.
func (r removals) warnOfCounterparts() {
	for _, s := range r.steps {
		if len(r.byStep[s]) == 0 {
			continue
		}
		remaining := readPublished(s.Target, s.place.Dir)
		for _, other := range signindex.TargetsOf(&s.client.Policy.Policy, "").Filter(s.CanShareDirectoryWith) {
			if !other.IsIn(s.place.Dir) {
				continue
			}
			candidates := slices.DeleteFunc(readPublished(other, s.place.Dir), func(e repoindex.Entry) bool { return r.named[e.SHA256] })
			if files := findCounterparts(r.byStep[s], remaining, candidates); len(files) > 0 {
				s.client.Progress.Warnf("%v still lists %s of the same release; to remove that too, run `%s`",
					other.Name(), words.Count(len(files), "file"), s.commandFor(Change{Name: other.Name(), Remove: files}))
			}
		}
	}
}

// readPublished returns the entries of the index t in dir, or nil if it cannot read them.
func readPublished(t signindex.Target, dir string) []repoindex.Entry {
	found, _ := t.FindIn(dir)
	entries, _ := signindex.ReadEntries(found.Current)
	return entries
}

// findCounterparts returns the sorted base names of the candidates that correspond to an
// entry in removed. remaining is what the index of the removed entries still lists, and
// candidates are the entries of the other index.
//
// If part of a removed entry's release remains, its counterpart is the same package for the
// same architecture. Otherwise all candidates of that release are counterparts, because
// debs and rpms may split a release differently. A candidate is omitted if its own
// counterpart is in remaining.
func findCounterparts(removed, remaining, candidates []repoindex.Entry) []string {
	var files []string
	for _, e := range removed {
		if slices.ContainsFunc(remaining, func(other repoindex.Entry) bool { return other.SHA256 == e.SHA256 }) {
			continue // The removal has failed.
		}
		isPartial := slices.ContainsFunc(remaining, func(other repoindex.Entry) bool { return isSameRelease(e, other) })
		for _, c := range candidates {
			if !isSameRelease(e, c) || isPartial && !isSamePackage(e, c) {
				continue
			}
			isPaired := slices.ContainsFunc(remaining, func(other repoindex.Entry) bool { return isSamePackage(c, other) && isSameRelease(c, other) })
			if !isPaired {
				files = append(files, path.Base(c.File))
			}
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// isSameRelease reports whether two entries have the same source or package name, and the
// same source version. The formats spell versions in their own ways: 1:2.0 for apt can be
// 2.0-1.el9 for dnf. So it ignores the epoch, and compares revisions only up to the first
// dot, and only if both entries have one.
func isSameRelease(a, b repoindex.Entry) bool {
	if a.Source != b.Source && a.Name != b.Name {
		return false
	}
	_, versionA, revisionA := packaging.SplitVersion(a.SourceVersion)
	_, versionB, revisionB := packaging.SplitVersion(b.SourceVersion)
	numberA, _, _ := strings.Cut(revisionA, ".")
	numberB, _, _ := strings.Cut(revisionB, ".")
	return versionA == versionB && (numberA == numberB || numberA == "" || numberB == "")
}

// isSamePackage reports whether two entries have the same name, and are for the same machines.
func isSamePackage(a, b repoindex.Entry) bool {
	machines := func(e repoindex.Entry) string { return repodir.ClientsArchitecture(policy.IndexApt, e.Architecture) }
	return a.Name == b.Name && machines(a) == machines(b)
}
