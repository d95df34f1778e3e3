package histories_test

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// oracle is a model that predicts each step's exit status, and which files machines install
// afterwards. It encodes these properties:
//
//  1. No machine's offer falls unless the admins have named that package.
//  2. After a rollback, each machine gets what it gets from a [twin] that never had the bad
//     release. Repeating or interrupting a command makes no difference.
//  3. A higher rebuilt version can always be published, with all other good files left in
//     place.
//  4. A command changes nothing in another index, and every listed file exists.
//  5. Old and new machines with the install-time check install what other machines do,
//     except files that are withdrawn, rest on a stolen key, or were never rebuilt.
//
// It shares no code with the product, not even the order of versions.
type oracle struct {
	indexes                            map[string]*expectedIndex
	rebuilt, exempt, withdrawn, stolen map[file]bool
}

// expectedIndex is the oracle's model of one index.
type expectedIndex struct {
	plainRepository

	requiresRebuilds bool
	publications     []publication
	published        []file          // every file ever listed, in the order of first listing
	seen             map[need][]file // earlier offers, up to the version of the latest offer
	takenBack        []file          // the files that the admins have named in a rollback
}

func newOracle(f *format) *oracle {
	o := &oracle{
		indexes: map[string]*expectedIndex{},
		rebuilt: map[file]bool{}, exempt: map[file]bool{}, withdrawn: map[file]bool{},
	}
	for _, name := range indexes {
		o.indexes[name] = &expectedIndex{
			plainRepository:  plainRepository{machines: f.machines},
			requiresRebuilds: name == stableIndex,
			seen:             map[need][]file{},
		}
	}
	return o
}

// take applies s to the model, and returns the exit status that the step must have.
func (o *oracle) take(s step) int {
	x := o.indexes[s.index]
	switch s.verb {
	case "publish":
		return o.publish(x, s)
	case "rollback":
		return o.rollBack(x, s)
	case "sign":
		return o.sign(x, s.entries)
	case "submit":
		mark(o.rebuilt, s.files, true)
	case "exempt":
		mark(o.exempt, s.files, true)
	case "withdraw":
		mark(o.withdrawn, s.files, true)
	case "lift":
		o.lift(s.files)
	case "require-rebuilds":
		x.requiresRebuilds = true
	case "declare-theft":
		o.stolen = maps.Clone(o.rebuilt)
	}
	return failure.OK
}

func mark(set map[file]bool, files []file, value bool) {
	for _, f := range files {
		set[f] = value
	}
}

// lift makes a release an ordinary release again. Its rollback then counts like a command of the publisher.
func (o *oracle) lift(files []file) {
	mark(o.withdrawn, files, false)
	for _, x := range o.indexes {
		for i, p := range x.publications {
			if overlap(p.awaitsLiftOf, files) {
				x.publications[i].awaitsLiftOf = nil
			}
		}
	}
}

func (o *oracle) isWithdrawn(f file) bool { return o.withdrawn[f] }

// passesCheck reports whether a machine with the install-time check installs a file.
func (o *oracle) passesCheck(f file) bool {
	return !o.withdrawn[f] && !o.stolen[f] && (o.rebuilt[f] || o.exempt[f])
}

func (o *oracle) hasForbiddenFile(x *expectedIndex, files []file) bool {
	return slices.ContainsFunc(files, func(f file) bool {
		return o.withdrawn[f] || o.stolen[f] || x.requiresRebuilds && !o.passesCheck(f)
	})
}

// goesBack reports whether next would offer some machine a lower version than before,
// without the admins' permission.
func (o *oracle) goesBack(x *expectedIndex, next plainRepository) bool {
	for n, f := range next.offers() {
		isHigher := func(earlier file) bool { return f.version.isBelow(earlier.version) && !o.withdrawn[earlier] }
		if slices.ContainsFunc(without(x.seen[n], x.takenBack), isHigher) && !o.exempt[f] {
			return true
		}
	}
	return false
}

func (o *oracle) publish(x *expectedIndex, s step) int {
	if s.has("--restore") {
		s.remove = filter(x.listed, o.isWithdrawn)
	}
	next := x.after(s.files, s.remove, s.keep)
	if o.hasForbiddenFile(x, next.listed) || o.goesBack(x, next) {
		return failure.Refused
	}
	x.publications = append(x.publications, publication{add: s.files, remove: s.remove, keep: s.keep, ended: x.offersLostIn(next), stayed: next.listed})
	x.published = append(x.published, without(s.files, x.published)...)
	x.serve(next)
	return failure.OK
}

func (x *expectedIndex) serve(next plainRepository) {
	x.plainRepository = next
	for n, f := range next.offers() {
		notHigher := filter(x.seen[n], func(earlier file) bool { return earlier.version.isBelow(f.version) })
		x.seen[n] = append(notHigher, f)
	}
}

// sign judges an index that nobody serves. An exempt file may pose as any package, which is a limit that
// docs/spec/coverage.md states.
func (o *oracle) sign(x *expectedIndex, entries []entry) int {
	next := plainRepository{machines: x.machines}
	for _, e := range filter(entries, func(e entry) bool { return !o.exempt[e.file] }) {
		isFalse := e.as != e.file || e.conflicts != ""
		if isFalse && x.requiresRebuilds {
			return failure.Refused
		}
		if e.component == mainComponent {
			next.listed = append(next.listed, e.file)
		}
	}
	if o.hasForbiddenFile(x, next.listed) || o.goesBack(x, next) {
		return failure.Refused
	}
	return failure.OK
}

func (o *oracle) rollBack(x *expectedIndex, s step) int {
	bad := x.findBadRelease(s)
	t := twin{x.machines, slices.Clone(x.publications), maps.Clone(o.withdrawn)}
	mark(t.withdrawn, ofRelease(x.published, bad), true)
	leaving := union(ofRelease(x.published, bad), filter(ofSource(x.listed, bad.source), o.isWithdrawn))
	concerned := t.undo(leaving)
	if len(s.files) > 0 {
		t.goBackTo(s.files)
	}

	// Only the twin's offers return, and not the older versions that the twin lists beside them.
	staying := without(x.listed, union(leaving, x.filesAbove(s.files...)))
	listed := union(staying, slices.Collect(maps.Values(t.offersFor(concerned))))
	next := x.plainRepository
	next.listed = filter(x.published, func(f file) bool { return slices.Contains(listed, f) })

	if len(ofSource(next.listed, bad.source)) == 0 {
		return failure.Failed
	}
	if o.hasForbiddenFile(x, next.listed) {
		return failure.Refused
	}
	o.withdrawn = t.withdrawn
	t.followRollback(x.plainRepository, next, leaving)
	x.publications = t.publications
	x.takenBack = union(x.takenBack, leaving)
	x.serve(next)
	return failure.OK
}

func (x *expectedIndex) findBadRelease(s step) release {
	if len(s.files) > 0 {
		return x.offers()[x.needsMetBy(s.files[0])[0]].release()
	}
	if s.release.version != (version{}) {
		return s.release
	}
	files := ofSource(x.published, s.release.source)
	return files[len(files)-1].release()
}
