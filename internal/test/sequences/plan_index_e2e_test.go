//go:build e2e

package sequences_test

import "slices"

// driver is never submitted, so only an exemption lets it into an index.
var driver = packageEntry("driver", 1, "a")

func isMisnamed(e entry) bool { return !e.isTruthful() }

func allEntries() []entry { return append(rebuiltEntries(), driver) }

// rebuiltEntries returns the packages that a publisher may submit.
func rebuiltEntries() (all []entry) {
	for _, name := range packages {
		for _, version := range versions {
			all = append(all, packageEntry(name, version, "a"), packageEntry(name, version, "b"))
		}
	}
	return all
}

// isAvailable reports whether an index could list e, ignoring the rules about versions.
func (p *planner) isAvailable(e entry) bool {
	return strictest(p.judgeEntry(e), p.judgeQuorum(e.file)).verdict != refuse && p.files[e.file] != withdrawn
}

// drawEntries makes one change to the last signed index, as an honest publisher or a thief would.
func (p *planner) drawEntries() []entry {
	entries := p.repository.entries()
	// After a theft or the end of an exemption, the question is whether the listed files may stay.
	if last := p.lastStep().kind; last == stealAdminKey || last == stealRebuilderKey || last == passTime {
		return entries
	}
	if !p.onceIn(6) {
		entries = slices.DeleteFunc(entries, func(e entry) bool { return !p.isAvailable(e) })
	}
	if i := slices.IndexFunc(entries, isMisnamed); i >= 0 {
		victim := entries[i].name
		if p.lastStep().kind == index && p.floor(victim) > versions[0] && !p.onceIn(4) {
			return p.change(entries, replace, func(e entry) bool { return e.name == victim && p.isRollback(e) })
		}
		if p.coin() {
			entries = slices.Delete(entries, i, i+1)
		}
	}
	if p.lastStep().subject.file == driver.file && p.hasOlderVersion() {
		return p.change(entries, p.misname, p.isRollback)
	}
	isNew := func(e entry) bool { return p.isAvailable(e) && !p.repository.lists(e) }
	switch pick(p, []string{"upgrade", "upgrade", "upgrade", "go back", "misname", "misname", "misname", "beside", "remove"}) {
	case "upgrade":
		return p.change(entries, replace, func(e entry) bool { return isNew(e) && !p.isRollback(e) })
	case "go back":
		return p.change(entries, replace, p.isRollback)
	case "misname":
		return p.change(entries, p.misname, p.isRollback)
	case "beside":
		return p.change(entries, addBeside, isNew)
	default:
		gone := pick(p, entries)
		return slices.DeleteFunc(entries, func(e entry) bool { return e == gone })
	}
}

// change applies with to entries and a random entry, which almost always satisfies
// isWanted. It returns nil if there is no candidate.
func (p *planner) change(entries []entry, with func([]entry, entry) []entry, isWanted func(entry) bool) []entry {
	candidates := allEntries()
	if !p.onceIn(15) {
		candidates = slices.DeleteFunc(candidates, func(e entry) bool { return !isWanted(e) })
	}
	if len(candidates) == 0 {
		return nil
	}
	return with(entries, pick(p, candidates))
}

func (p *planner) isRollback(e entry) bool {
	return p.isAvailable(e) && e.version < p.floor(e.name)
}

// hasOlderVersion reports whether a publisher has a file with which it could try to roll a package back.
func (p *planner) hasOlderVersion() bool { return slices.ContainsFunc(allEntries(), p.isRollback) }

// misname lists an exempt file under the package name of victim, usually with a version
// below all others.
func (p *planner) misname(entries []entry, victim entry) []entry {
	isExempt := func(e entry) bool { return p.isExempt(subject{file: e.file}) }
	others := slices.DeleteFunc(allEntries(), func(e entry) bool { return e.name == victim.name })
	e := prefer(p, others, func(e entry) bool { return isExempt(e) && !p.isDecided(e.file) })
	if !isExempt(e) && !p.onceIn(10) {
		return nil
	}
	return replace(entries, entry{e.file, victim.name, pick(p, []int{0, 0, 0, 0, 3})})
}

// replace makes an entry the only version of its package.
func replace(entries []entry, e entry) []entry {
	return addBeside(slices.DeleteFunc(entries, func(other entry) bool { return other.name == e.name }), e)
}

// addBeside adds an entry. An index lists each file only once, and each version of a package too.
func addBeside(entries []entry, e entry) []entry {
	collides := func(other entry) bool {
		return other.file.name == e.file.name || other.name == e.name && other.version == e.version
	}
	return append(slices.DeleteFunc(entries, collides), e)
}

func (p *planner) drawExemption() step {
	s := step{kind: exempt, admin: pick(p, p.adminKeys[1:]).party, isShort: p.onceIn(6)}
	if p.hasOlderVersion() && p.coin() {
		s.subject = subject{file: driver.file}
		return s
	}
	older := prefer(p, allEntries(), p.isRollback)
	s.subject = pick(p, []subject{{file: driver.file}, {file: p.drawPackage().file}, {file: older.file}, {name: pick(p, packages)}})
	return s
}

// drawEnd returns a step that ends an exemption early, and whether there is one to end. It
// prefers an exemption that the index needs, ended by the admin who did not sign it, as if
// its second key were a thief's.
func (p *planner) drawEnd() (step, bool) {
	canEnd := func(x exemption) bool {
		number, isExempt := p.lastingExemption(x.subject)
		return isExempt && p.exemptions[number] == x && !x.isShort
	}
	candidates := slices.DeleteFunc(slices.Clone(p.exemptions), func(x exemption) bool { return !canEnd(x) })
	x := prefer(p, candidates, func(x exemption) bool {
		return slices.ContainsFunc(p.repository.entries(), func(e entry) bool { return slices.Contains(e.subjects(), x.subject) })
	})
	other := prefer(p, p.adminKeys[1:], func(k key) bool { return k != x.secondKey })
	return step{kind: endExemption, subject: x.subject, admin: other.party, isShort: true}, len(candidates) > 0
}

func (p *planner) hasLetInListedFile(k key) bool {
	hasKey := func(x exemption) bool { return x.secondKey == k && !x.isShort }
	return slices.ContainsFunc(p.repository.entries(), func(e entry) bool { return slices.ContainsFunc(p.exemptionsOf(e), hasKey) })
}
