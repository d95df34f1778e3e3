package publisher

import (
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/repository"
)

// chooseVariants returns the files to add, and tells the publisher of the others.
func (c *Client) chooseVariants(given []string) []string {
	kept, choices := repository.ChooseVariants(given)
	for _, choice := range choices {
		c.Progress.Notef("%v", choice)
	}
	return kept
}

// reviewGiven looks for files that are not what the publisher takes them for, before the run changes anything.
func (run *publishRun) reviewGiven(start *startingPoint) error {
	if run.request.IsRollback {
		return nil // The index has listed these files before.
	}
	for _, path := range run.request.Add {
		file, err := run.repo.Inspect(path)
		if err != nil {
			continue // The run reports this error when it adds the file.
		}
		run.given = append(run.given, file)
		run.warnOfFileName(file)
		run.warnOfArchitectureName(file)
	}
	if run.format.ManyArchitectures {
		return nil
	}
	return run.checkOneArchitecture(start.awaitListed())
}

func (run *publishRun) warnOfFileName(file repository.PackageFile) {
	if facts := file.Misstated(); len(facts) > 0 {
		run.Progress.Warnf("%s is named after another %s: clients see it as %s %s for %s; check that you have built the right file",
			file.Path, words.And(facts), file.Name, file.Version, file.Architecture)
	}
}

func (run *publishRun) warnOfArchitectureName(file repository.PackageFile) {
	const problem = "%s has the architecture %s, so no usual machine installs it; "
	switch right := repository.ClientsArchitecture(run.format.Name, file.Architecture); right {
	case file.Architecture:
	case "":
		run.Progress.Warnf(problem+"build it with the name that `dpkg --print-architecture` prints on your users' machines", file.Path, file.Architecture)
	default:
		run.Progress.Warnf(problem+"build it with %s, which is the name that %s uses", file.Path, file.Architecture, right, run.format.Name)
	}
}

// warnOfOlderGiven is for a run whose files are all listed already. A publisher who passes only an older
// version of a package may expect clients to go back to it.
func (run *publishRun) warnOfOlderGiven(listed []repoindex.Entry) {
	given := map[string][]repository.PackageFile{}
	for _, file := range run.given {
		given[file.Name] = append(given[file.Name], file)
	}
	for _, e := range slices.Backward(listed) { // The newest version of a package comes last.
		isChosenOverEntry := func(file repository.PackageFile) bool {
			return !run.format.ServesAllOf(e.Architecture, file.Architecture) || run.format.CompareVersions(file.Version, e.Version) >= 0
		}
		if files := given[e.Name]; len(files) > 0 && !slices.ContainsFunc(files, isChosenOverEntry) {
			run.warnOfOutranked(cmp.Or(run.request.originals[files[0].Path], files[0].Path), e.Name, e.Version)
			delete(given, e.Name)
		}
	}
}
