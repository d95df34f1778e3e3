package publish

import (
	"slices"

	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// reviewOutranked sends one warning for the new files in difference that clients will not
// install, because a higher version is listed. A large publication is split into rounds,
// each with its own index. reviewOutranked skips the packages that an earlier round has
// added, because the user then means to add several versions.
func (run *publishRun) reviewOutranked(difference history.Difference) {
	added := run.request.addedPackages
	rivals := slices.DeleteFunc(difference.Outranked(), func(r history.Rival) bool { return added[r.New.Name] })
	for _, f := range difference.Added() {
		added[f.Name] = true
	}
	var files, preferred []string
	for _, r := range rivals {
		files = append(files, r.New.FileName)
		preferred = append(preferred, r.Other.Name+" "+r.Other.Version)
	}
	run.warnOfOutranked(files, preferred)
}

// warnOfOutranked sends one warning that clients will not install files, unless files is
// empty. preferred has the name and version of each package that clients install instead,
// in any order.
func (run *publishRun) warnOfOutranked(files, preferred []string) {
	if len(files) == 0 {
		return
	}
	slices.Sort(preferred)
	format := "clients stay on %s, which %s sorts above the versions of %s; if they are to get these files, build them with a higher version, or see reprosign rollback"
	if len(files) == 1 {
		format = "clients stay on %s, which %s sorts above the version of %s; if they are to get that file, build it with a higher version, or see reprosign rollback"
	}
	run.Progress.Warnf(format, signindex.AbbreviateList(slices.Compact(preferred)), run.format.Name, signindex.AbbreviateList(files))
}
