package publish

import (
	"cmp"
	"path"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// chooseVariants returns those of files that are to be published. If several are variants
// of one package, it keeps the one that runs on more machines; see
// [repodir.ChooseVariants]. It prints a note for each choice.
func chooseVariants(c *publisher.Client, files []string) []string {
	kept, choices := repodir.ChooseVariants(files)
	for _, choice := range choices {
		c.Progress.Notef("%v", choice)
	}
	return kept
}

// reviewGiven inspects the files that the user wants to add, and stores their descriptions
// in run.inspected. It warns about likely mistakes, such as a misleading file name or an
// unexpected architecture, and can refuse rpms for a second distribution, or a second
// architecture in a pacman database. It
// runs before the index changes, and does nothing in a rollback.
func (run *publishRun) reviewGiven(start *startingPoint) error {
	if run.request.IsRollback {
		return nil // The index has listed these files before.
	}
	for _, added := range run.request.Add {
		file, err := run.repo.Inspect(added)
		if err != nil {
			continue // The run reports this error when it adds the file.
		}
		run.inspected = append(run.inspected, file)
		name := cmp.Or(run.request.originals[added], added) // An rpm is added from a signed copy.
		run.warnOfFileName(file, name)
		if warning := file.ArchitectureWarning(run.format.Name, name); warning != "" {
			run.Progress.Warnf("%s", warning)
		}
	}
	if err := run.checkDistributions(start); err != nil {
		return err
	}
	// Only a pacman database is limited to one architecture.
	if run.format.ManyArchitectures {
		return nil
	}
	return run.checkOneArchitecture(start.awaitListed())
}

func (run *publishRun) warnOfFileName(file repodir.PackageFile, name string) {
	if facts := file.Misstated(); len(facts) > 0 {
		run.Progress.Warnf("%s is named after another %s: clients see it as %s %s for %s; check that you have built the right file",
			name, words.And(facts), file.Name, file.Version, file.Architecture)
	}
}

// checkDistributions refuses new rpms that would compete with the builds for another
// distribution. It only warns if that is uncertain, in a restore, or with --yes.
func (run *publishRun) checkDistributions(start *startingPoint) error {
	var added []packaging.Description
	for _, file := range run.inspected {
		if file.Kind == packaging.RPM && repodir.DistributionOf(file.Version) != "" {
			added = append(added, file.Description)
		}
	}
	if len(added) == 0 {
		return nil
	}
	p := run.request
	var listed []packaging.Description
	for _, e := range start.awaitListed() {
		if !slices.ContainsFunc(p.Remove, func(file string) bool { return filepath.Base(file) == path.Base(e.File) }) {
			listed = append(listed, packaging.Description{Name: e.Name, Version: e.Version, Architecture: e.Architecture})
		}
	}
	if mixed := repodir.FindMixedDistributions(added, listed); len(mixed) > 0 && !p.Restore && !p.AcceptsLosses {
		return failure.Advise(publisher.Refusedf("%s", mixed[0]), "if all your customers are to get that build, run `%s`", publishCommand(run.Client, p, "--yes"))
	}
	for _, warning := range repodir.WarnOfDistributions(added, listed) {
		run.Progress.Warnf("%s", warning)
	}
	return nil
}

// checkDependencies refuses an rpm with a misspelled dependency, and warns of a doubtful
// dependency. It skips a file that the index already lists, and all files in a rollback,
// because a refusal would hold back a fix.
func (a *attacher) checkDependencies(scanned *rpmfile.Scanned) error {
	if _, isListed := a.listed[scanned.Path.Built]; isListed || a.request.IsRollback {
		return nil
	}
	warnings, err := repodir.CheckDependencies(&scanned.Package)
	for _, warning := range warnings {
		a.Progress.Warnf("%s", warning)
	}
	return err
}

// warnOfOlderGiven warns about each package for which listed has a higher version, for the
// same machines, than every file that the user passed. The user may wrongly expect clients
// to go back to the older version. It is called if the run needs no new index.
func (run *publishRun) warnOfOlderGiven(listed []repoindex.Entry) {
	given := map[string][]repodir.PackageFile{}
	for _, file := range run.inspected {
		given[file.Name] = append(given[file.Name], file)
	}
	var older, preferred []string
	for _, e := range slices.Backward(listed) { // The newest version of a package comes last.
		isNotOutranked := func(file repodir.PackageFile) bool {
			return !run.format.ServesAllOf(e.Architecture, file.Architecture) || run.format.CompareVersions(file.Version, e.Version) >= 0
		}
		if files := given[e.Name]; len(files) > 0 && !slices.ContainsFunc(files, isNotOutranked) {
			older = append(older, cmp.Or(run.request.originals[files[0].Path], files[0].Path))
			preferred = append(preferred, e.Name+" "+e.Version)
			delete(given, e.Name)
		}
	}
	run.warnOfOutranked(older, preferred)
}
