package admin

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/offer"
)

func (r *rollback) showPlan(s *rollbackStatements) {
	if r.plan.ChangesIndex() {
		r.Note("this takes %s in %v", words.And(r.titles()), r.index.Name())
		r.showOffers()
	}
	for _, f := range r.plan.Leaving {
		r.Note("  leaves the index: %s", words.Plain(f.FileName))
	}
	for _, f := range r.plan.Returning {
		r.Note("  returns: %s", words.Plain(f.FileName))
	}
	if len(s.withdraw) > 0 {
		r.Note("this withdraws %s", words.Plain(strings.Join(slices.Sorted(maps.Values(s.withdraw)), ", ")))
	}
	for _, release := range s.releases {
		r.Note("this withdraws release %s: %s", release.Release.Short(),
			titleOf(bus.Holder{Source: release.Source, Version: release.Version, Architecture: release.Architecture, Suite: release.Suite}))
	}
	if len(s.permit) > 0 {
		r.showPermission(s.permit)
	}
	r.warnOfPartings()
}

// warnOfPartings tells of dependencies that the plan may break. The record has no relations, so the person must judge.
func (r *rollback) warnOfPartings() {
	for _, p := range r.plan.Partings {
		r.Warn("%s was built with %s, but its machines get %s of that package",
			words.Plain(p.Offer.FileName), words.Plain(p.Companion.FileName), versionOf(p.Instead))
	}
	if len(r.plan.Partings) > 0 {
		r.Hint("if such packages need each other, pass the files of one complete release in place of the name, now or afterwards")
	}
}

// showOffers prints what machines get now and afterwards. Architectures with the same change share a line.
func (r *rollback) showOffers() {
	type line struct{ name, component, change string }
	var lines []line
	slots := map[line][]offer.Slot{}
	for _, c := range r.sortedOffers() {
		l := line{c.Package, c.Component, versionOf(c.Before) + " -> " + versionOf(c.After)}
		if !c.Differs() {
			l.change = versionOf(c.Before) + ", as before"
		}
		lines = appendNew(lines, l)
		slots[l] = append(slots[l], c.Slot)
	}
	for _, l := range lines {
		r.Note("  %s: %s", r.describeSlots(slots[l]...), l.change)
	}
	for _, c := range r.plan.Offers {
		if c.After == nil && slices.Contains(r.plan.Unrecorded, c.Slot) {
			r.Warn("the server's record begins too late for %s, and no older file of it was found; if there was an earlier version, add its file to the command",
				r.describeSlots(c.Slot))
		}
	}
}

// sortedOffers returns the offers of the plan, with the "other architectures" of each package after the named ones.
func (r *rollback) sortedOffers() []offer.Change {
	rank := func(c offer.Change) int {
		if c.Architecture == r.format.AnyArchitecture {
			return 1
		}
		return 0
	}
	return slices.SortedStableFunc(slices.Values(r.plan.Offers), func(a, b offer.Change) int {
		return cmp.Or(cmp.Compare(a.Package, b.Package), cmp.Compare(a.Component, b.Component), cmp.Compare(rank(a), rank(b)))
	})
}

func (r *rollback) showPermission(files []offer.File) {
	admins := words.Count(r.publisher.Policy.Admins.Threshold, "admin")
	if !r.facts.isOldServer {
		r.Note("this permits the index to go back to %s, which requires %s", listFiles(files), admins)
		return
	}
	r.Note("this exempts %s for %d days, which requires %s", listFiles(files), int(r.exemptionTime().Hours()/24), admins)
	r.Warn("the server is too old to permit only this rollback; the exemption lets every index list these files without votes, so upgrade the server")
	if !r.index.Index.KeepExempted {
		r.Warn("the index lacks keep_exempted, so before the exemption ends, publish a higher version, or pass the old files to reprosign rollback")
	}
}

// describeSlots names the package that some slots have in common, and their architectures.
func (r *rollback) describeSlots(slots ...offer.Slot) string {
	name := slots[0].Package
	if slices.ContainsFunc(r.plan.Offers, func(c offer.Change) bool { return c.Component != slots[0].Component }) {
		name += " in " + slots[0].Component
	}
	if !r.format.ManyArchitectures {
		return words.Plain(name)
	}
	var architectures []string
	for _, slot := range slots {
		architectures = append(architectures, slot.Architecture)
	}
	hasOthers := slices.ContainsFunc(r.plan.Offers, func(c offer.Change) bool {
		return c.Package == slots[0].Package && !slices.Contains(architectures, c.Architecture)
	})
	return words.Plain(name) + " (" + r.describeArchitectures(architectures, hasOthers) + ")"
}

// describeArchitectures names some architectures of slots. hasOthers says that another line names further architectures.
func (r *rollback) describeArchitectures(architectures []string, hasOthers bool) string {
	switch {
	case !slices.Contains(architectures, r.format.AnyArchitecture):
		return words.Plain(strings.Join(architectures, ", "))
	case hasOthers:
		return "other architectures"
	}
	return "all architectures"
}

func versionOf(f *offer.File) string {
	if f == nil {
		return "nothing"
	}
	return words.Plain(f.Version)
}

func listFiles(files []offer.File) string { return words.Plain(strings.Join(fileNames(files), ", ")) }

// sourcesOf returns the sources of some files.
func (r *rollback) sourcesOf(files []offer.File) []string {
	var sources []string
	for _, f := range files {
		sources = appendNew(sources, r.facts.releaseOf(f).Source)
	}
	return sources
}

func (r *rollback) ofSource(source string, files []offer.File) []offer.File {
	return slices.DeleteFunc(slices.Clone(files), func(f offer.File) bool { return r.facts.releaseOf(f).Source != source })
}

// describeVersions names the versions that a source has among some files. It returns "" if there are none.
func (r *rollback) describeVersions(source string, files []offer.File) string {
	var versions []string
	for _, f := range r.ofSource(source, files) {
		versions = appendNew(versions, words.Plain(f.SourceVersion))
	}
	return strings.Join(versions, " and ")
}

// titles says for each source that changes where it goes, as in "hello from 1.3 to 1.2".
func (r *rollback) titles() []string {
	changes := slices.DeleteFunc(slices.Clone(r.plan.Offers), func(c offer.Change) bool { return !c.Differs() })
	var titles []string
	for _, source := range r.sourcesOf(slices.Concat(r.plan.Leaving, r.plan.Returning)) {
		bad := r.describeVersions(source, r.plan.Releases)
		good := r.describeVersions(source, offersAfter(changes))
		switch {
		case good == "":
			titles = append(titles, words.Plain(source)+" "+r.describeVersions(source, r.plan.Leaving)+" away")
		case bad == "":
			titles = append(titles, words.Plain(source)+" to "+good)
		default:
			titles = append(titles, words.Plain(source)+" from "+bad+" to "+good)
		}
	}
	return titles
}

// hintPublishing says what to publish after the admins have signed everything.
func (r *rollback) hintPublishing() {
	if !r.plan.ChangesIndex() {
		r.reportResult()
		return
	}
	r.Warn("nothing is published yet")
	if len(r.plan.Leaving) > 0 {
		r.Hint("with another tool, remove %s", listFiles(r.plan.Leaving))
	}
	for _, f := range r.plan.Returning {
		if _, isRebuilt := r.facts.Releases[f.SHA256]; !isRebuilt {
			r.Hint("with another tool, add %s", words.Plain(f.FileName))
			continue
		}
		fetch := r.Invocation.Here("fetch", f.SHA256.String(), "--out", "dist")
		r.Hint("with another tool, add %s; if you no longer have it, run `%s`", words.Plain(f.FileName), fetch)
	}
	r.warnOfInstalled()
	r.Hint("if reprosign publish manages the repository, finish on the machine that has it, which needs no admin key: `%s`", r.finishCommand())
}

func (r *rollback) reportResult() {
	offered := offersAfter(r.plan.Offers)
	if len(offered) == 0 {
		r.Done("%v does not list %s", r.index.Name(), words.Shell(r.arguments()...))
	}
	for _, source := range r.sourcesOf(offered) {
		versions := words.Plain(source) + " " + r.describeVersions(source, offered)
		if r.plan.ChangesIndex() {
			r.Done("%s now offers %s", r.Dir, versions)
			continue
		}
		r.Done("nothing to roll back: %v offers %s", r.index.Name(), versions)
		further := slices.MaxFunc(r.ofSource(source, offered), func(a, b offer.File) int {
			return r.format.CompareVersions(a.SourceVersion, b.SourceVersion)
		})
		r.Hint("if %s is bad too, run `%s`", words.Plain(further.SourceVersion), r.command(r.Dir, argumentFor(further)))
	}
	r.warnOfInstalled()
}
