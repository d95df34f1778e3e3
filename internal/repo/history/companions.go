package history

import "slices"

// CompanionMismatch warns that a rollback takes some machines back to the file Offer, but
// does not give them the version of Companion, another package of the same release.
// Packages of one release often depend on each other's exact version, so these machines may
// be unable to install Offer.
type CompanionMismatch struct {
	Offer     File
	Companion File
	Instead   *File // the version of Companion's package that the machines get instead; nil for none
}

// findMismatches returns the mismatches for the files that the rollback newly offers,
// according to changes: one for each companion whose version the same machines do not get.
// It reports a companion only once. listedAfter are the files that the index lists after
// the rollback.
func (r *record) findMismatches(changes []Change, listedAfter []Span) []CompanionMismatch {
	var mismatches []CompanionMismatch
	for _, change := range filter(changes, func(c Change) bool { return c.Differs() && c.After != nil }) {
		for _, companion := range r.releaseOf(*change.After) {
			slot := Slot{companion.Name, companion.Component, change.Architecture}
			isReported := slices.ContainsFunc(mismatches, func(p CompanionMismatch) bool { return p.Companion == companion.File })
			if isReported || companion.Name == change.Package || !r.fits(companion, slot) {
				continue
			}
			switch instead := r.highest(filter(listedAfter, func(s Span) bool { return r.fits(s, slot) })); {
			case instead == nil:
				mismatches = append(mismatches, CompanionMismatch{*change.After, companion.File, nil})
			case r.compare(instead.File, companion.File) != 0:
				mismatches = append(mismatches, CompanionMismatch{*change.After, companion.File, &instead.File})
			}
		}
	}
	return mismatches
}
