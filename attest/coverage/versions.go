package coverage

import (
	"fmt"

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
