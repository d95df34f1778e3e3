package publisher

import (
	"slices"

	"github.com/reprosign/reprosign/internal/pure/offer"
)

// reviewOutranked gives one warning for all new files that no machine chooses. A publisher who adds several
// versions of a package gets no warning for it, even if the versions enter in different rounds.
func (run *publishRun) reviewOutranked(difference offer.Difference) {
	added := run.request.addedPackages
	rivals := slices.DeleteFunc(difference.Outranked(), func(r offer.Rival) bool { return added[r.New.Name] })
	for _, f := range difference.Added() {
		added[f.Name] = true
	}
	if len(rivals) == 0 {
		return
	}
	if r := rivals[0]; len(rivals) == 1 {
		run.warnOfOutranked(r.New.FileName, r.Other.Name, r.Other.Version)
		return
	}
	var files, chosen []string
	for _, r := range rivals {
		files = append(files, r.New.FileName)
		chosen = append(chosen, r.Other.Name+" "+r.Other.Version)
	}
	slices.Sort(chosen)
	run.Progress.Warnf("clients stay on %s, which %s sorts above the versions of %s; if they are to get these files, build them with a higher version, or see reprosign rollback",
		firstOf(slices.Compact(chosen)), run.format.Name, firstOf(files))
}
