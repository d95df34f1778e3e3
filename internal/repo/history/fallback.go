package history

import "slices"

// Fallback is a file for another architecture that the machines of a slot install after a rollback, because no
// file is left for their own. For example, an x86_64 machine installs an rpm for i686.
type Fallback struct {
	Change // the machines' own slot (package and architecture), and how its file changes

	File File
}

// findFallbacks returns a fallback for each slot in offers for which [choice.findPreferred]
// picks a file of another architecture. listedAfter are the files that the index lists
// after the rollback.
func (c *choice) findFallbacks(offers []Change, listedAfter []Span) []Fallback {
	if c.Format.ArchitectureFamily == nil {
		return nil
	}
	var fallbacks []Fallback
	for _, change := range offers {
		installed := c.findPreferred(change.Slot, listedAfter)
		if installed != nil && installed.Architecture != change.Architecture {
			fallbacks = append(fallbacks, Fallback{change, installed.File})
		}
	}
	return fallbacks
}

// findPreferred returns the file among spans that the machines of slot would install, or
// nil. It tries the architectures that they accept in order of preference, and returns the
// highest version for the first architecture that has a file. It ignores
// architecture-independent files.
func (c *choice) findPreferred(slot Slot, spans []Span) *Span {
	family := c.Format.ArchitectureFamily(slot.Architecture)
	// family is in order of preference. Start at the machines' own architecture.
	own := slices.Index(family, slot.Architecture)
	if own < 0 {
		return nil
	}
	for _, architecture := range family[own:] {
		candidates := filter(spans, func(s Span) bool { return s.Name == slot.Package && s.Architecture == architecture })
		if len(candidates) > 0 {
			return c.highest(candidates)
		}
	}
	return nil
}

// findPermittedFallbacks returns the files in listedAfter that need the admins' permission
// because they become fallbacks. The signer refuses a version below the floor, which is the
// version that clients got from earlier indexes. So a fallback needs a permission if the
// machines' own slot has ever had a higher version, unless an admin has withdrawn that
// version or is about to.
func (c *choice) findPermittedFallbacks(fallbacks []Fallback, listedAfter []Span) []Span {
	return filter(listedAfter, func(s Span) bool {
		return slices.ContainsFunc(fallbacks, func(f Fallback) bool {
			holdsBack := func(other Span) bool { return c.compare(other.File, f.File) > 0 && !c.isDropped(other) }
			return f.File.SHA256 == s.SHA256 && slices.ContainsFunc(c.signed.spansIn(f.Slot), holdsBack)
		})
	})
}
