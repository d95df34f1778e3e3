package coverage

import (
	"fmt"
	"slices"
)

// A machine with dnf or zypper accepts several architectures. If a package has no file for
// the preferred architecture, the machine installs the file for the next architecture,
// whatever its version. A publisher could therefore downgrade the machine to an old i686
// build by removing the x86_64 files.
//
// The usual check misses that, because it keeps a separate [floor], or minimum version, for
// each [place], which is one package list and one architecture. This file detects such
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
