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
	pf := f.of(name, signed, now)
	for _, at := range now.places() {
		family := f.format.ArchitectureFamily(at.architecture)
		for machine := range family {
			accepted := family[machine:]
			if now.firstOf(at.list, accepted) != at.architecture {
				continue
			}
			chosen := f.newestOf(now[at])
			if why := pf.describeFallback(at.list, accepted, chosen); why != "" {
				r := ranks[chosen]
				r.fallback = why
				ranks[chosen] = r
			}
		}
	}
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

// describeFallback says why a machine may not get the file chosen, or returns "" if it may. accepted are the
// architectures of the machine, with the most preferred first.
func (pf *packageFloors) describeFallback(list string, accepted []string, chosen *listed) string {
	architecture := chosen.called.architecture()
	former := pf.findFormerArchitecture(list, accepted)
	if former == "" || former == architecture {
		return "" // The floor of the file's own place applies.
	}
	floor := pf.floorOfFormer(place{list, former})
	installed := pf.newer(chosen, pf.newestOf(pf.now[place{list, every}]))
	higher, isBelow := pf.findHigher(floor, installed)
	if !isBelow && !floor.isUnknownFor(installed) {
		return ""
	}
	offered := "version " + higher.version
	if !isBelow {
		offered = "a version that was never rebuilt"
	}
	return fmt.Sprintf("machines would fall back to it from %s for %s, which was listed before; "+
		"remove the package's files for %s too, or have an admin roll that version back"+orExempt, offered, former, architecture)
}

// findFormerArchitecture returns the architecture in which a machine was last offered the package, or "" if
// the machine was never offered a file for any of the architectures that it accepts.
func (pf *packageFloors) findFormerArchitecture(list string, accepted []string) string {
	if listed := pf.signed.firstOf(list, accepted); listed != "" {
		return listed
	}
	i := slices.IndexFunc(accepted, func(architecture string) bool {
		id, _, _ := keysOf(pf.name, architecture)
		return len(pf.log.EverRemoved(pf.q.Previous, id)) > 0
	})
	if i < 0 {
		return ""
	}
	return accepted[i]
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
