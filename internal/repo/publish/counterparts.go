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
// It only gives advice. It ignores an index that it cannot read, because the run for that
// index reports the error.

// removals holds the entries that the runs of a publication are going to remove. A run
// ([publishRun]) changes one index.
type removals struct {
	runs []*publishRun
	// named holds the digests of all entries in byRun.
	named map[attest.Digest]bool
	byRun map[*publishRun][]repoindex.Entry
}

// watchRemovals finds the served entries that the runs name in Remove. Call it before the runs publish.
func watchRemovals(runs []*publishRun) removals {
	r := removals{runs: runs, named: map[attest.Digest]bool{}, byRun: map[*publishRun][]repoindex.Entry{}}
	for _, run := range runs {
		r.byRun[run] = run.findEntriesToRemove()
		for _, e := range r.byRun[run] {
			r.named[e.SHA256] = true
		}
	}
	return r
}

func (run *publishRun) findEntriesToRemove() []repoindex.Entry {
	p := run.request
	if len(p.Remove) == 0 || p.IsRollback { // A rollback has its own plan for each index.
		return nil
	}
	isNamed := map[string]bool{}
	for _, file := range p.Remove {
		isNamed[filepath.Base(file)] = true
		if read, err := run.target.ReadPackage(file); err == nil { // The repository may have renamed the file.
			isNamed[path.Base(read.Entry.File)] = true
		}
	}
	served, _ := readServed(run.target, p.Dir)
	return slices.DeleteFunc(served, func(e repoindex.Entry) bool { return !isNamed[path.Base(e.File)] })
}

// warnOfCounterparts warns if the repository's other index still lists counterparts of the
// removed entries, and prints the command that removes them. Call it after the runs have
// published.
func (r removals) warnOfCounterparts() {
	for _, run := range r.runs {
		if len(r.byRun[run]) == 0 {
			continue
		}
		p := run.request
		remaining, _ := readServed(run.target, p.Dir)
		for _, other := range signindex.TargetsOf(&run.Policy.Policy, "").Filter(run.target.CanShareDirectoryWith) {
			if !other.IsIn(p.Dir) {
				continue
			}
			candidates, _ := readServed(other, p.Dir)
			candidates = slices.DeleteFunc(candidates, func(e repoindex.Entry) bool { return r.named[e.SHA256] })
			if files := findCounterparts(r.byRun[run], remaining, candidates); len(files) > 0 {
				command := publishCommand(run.Client, Publication{Dir: p.Dir, Remote: p.Remote, Name: other.Name(), Remove: files})
				run.Progress.Warnf("%v still lists %s of the same release; to remove that too, run `%s`", other.Name(), words.Count(len(files), "file"), command)
			}
		}
	}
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
