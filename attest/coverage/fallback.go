package coverage

import (
	"fmt"
	"slices"
)

// One machine with dnf or zypper accepts several architectures. If a package has no file for the architecture
// that the machine prefers, the machine installs a file for the next architecture, whatever its version is. So a
// publisher could take the machine to an old i686 build by removing the x86_64 files, although no place goes
// below its own floor. This file finds such fallbacks.

// rankFallbacks notes in ranks which files of one package would be a downgrade for the machines that were
// offered another architecture. signed and now are the package's files in the last signed index and in the new index.
func (f floors) rankFallbacks(name string, signed, now offers, ranks map[*listed]rank) {
	// A withdrawn file must be able to leave, even if only files for another architecture remain.
	f.dropsLastOffer = true
	pf := f.forPackage(name, signed, now)
	for _, at := range now.places() {
		chosen := f.newestOf(now[at])
		for _, former := range pf.findFormerArchitectures(at) {
			if why := pf.describeFallback(place{at.list, former}, chosen); why != "" {
				r := ranks[chosen]
				r.fallback = why
				ranks[chosen] = r
			}
		}
	}
}

// findFormerArchitectures returns the other architectures in which the package was offered to the machines
// that now choose the place at. An architecture may occur more than once.
func (pf *packageFloors) findFormerArchitectures(at place) []string {
	var formers []string
	family := pf.format.ArchitectureFamily(at.architecture)
	for machine := range family {
		accepted := family[machine:]
		if pf.now.firstOf(at.list, accepted) != at.architecture {
			continue
		}
		if listed := pf.signed.firstOf(at.list, accepted); listed != "" {
			formers = append(formers, listed)
			continue
		}
		// The package had left, and the log does not say which of these architectures the machine had last.
		for _, architecture := range accepted {
			id, _, _ := keysOf(pf.name, architecture)
			if len(pf.log.EverRemoved(pf.q.Previous, id)) > 0 {
				formers = append(formers, architecture)
			}
		}
	}
	return slices.DeleteFunc(formers, func(architecture string) bool { return architecture == at.architecture })
}

// firstOf returns the first of the architectures for which a list has a file, or "" if it has none of them.
func (o offers) firstOf(list string, architectures []string) string {
	for _, architecture := range architectures {
		if o[place{list, architecture}] != nil {
			return architecture
		}
	}
	return ""
}

// describeFallback says why the machines that were offered the place former may not get the file chosen, or
// returns "" if they may.
func (pf *packageFloors) describeFallback(former place, chosen *listed) string {
	floor := pf.floorOfFormer(former)
	installed := pf.newer(chosen, pf.newestOf(pf.now[place{former.list, every}]))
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
		"remove the package's files for %s too, or have an admin roll that version back"+orExempt, offered, former.architecture, chosen.called.architecture())
}

// mayFallBackTo reports whether the admins have permitted the file p, and knew every higher version for the
// architecture former when they did.
func (pf *packageFloors) mayFallBackTo(p *listed, former string) bool {
	for _, m := range pf.permissions[pf.name] {
		if !m.lastsAt(pf.q.At) || !m.names(p) {
			continue
		}
		m.entry.Architecture = former
		if pf.knowsHigherOffers(m) && pf.knowsHigherPast(m) {
			return true
		}
	}
	return false
}

// floorOfFormer returns the highest version that a place has offered, and that no admin has withdrawn.
func (pf *packageFloors) floorOfFormer(at place) floor {
	var f floor
	offered := pf.offered[at]
	if offered != nil {
		f.offered = level{version: offered.called.version(), file: offered}
	}
	if offered == nil || offered != pf.last[at] {
		past := pf.pastOf(at.architecture)
		f.left = past.highest
		f.unknown = past.unknown
	}
	return f
}
