package offer

import "slices"

// findFallbacks returns the files in after that machines of another architecture may install once the bad
// releases are withdrawn, as an x86_64 machine installs an rpm for i686 if none is left for x86_64. The signer
// allows that only if admins have withdrawn every higher version for these machines.
func (c *choice) findFallbacks(after []Span) []Span {
	if c.Format.ArchitectureFamily == nil {
		return nil
	}
	return filter(after, func(s Span) bool {
		family := c.Format.ArchitectureFamily(s.Architecture)
		higher := filter(c.signed.byPackage[s.Name], func(other Span) bool {
			isRelated := other.Architecture != s.Architecture && slices.Contains(family, other.Architecture)
			return isRelated && c.compare(other.File, s.File) > 0
		})
		return len(higher) > 0 && all(higher, c.isDropped)
	})
}
