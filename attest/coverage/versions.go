package coverage

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

// rank is the result of comparing a listed file with the [floor] of its package, the
// minimum version that prevents a downgrade. A package has one floor in each [place], which
// is one package list and one architecture. If the file is in several places, the rank
// combines the results.
//
// Files of packages that need no check have the zero rank.
type rank struct {
	isChosen  bool   // the file is the newest in some place, so clients would install it
	lowerThan string // the version of a floor that the file is below; "" if there is none
	// noUpgrade is true unless the file is known to be higher than the version that clients
	// were offered last.
	noUpgrade bool
	// isPermitted is true if an active rollback lets the index go back to exactly this
	// entry.
	isPermitted bool
	// downgrade is the reason why the file may not be the newest version, or "" if it may.
	downgrade string
	// fallback is the reason why machines may not get the file in place of another
	// architecture, or "" if they may.
	fallback string
	// displaces are the files of the last signed index that have a higher version than this
	// file, and that it replaces as the clients' choice.
	displaces []*listedFile
	// exposes is an older file that clients would choose once this file has displaced a
	// higher version. See [evaluation.findExposed].
	exposes *listedFile
}

// compareVersions compares the files of now with the floors of their packages, and returns
// their ranks. It ranks only the packages that [evaluation.findNamesToCheck] selects. It
// refuses nothing itself: [evaluation.judge] does that, after taking exemptions into
// account.
func (e *evaluation) compareVersions(now *Listing) map[*listedFile]rank {
	// The first index has no floor. q.MayStay lists the packages of the last signed
	// index, and q.Previous is the decision about the previous index.
	if e.q.Previous.IsZero() && e.q.MayStay.Len() == 0 {
		return nil
	}
	floors := e.newFloors()
	names := e.findNamesToCheck(now, floors.inDoubt)
	signedOffers := e.q.MayStay.offersOf(names)
	ranks := map[*listedFile]rank{}
	for name, newOffers := range now.offersOf(names) {
		e.rankPackage(newOffers, floors.forPackage(name, signedOffers[name], newOffers), ranks)
		// Only a format whose machines accept several architectures has an
		// ArchitectureFamily.
		if e.q.RefuseFallbacks && e.format.ArchitectureFamily != nil {
			floors.rankFallbacks(name, signedOffers[name], newOffers, ranks)
		}
	}
	return ranks
}

// findNamesToCheck returns the names of the packages whose versions must be compared with
// their floors:
//
//   - packages that have changed since the last signed index,
//   - packages in inDoubt, whose floor a stolen key may have lowered, and
//   - packages with a file that can no longer rely on its ended exemption.
func (e *evaluation) findNamesToCheck(now *Listing, inDoubt map[string]bool) map[string]bool {
	names := now.changedSince(e.q.MayStay)
	for name := range inDoubt {
		names[name] = true
	}
	for _, p := range now.packages {
		if e.mustLeave(e.exemptionOfFile(p)) {
			names[p.identity.name()] = true
		}
	}
	return names
}

// rankPackage compares each file in newOffers with the floor of each place that lists it.
// newOffers holds the files of one package in the new index. It stores the results in
// ranks.
func (e *evaluation) rankPackage(newOffers offers, floors *packageFloors, ranks map[*listedFile]rank) {
	var chosen []*listedFile
	for _, at := range newOffers.places() {
		newest := e.newestOf(newOffers[at])
		for _, p := range newOffers[at] {
			floor := floors.floorAt(at, p)
			r := ranks[p]
			r.isPermitted = floors.mayGoBackTo(p)
			if higher, isBelow := e.findHigher(floor, p); isBelow {
				r.lowerThan = higher.version
			}
			r.noUpgrade = r.noUpgrade || !e.isUpgrade(floor, p)
			// Only the newest file of a place must reach the floor, because clients do not
			// choose the older files beside it. Among equal versions, they may choose any.
			if e.format.CompareVersions(p.identity.version(), newest.identity.version()) == 0 {
				if !r.isChosen {
					chosen = append(chosen, p)
				}
				r = e.rankChosen(p, floor, r)
			}
			ranks[p] = r
		}
	}
	// With the chosen files of all places known, check whether a downgrade would expose one
	// of them.
	for _, p := range chosen {
		if r := ranks[p]; len(r.displaces) > 0 {
			r.exposes = e.findExposed(p, r, chosen)
			ranks[p] = r
		}
	}
}

// rankChosen returns r updated for p, a file that is the newest in a place with the given
// floor.
func (e *evaluation) rankChosen(p *listedFile, floor floor, r rank) rank {
	r.isChosen = true
	if offered := floor.offered.file; offered != nil && e.compareWith(floor.offered, p) < 0 {
		r.displaces = append(r.displaces, offered)
	}
	if r.downgrade == "" {
		r.downgrade = e.describeDowngrade(p, floor)
	}
	return r
}

// describeDowngrade returns the reason why p may not be the newest version in a place
// with the given floor, or "" if it may. p is refused if:
//
//   - it is below a known version of the floor,
//   - only the index gives it a higher epoch (the 1 in 1:2.0); see
//     [evaluation.gainsEpoch], or
//   - another file has left the index in an unknown version, which may be higher.
func (e *evaluation) describeDowngrade(p *listedFile, floor floor) string {
	if higher, isBelow := e.findHigher(floor, p); isBelow {
		return e.describeLowerVersion(p, higher, floor.inDoubt)
	}
	if floor.offered.file != nil && e.gainsEpoch(p, floor.offered.file) {
		return fmt.Sprintf("the index gives it version %s, but it was decided as %s, with a lower epoch; build it again with the epoch in its source"+orExempt,
			p.identity.version(), e.log.DecidedVersion(p.key()))
	}
	if floor.isUnknownFor(p) {
		return "a file of its package has left the index without ever being rebuilt, so the signer cannot tell whether this version is lower; " +
			"ask the admins to exempt this file once"
	}
	return ""
}

func (e *evaluation) describeLowerVersion(p *listedFile, higher level, inDoubt bool) string {
	why := fmt.Sprintf("its version %s is lower than %s, which was listed before", e.versionFor(higher, p), higher.version)
	switch {
	case higher.withdrawn && e.q.Index.KeepExempted:
		why += "; only an admin's withdrawal of " + higher.version + " allows lower versions"
	case higher.withdrawn:
		why += howToKeep + "an admin's withdrawal of " + higher.version + " allows lower versions"
	case inDoubt:
		why += "; what a stolen key has signed about this package allows no lower version"
	}
	return why + "; publish it with a higher version" + orExempt
}

// findHigher returns the first level of f that is higher than p, and reports whether there
// is one.
func (e *evaluation) findHigher(f floor, p *listedFile) (level, bool) {
	for _, l := range f.levels() {
		if e.compareWith(l, p) < 0 {
			return l, true
		}
	}
	return level{}, false
}

// isUpgrade reports whether p is higher than f.last, the newest file of the last signed
// index. Without such a file, it compares p with the highest version that has left the
// index, and returns false if that is unknown too.
func (e *evaluation) isUpgrade(f floor, p *listedFile) bool {
	if f.last != nil {
		return e.format.CompareVersions(p.identity.version(), f.last.identity.version()) > 0
	}
	return f.left.version != "" && e.compareWith(f.left, p) > 0
}

// compareWith returns a negative number if p is below l, a positive number if it is above
// l, and zero if their versions are equal.
func (e *evaluation) compareWith(l level, p *listedFile) int {
	return e.format.CompareVersions(e.versionFor(l, p), l.version)
}

// versionFor returns the version of p to compare with l. Against a file of the last signed
// index, that is the version in p's entry. Against a version from the log, it is the lower
// of the entry's version and the version in the decision about p, if there is one. The log
// holds versions as they were decided, so an epoch that only the entry adds must not help.
func (e *evaluation) versionFor(l level, p *listedFile) string {
	version := p.identity.version()
	if l.file != nil {
		return version
	}
	decided := e.decidedVersion(p)
	if decided != "" && e.format.CompareVersions(decided, version) < 0 {
		return decided
	}
	return version
}

// gainsEpoch reports whether p's entry has a higher epoch than p's decided version, in a
// way that could make an old file the newest version. offered is the file that sets the
// floor in the last signed index. Some packages have always had a different epoch than
// their source, and they may keep it.
func (e *evaluation) gainsEpoch(p, offered *listedFile) bool {
	decided := e.decidedVersion(p)
	if decided == "" || compareEpochs(p.identity.version(), decided) <= 0 {
		return false
	}
	// The entry has an extra epoch. That is a gain if it exceeds the epoch in the entry
	// of the offered file, or if the offered file was decided with a higher epoch than p.
	if compareEpochs(p.identity.version(), offered.identity.version()) > 0 {
		return true
	}
	return compareEpochs(e.log.DecidedVersion(offered.key()), decided) > 0
}

func compareEpochs(a, b string) int {
	epochA, _, _ := packaging.SplitVersion(a)
	epochB, _, _ := packaging.SplitVersion(b)
	return packaging.CompareVersions(epochA, epochB)
}

// newestOf returns the file with the highest version, or nil if there are no files.
func (e *evaluation) newestOf(files []*listedFile) *listedFile {
	var newest *listedFile
	for _, p := range files {
		newest = e.newer(newest, p)
	}
	return newest
}

// newer returns the file with the higher version. Either file may be nil.
func (e *evaluation) newer(a, b *listedFile) *listedFile {
	if a == nil {
		return b
	}
	if b != nil && e.format.CompareVersions(b.identity.version(), a.identity.version()) > 0 {
		return b
	}
	return a
}

// A machine with dnf or zypper accepts several architectures. If a package has no file for
// the preferred architecture, the machine installs the file for the next architecture,
// whatever its version. A publisher could therefore downgrade the machine to an old i686
// build by removing the x86_64 files.
//
// The usual check misses that, because it keeps a separate [floor], or minimum version, for
// each [place], which is one package list and one architecture. rankFallbacks detects such
// fallbacks.

// rankFallbacks checks the newest file in each place of the named package. It sets the
// file's rank.fallback in ranks if the file may be a downgrade for machines that were
// offered another architecture before, and no rollback permits that. signedOffers and
// newOffers are the package's files in the last signed index and in the new index.
func (f floors) rankFallbacks(name string, signedOffers, newOffers offers, ranks map[*listedFile]rank) {
	// A withdrawn file must be able to leave, even if only files for another architecture
	// remain, so files that an admin has withdrawn do not count toward the floor here. f is
	// a copy, so this setting affects no other check.
	f.dropsLastOffer = true
	pf := f.forPackage(name, signedOffers, newOffers)
	for _, at := range newOffers.places() {
		chosen := f.newestOf(newOffers[at])
		for _, formerArchitecture := range pf.findFormerArchitectures(at) {
			if why := pf.describeFallback(place{at.list, formerArchitecture}, chosen); why != "" {
				r := ranks[chosen]
				r.fallback = why
				ranks[chosen] = r
			}
		}
	}
}

// findFormerArchitectures returns the other architectures in which the package may last
// have been offered to the machines that now install it from the place at. An architecture
// may occur more than once.
func (pf *packageFloors) findFormerArchitectures(at place) []string {
	var formers []string
	family := pf.format.ArchitectureFamily(at.architecture)
	// The family is ordered by preference, so each of its suffixes is the list of
	// architectures that one kind of machine accepts.
	for first := range family {
		accepted := family[first:]
		// Skip the machines that do not install from this place in the new index.
		if pf.newOffers.firstOf(at.list, accepted) != at.architecture {
			continue
		}
		if listed := pf.signedOffers.firstOf(at.list, accepted); listed != "" {
			formers = append(formers, listed)
			continue
		}
		// The last signed index had nothing for this machine, and the log does not record
		// which architecture the machine got last. Count each accepted architecture from
		// which a file was ever removed.
		for _, architecture := range accepted {
			id, _, _ := keysOf(pf.name, architecture)
			if len(pf.log.EverRemoved(pf.q.Previous, id)) > 0 {
				formers = append(formers, architecture)
			}
		}
	}
	return slices.DeleteFunc(formers, func(architecture string) bool { return architecture == at.architecture })
}

// firstOf returns the first of architectures for which list has a file, or "" if there is
// none.
func (o offers) firstOf(list string, architectures []string) string {
	for _, architecture := range architectures {
		if o[place{list, architecture}] != nil {
			return architecture
		}
	}
	return ""
}

// describeFallback returns the reason why machines that installed from the place former may
// not get the file chosen, or "" if they may.
func (pf *packageFloors) describeFallback(former place, chosen *listedFile) string {
	floor := pf.floorOfFormer(former)
	// The machines install a file for all architectures instead if its version is higher.
	installed := pf.newer(chosen, pf.newestOf(pf.newOffers[place{former.list, archAll}]))
	higher, isBelow := pf.findHigher(floor, installed)
	mayBeBelow := isBelow || floor.isUnknownFor(installed)
	if !mayBeBelow || pf.mayFallBackTo(chosen, former.architecture) {
		return ""
	}
	offered := "version " + higher.version
	if !isBelow {
		offered = "a version that was never rebuilt"
	}
	return fmt.Sprintf("machines would fall back to it from %s for %s, which was listed before; "+
		"remove the package's files for %s too, or have an admin roll that version back"+orExempt, offered, former.architecture, chosen.identity.architecture())
}

// mayFallBackTo reports whether the admins permit the fallback to p: an active rollback
// names p, and accounts for the higher versions of formerArchitecture.
func (pf *packageFloors) mayFallBackTo(p *listedFile, formerArchitecture string) bool {
	for _, perm := range pf.permissions[pf.name] {
		if !perm.isActiveAt(pf.q.At) || !perm.matches(p) {
			continue
		}
		// perm is a copy. Check it as if its entry were for the former architecture.
		perm.entry.Architecture = formerArchitecture
		if pf.accountsForHigherOffers(perm) && pf.accountsForHigherPast(perm) {
			return true
		}
	}
	return false
}

// floorOfFormer returns the floor of the place at, which machines no longer install from.
// Files that an admin has withdrawn do not count.
func (pf *packageFloors) floorOfFormer(at place) floor {
	var f floor
	offered := pf.offered[at]
	if offered != nil {
		f.offered = level{version: offered.identity.version(), file: offered}
	}
	// Consult the log if the last signed index had no file here, or if its newest file was
	// withdrawn.
	if offered == nil || offered != pf.last[at] {
		past := pf.pastOf(at.architecture)
		f.left = past.highest
		f.unknown = past.unknown
	}
	return f
}

// refusalOfVersion returns the reason why p may not be listed in its version, or "" if it
// may. The newest version in a [place] must reach the package's [floor], the minimum that
// earlier indexes set, unless the admins permit a rollback or exempt the file.
//
// earlier is the same file in the last signed index, or nil. r is the comparison of p
// with the floor, and x is the exemption of p's bytes. For a permitted downgrade,
// refusalOfVersion also adds records to e.result.Removed; see
// [evaluation.recordDisplaced].
func (e *evaluation) refusalOfVersion(p, earlier *listedFile, r rank, x exemption) string {
	// A rollback or an active exemption lets the file be below the floor.
	if r.isPermitted {
		e.recordDisplaced(r.displaces)
		return ""
	}
	if x.active {
		return e.refusalOfExemptDowngrade(p, earlier, r)
	}
	// Otherwise the file must not be a replaced file that returns, and must reach the
	// floor.
	x = e.effectiveExemption(p, x)
	if e.isForbiddenReturn(p, earlier, r, x) {
		return "it was listed before and another version replaced it, so it cannot return; publish the old content as a new version" +
			orExempt + e.keepExemptedHint(x, p, earlier)
	}
	return r.downgrade
}

// isForbiddenReturn reports whether another version once replaced p, and nothing permits p
// to be listed again. The floor alone would not stop such a file after an admin has
// withdrawn its successor, or if the log does not know its version.
func (e *evaluation) isForbiddenReturn(p, earlier *listedFile, r rank, x exemption) bool {
	// A file that stays from the last signed index does not return, and a file that was
	// never replaced is not barred.
	if e.mayStay(p, earlier, x) || !e.wasReplaced(p) {
		return false
	}
	// A file whose entry a decision confirms may be listed beside a newer version, because
	// clients install it only on explicit request.
	if !r.isChosen && e.isDecidedAsListed(p) {
		return false
	}
	// The exceptions below do not apply once the file's exemption has ended, unless the
	// policy's KeepExempted lets the file outlast it.
	if e.mustLeave(x) {
		return true
	}
	// The file may return if it was also removed without a replacement, or if it is higher
	// than the version that clients were last offered.
	return !e.wasRemoved(p) && r.noUpgrade
}

// refusalOfExemptDowngrade returns the reason why p's active exemption does not permit its
// version, or "" if it does. If it permits a downgrade, it calls
// [evaluation.recordDisplaced].
//
// An exemption names only bytes, and the publisher chooses the name and version in the
// entry. Unless a decision confirms the entry, the file may be listed below the floor, but
// lowers the floor for no other file.
func (e *evaluation) refusalOfExemptDowngrade(p, earlier *listedFile, r rank) string {
	if r.downgrade == "" {
		return ""
	}
	if !e.isDecidedAsListed(p) {
		if name := e.findOtherName(p, earlier); name != "" {
			return fmt.Sprintf("it is a file of the package %s, so its exemption allows no lower version of %s; list it under its own name", name, p.identity.name())
		}
		if r.exposes != nil {
			return fmt.Sprintf("clients would get the older file %s instead of it, which has no exemption; remove that file, or ask the admins to exempt it too", r.exposes.path)
		}
	}
	e.recordDisplaced(r.displaces)
	return ""
}

// findOtherName returns the package name that the log, or else the last signed index, has
// for p's file, if p's entry has a different name. Otherwise it returns "". It ignores the
// log's name for a package built from a Git tag.
func (e *evaluation) findOtherName(p, earlier *listedFile) string {
	knownName := p.identity.name()
	decided, known := e.log.DecidedPackage(p.key())
	// For a package built from a Git tag, the log has no architecture, and may only have
	// guessed the name.
	if known && decided.Architecture != "" {
		knownName = decided.Name
	} else if earlier != nil {
		knownName = earlier.identity.name()
	}
	if knownName == p.identity.name() {
		return ""
	}
	return knownName
}

// findExposed guards against an exemption of p that also downgrades clients to another
// file. It returns a file in chosen that:
//
//   - is for the same machines as p,
//   - has no active exemption, and
//   - has at least p's version, but less than the highest version in r.displaces.
//
// chosen holds the package's newest files in each list and architecture. findExposed
// returns nil if there is no such file, or if p has no active exemption.
func (e *evaluation) findExposed(p *listedFile, r rank, chosen []*listedFile) *listedFile {
	if !e.exemptionOfFile(p).active {
		return nil
	}
	highestDisplaced := e.newestOf(r.displaces).identity.version()
	for _, other := range chosen {
		if !shareClients(other.identity.architecture(), p.identity.architecture()) || e.exemptionOfFile(other).active {
			continue
		}
		version := other.identity.version()
		if e.format.CompareVersions(version, p.identity.version()) >= 0 && e.format.CompareVersions(version, highestDisplaced) < 0 {
			return other
		}
	}
	return nil
}

// recordDisplaced adds some of displaced, the files that give way to a lower version, to
// the result's Removed list, so that later indexes can still find them in the log.
//
// [evaluation.recordDepartures] records a replaced file as barred from returning, which is
// enough for most files. It is not enough if no decision confirms the file's entry, because
// the log knows the package of a barred file only from a decision. Nor is it enough for a
// file that was barred before, because the log records only the first time.
func (e *evaluation) recordDisplaced(displaced []*listedFile) {
	if e.q.Index.Rule == attest.IndexReport {
		return // This rule ignores unknown versions, so it needs no records.
	}
	for _, p := range displaced {
		// Older signers treated every file with an underscore in its package or source name
		// as unconfirmed. Monitors compare their decisions with this result, so such files
		// are still recorded.
		if !e.isDecidedAsListed(p) || e.wasReplaced(p) || e.entryOf(p).HasUnderscore() {
			e.result.Removed = append(e.result.Removed, p.asRemoved()...)
		}
	}
}
