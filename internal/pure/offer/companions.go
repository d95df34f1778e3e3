package offer

import "slices"

// CompanionMismatch says that machines go back to a file, but do not get a package that was built with it. Packages of
// one release often depend on each other's exact version, so these machines may be unable to install the file.
type CompanionMismatch struct {
	Offer     File
	Companion File
	Instead   *File // what the machines get of the companion's package; nil for nothing
}

// findMismatches returns each companion of the new offers that its machines do not get from the files that are
// listed afterwards.
func (r *record) findMismatches(changes []Change, after []Span) []CompanionMismatch {
	var mismatches []CompanionMismatch
	for _, change := range filter(changes, func(c Change) bool { return c.Differs() && c.After != nil }) {
		for _, companion := range r.releaseOf(*change.After) {
			slot := Slot{companion.Name, companion.Component, change.Architecture}
			isKnown := slices.ContainsFunc(mismatches, func(p CompanionMismatch) bool { return p.Companion == companion.File })
			if isKnown || companion.Name == change.Package || !r.fits(companion, slot) {
				continue
			}
			switch instead := r.highest(filter(after, func(s Span) bool { return r.fits(s, slot) })); {
			case instead == nil:
				mismatches = append(mismatches, CompanionMismatch{*change.After, companion.File, nil})
			case r.compare(instead.File, companion.File) != 0:
				mismatches = append(mismatches, CompanionMismatch{*change.After, companion.File, &instead.File})
			}
		}
	}
	return mismatches
}
