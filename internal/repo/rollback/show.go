package rollback

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/history"
)

// showPlan prints what the rollback will do, before the user confirms it: how each index
// changes, and the statements in s, which the admins have yet to sign. These withdraw the
// bad version, and permit indexes to go back to lower versions.
func (r *rollback) showPlan(s *rollbackStatements) {
	for _, x := range r.indexes {
		if x.plan.ChangesIndex() {
			x.showChange()
		} else if s.withdraws() {
			x.Note("%v lists no bad version", x.index.Name())
			x.showOffers()
		}
	}
	for _, release := range s.releases {
		r.Note("this withdraws release %s: %s", release.Release.Short(),
			statement.TitleOf(bus.Holder{Source: release.Source, Version: release.Version, Architecture: release.Architecture, Suite: release.Suite}))
	}
	if len(s.toWithdraw) > 0 {
		r.Note("this withdraws %s", words.Plain(strings.Join(slices.Sorted(maps.Values(s.toWithdraw)), ", ")))
	}
	for _, x := range r.indexes {
		if files := s.toPermit[x.index.Name()]; len(files) > 0 {
			x.showPermission(files)
		}
		x.warnOfMismatches()
	}
	r.warnIfApart()
}

// showChange prints how the rollback changes the index: the versions, the reasons for
// choosing them, and the files that leave or return.
func (x *indexRollback) showChange() {
	x.Note("this takes %s in %v", words.And(x.titles()), x.index.Name())
	x.showOffers()
	for _, reason := range x.plan.Reasons {
		x.Note("  %s", words.Plain(reason.String()))
	}
	if len(x.plan.Leaving) > 0 {
		x.Note("  leaves the index: %s", listFiles(x.plan.Leaving))
	}
	if len(x.plan.Returning) > 0 {
		x.Note("  returns: %s", listFiles(x.plan.Returning))
	}
}

// warnIfApart warns if the rollback leaves the repository's two indexes, for apt and rpm,
// on different releases of a source.
func (r *rollback) warnIfApart() {
	if len(r.indexes) < 2 || !r.changesAnyIndex() {
		return
	}
	first, second := r.indexes[0], r.indexes[1]
	for _, source := range first.sourcesOf(offersAfter(first.plan.Offers)) {
		firstVersions := first.releasesAfter(source)
		secondVersions := second.releasesAfter(source)
		if len(firstVersions) > 0 && len(secondVersions) > 0 && !slices.Equal(firstVersions, secondVersions) {
			r.Warn("%v ends on %s %s, but %v on %s; only a release whose packages both can list takes them to the same version",
				first.index.Name(), words.Plain(source), words.And(firstVersions), second.index.Name(), words.And(secondVersions))
		}
	}
}

// releasesAfter returns the sorted versions of the rebuilt releases that the index offers afterwards for a source.
func (x *indexRollback) releasesAfter(source string) []string {
	var versions []string
	for _, f := range x.ofSource(source, offersAfter(x.plan.Offers)) {
		if release, isRebuilt := x.facts.Releases[f.SHA256]; isRebuilt {
			versions = appendNew(versions, words.Plain(release.Version))
		}
	}
	slices.Sort(versions)
	return versions
}

func (r *rollback) changesAnyIndex() bool {
	return slices.ContainsFunc(r.indexes, func(x *indexRollback) bool { return x.plan.ChangesIndex() })
}

// warnOfMismatches warns about dependencies that the plan may break, because machines do
// not get all packages of one release. The server's history of the index does not contain
// dependencies, so the user must judge.
func (x *indexRollback) warnOfMismatches() {
	for _, p := range x.plan.Mismatches {
		x.Warn("%s was built with %s, but its machines get %s of that package",
			words.Plain(p.Offer.FileName), words.Plain(p.Companion.FileName), versionOf(p.Instead))
	}
	if len(x.plan.Mismatches) > 0 {
		x.Hint("if such packages need each other, pass the files of one complete release in place of the name, now or afterwards")
	}
}

// showOffers prints the offer of each slot before and after the rollback. A slot is one
// package as the machines of one architecture see it, and its offer is the file that they
// choose. Architectures with the same change share a line.
func (x *indexRollback) showOffers() {
	type line struct{ name, component, change string }
	var lines []line
	slots := map[line][]history.Slot{}
	for _, c := range x.sortedOffers() {
		l := line{c.Package, c.Component, versionOf(c.Before) + " -> " + versionOf(c.After)}
		if !c.Differs() {
			l.change = versionOf(c.Before) + ", as before"
		}
		lines = appendNew(lines, l)
		slots[l] = append(slots[l], c.Slot)
	}
	for _, l := range lines {
		x.Note("  %s: %s", x.describeSlots(slots[l]...), l.change)
	}
	// A fallback is a file of another architecture, which machines install if none is left
	// for their own.
	for _, f := range x.plan.Fallbacks {
		if f.Before != nil && f.After == nil {
			x.Warn("no file is left for %s, so these machines can install %s", x.describeSlots(f.Slot), words.Plain(f.File.FileName))
		}
	}
	for _, c := range x.plan.Offers {
		if c.After == nil && slices.Contains(x.plan.Unrecorded, c.Slot) {
			// The record is the server's history of the index.
			x.Warn("the server's record begins too late for %s, and no older file of it was found; if there was an earlier version, add its file to the command",
				x.describeSlots(c.Slot))
		}
	}
}

// sortedOffers returns the offers of the plan, sorted by package and component. Within
// each, the offer for AnyArchitecture comes last, because it is shown as "other
// architectures".
func (x *indexRollback) sortedOffers() []history.Change {
	rank := func(c history.Change) int {
		if c.Architecture == x.format.AnyArchitecture {
			return 1
		}
		return 0
	}
	return slices.SortedStableFunc(slices.Values(x.plan.Offers), func(a, b history.Change) int {
		return cmp.Or(cmp.Compare(a.Package, b.Package), cmp.Compare(a.Component, b.Component), cmp.Compare(rank(a), rank(b)))
	})
}

// showPermission prints that the admins will permit the index to go back to files.
func (x *indexRollback) showPermission(files []history.File) {
	admins := words.Count(x.publisher.Policy.Admins.Threshold, "admin")
	x.Note("this permits index %s to go back to %s, which requires %s", x.index.Index.Name, listFiles(files), admins)
}

// describeSlots names the package that slots have in common. It adds their architectures if
// the index can list several.
func (x *indexRollback) describeSlots(slots ...history.Slot) string {
	name := slots[0].Package
	if slices.ContainsFunc(x.plan.Offers, func(c history.Change) bool { return c.Component != slots[0].Component }) {
		name += " in " + slots[0].Component
	}
	if !x.format.ManyArchitectures {
		return words.Plain(name)
	}
	var architectures []string
	for _, slot := range slots {
		architectures = append(architectures, slot.Architecture)
	}
	hasOthers := slices.ContainsFunc(x.plan.Offers, func(c history.Change) bool {
		return c.Package == slots[0].Package && !slices.Contains(architectures, c.Architecture)
	})
	return words.Plain(name) + " (" + x.describeArchitectures(architectures, hasOthers) + ")"
}

// describeArchitectures formats architectures for display. The format's AnyArchitecture
// becomes "all architectures", or "other architectures" if hasOthers is true because
// another line names specific ones.
func (x *indexRollback) describeArchitectures(architectures []string, hasOthers bool) string {
	switch {
	case !slices.Contains(architectures, x.format.AnyArchitecture):
		return words.Plain(strings.Join(architectures, ", "))
	case hasOthers:
		return "other architectures"
	}
	return "all architectures"
}

func versionOf(f *history.File) string {
	if f == nil {
		return "nothing"
	}
	return words.Plain(f.Version)
}

func listFiles(files []history.File) string { return words.Plain(strings.Join(fileNames(files), ", ")) }

// sourcesOf returns the sources of some files.
func (x *indexRollback) sourcesOf(files []history.File) []string {
	var sources []string
	for _, f := range files {
		sources = appendNew(sources, x.facts.ReleaseOf(f).Source)
	}
	return sources
}

// ofSource returns the files that were built from source.
func (x *indexRollback) ofSource(source string, files []history.File) []history.File {
	return slices.DeleteFunc(slices.Clone(files), func(f history.File) bool { return x.facts.ReleaseOf(f).Source != source })
}

// describeVersion names the version of the release of f, as the clients of the index spell it.
func (x *indexRollback) describeVersion(f history.File) string {
	return words.Plain(x.facts.SourceVersionOf(f))
}

// describeVersions returns the versions of source among files, joined with "and". It
// returns "" if there are none.
func (x *indexRollback) describeVersions(source string, files []history.File) string {
	files = x.ofSource(source, files)
	// Ignore keyring packages if there are others. A keyring rpm has its own release
	// number, which no package of the product shares.
	if product := slices.DeleteFunc(slices.Clone(files), func(f history.File) bool { return isKeyring(f.Name) }); len(product) > 0 {
		files = product
	}
	var versions []string
	for _, f := range files {
		versions = appendNew(versions, x.describeVersion(f))
	}
	return strings.Join(versions, " and ")
}

// offeredBadFiles returns the files that machines get now, and that the rollback takes away. If
// there are none, it returns a file of each bad release that machines may have installed.
func (x *indexRollback) offeredBadFiles() []history.File {
	var files []history.File
	for _, c := range x.plan.Offers {
		if c.Before != nil && (slices.Contains(x.plan.Bad, *c.Before) || slices.Contains(x.plan.Leaving, *c.Before)) {
			files = append(files, *c.Before)
		}
	}
	if files != nil {
		return files
	}
	return slices.DeleteFunc(slices.Clone(x.plan.Releases), func(f history.File) bool { return !x.mayBeInstalled(f) })
}

// titles returns a phrase for each source that changes, such as "hello from 1.3 to 1.2".
func (x *indexRollback) titles() []string {
	changes := slices.DeleteFunc(slices.Clone(x.plan.Offers), func(c history.Change) bool { return !c.Differs() })
	var titles []string
	for _, source := range x.sourcesOf(slices.Concat(x.plan.Leaving, x.plan.Returning, offersAfter(changes))) {
		bad := x.describeVersions(source, x.offeredBadFiles())
		good := x.describeVersions(source, offersAfter(changes))
		switch {
		case good == "":
			titles = append(titles, words.Plain(source)+" "+x.describeVersions(source, x.plan.Leaving)+" away")
		case bad == "":
			titles = append(titles, words.Plain(source)+" to "+good)
		default:
			titles = append(titles, words.Plain(source)+" from "+bad+" to "+good)
		}
	}
	return titles
}
