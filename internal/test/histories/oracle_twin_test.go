package histories_test

import (
	"maps"
	"slices"
)

// publication is a command that has changed an index.
type publication struct {
	add, remove []file
	keep        int
	ended       offers // the previous offers for the needs that are no longer met
	stayed      []file // the files that were listed afterwards
	skipped     []file // the files below which a later rollback has gone; no lift brings them back
	isRollback  bool
	// The twin leaves the command out until the admins lift the withdrawal of these files.
	awaitsLiftOf []file
	staysRemoved []file // the removed files that were withdrawn when the command was undone
}

func (p publication) isUndone() bool { return len(p.awaitsLiftOf) > 0 }

// twin is a repository that gets the same commands as the real repository, but never the bad releases.
type twin struct {
	machines     []string
	publications []publication
	withdrawn    map[file]bool
}

// replay returns the repository that results from t's publications, without undone commands
// and without withdrawn or skipped files.
func (t *twin) replay() plainRepository {
	r := plainRepository{machines: t.machines}
	for _, p := range t.publications {
		if p.isUndone() {
			r = r.after(nil, p.staysRemoved, p.keep)
			continue
		}
		good := filter(without(p.add, p.skipped), func(f file) bool { return !t.withdrawn[f] })
		r = r.after(good, union(p.remove, t.findDiscontinued(r, p)), p.keep)
	}
	return r
}

// findDiscontinued translates a removal for the twin, which may list other versions than the command names.
// A publisher who ends a package for some machines would have removed these versions instead.
func (t *twin) findDiscontinued(r plainRepository, p publication) []file {
	return filter(r.listed, func(f file) bool {
		return !slices.ContainsFunc(r.needsMetBy(f), func(n need) bool { return !t.discontinues(p, n) })
	})
}

// discontinues reports whether a command ends a package. Merely taking out a whole bad release ends nothing.
func (t *twin) discontinues(p publication, n need) bool {
	last, hasEnded := p.ended[n]
	isWhole := len(p.add) == 0 && len(ofRelease(p.stayed, last.release())) == 0
	isHurried := isWhole && t.withdrawn[last]
	return hasEnded && !isHurried
}

// undo marks the publications of the files in bad as undone, and returns the needs that
// they affected. If machines would then skip a withdrawn file, the publication of that file
// is undone too.
func (t *twin) undo(bad []file) []need {
	concerned := map[need]bool{}
	for {
		for i, p := range t.publications {
			if p.isRollback || !overlap(p.add, bad) {
				continue
			}
			t.publications[i].awaitsLiftOf = p.add
			t.publications[i].staysRemoved = filter(p.remove, func(f file) bool { return t.withdrawn[f] })
			for _, n := range (plainRepository{machines: t.machines}).needsMetBy(union(p.add, p.remove)...) {
				concerned[n] = true
			}
		}
		needs := slices.Collect(maps.Keys(concerned))
		further := without(t.findPassedOver(needs), bad)
		if len(further) == 0 {
			return needs
		}
		bad = union(bad, further)
	}
}

// goBackTo lists some files again, in place of all higher files that were published.
func (t *twin) goBackTo(files []file) {
	for i, p := range t.publications {
		higher := plainRepository{machines: t.machines, listed: p.add}.filesAbove(files...)
		t.publications[i].skipped = union(p.skipped, higher)
	}
	t.publications = append(t.publications, publication{add: files, isRollback: true})
}

// followRollback records the changes of a rollback. The twin has to remove the bad files
// only if a lift brings their publication back.
func (t *twin) followRollback(before, after plainRepository, bad []file) {
	returned := without(after.listed, before.listed)
	offered := after.offers()
	for i, p := range t.publications {
		isPassed := func(f file) bool {
			return slices.ContainsFunc(after.needsMetBy(f), func(n need) bool {
				return slices.Contains(returned, offered[n]) && offered[n].version.isBelow(f.version)
			})
		}
		t.publications[i].skipped = union(p.skipped, filter(p.add, isPassed))
	}
	t.publications = append(t.publications,
		publication{remove: without(before.listed, after.listed), ended: before.offersLostIn(after), isRollback: true, awaitsLiftOf: bad},
		publication{add: returned, isRollback: true},
	)
}

// findPassedOver returns the withdrawn files that are higher than what the twin offers.
func (t *twin) findPassedOver(needs []need) []file {
	offered := t.offersFor(needs)
	var passed []file
	for _, n := range needs {
		isPassed := func(f file) bool { return t.withdrawn[f] && offered[n].version.isBelow(f.version) }
		passed = union(passed, filter(t.publishedFor(n), isPassed))
	}
	return passed
}

// offersFor returns what the twin offers for some needs. A file for all architectures may have stayed for
// other machines, but nothing returns for the sake of a need that was discontinued.
func (t *twin) offersFor(needs []need) offers {
	offered := t.replay().offers()
	maps.DeleteFunc(offered, func(n need, f file) bool {
		return !slices.Contains(needs, n) || !slices.Contains(t.publishedFor(n), f)
	})
	return offered
}

// publishedFor returns the files that were published for a need since it was last discontinued.
func (t *twin) publishedFor(n need) []file {
	var files []file
	for _, p := range t.publications {
		if !p.isUndone() && t.discontinues(p, n) {
			files = nil
		}
		files = union(files, filter(p.add, func(f file) bool { return f.meets(n) }))
	}
	return files
}
