package offer

import "slices"

// Fallback is a file for another architecture that the machines of a slot install after a rollback, because no
// file is left for their own. For example, an x86_64 machine installs an rpm for i686.
type Fallback struct {
	Change // of the machines' own slot

	File File
}

// findFallbacks returns the fallbacks of the slots in offers. after are the files that the index lists afterwards.
func (c *choice) findFallbacks(offers []Change, after []Span) []Fallback {
	if c.Format.ArchitectureFamily == nil {
		return nil
	}
	var fallbacks []Fallback
	for _, change := range offers {
		installed := c.findPreferred(change.Slot, after)
		if installed != nil && installed.Architecture != change.Architecture {
			fallbacks = append(fallbacks, Fallback{change, installed.File})
		}
	}
	return fallbacks
}

// findPreferred returns the highest file in spans for the first architecture that the machines of slot accept
// and that has a file, or nil. It ignores the files for all architectures.
func (c *choice) findPreferred(slot Slot, spans []Span) *Span {
	family := c.Format.ArchitectureFamily(slot.Architecture)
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

// findPermittedFallbacks returns the files in after that need the admins' permission as fallbacks. The
// withdrawal of the bad releases is enough only if the machines were offered no other higher version.
func (c *choice) findPermittedFallbacks(fallbacks []Fallback, after []Span) []Span {
	return filter(after, func(s Span) bool {
		return slices.ContainsFunc(fallbacks, func(f Fallback) bool {
			holdsBack := func(other Span) bool { return c.compare(other.File, f.File) > 0 && !c.isDropped(other) }
			return f.File.SHA256 == s.SHA256 && slices.ContainsFunc(c.signed.spansIn(f.Slot), holdsBack)
		})
	})
}
