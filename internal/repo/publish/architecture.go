package publish

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// checkOneArchitecture checks the added files of a pacman database, which serves a single
// architecture. listed is the database's current content. It warns about a file that brings
// in a second architecture. It refuses a file that would replace the same package of
// another architecture, because upgrades would fail on those machines, unless the file has
// the architecture that the policy sets for the index.
func (run *publishRun) checkOneArchitecture(listed []repoindex.Entry) error {
	byPackage := run.architecturesByPackage(listed)
	served := slices.Compact(slices.Sorted(maps.Values(byPackage)))
	if run.target.Index.Architecture != "" {
		served = []string{run.clientArchitecture(run.target.Index.Architecture)}
	}
	for _, file := range run.inspected {
		architecture := run.clientArchitecture(file.Architecture)
		if architecture == run.format.AnyArchitecture {
			continue
		}
		listedArchitecture, isListed := byPackage[file.Name]
		matchesPolicy := architecture == run.target.Index.Architecture
		if isListed && listedArchitecture != architecture && !matchesPolicy {
			return failure.Advise(publisher.Refusedf("%s", describeMix(file, listedArchitecture)), "%s", run.adviseOwnIndex(architecture))
		}
		byPackage[file.Name] = architecture
		if slices.Contains(served, architecture) {
			continue
		}
		if len(served) > 0 {
			run.Progress.Warnf("%s; %s", describeMix(file, served...), run.adviseOwnIndex(architecture))
		}
		served = append(served, architecture)
	}
	return nil
}

// clientArchitecture returns architecture as the package manager spells it, such as x86_64
// for amd64. Another spelling gets its own warning, and must not be mistaken for a second
// architecture.
func (run *publishRun) clientArchitecture(architecture string) string {
	return repodir.ClientsArchitecture(run.format.Name, architecture)
}

// architecturesByPackage returns the architecture of each package in listed, by package
// name. It omits architecture-independent packages, and the files that the run removes.
func (run *publishRun) architecturesByPackage(listed []repoindex.Entry) map[string]string {
	byPackage := map[string]string{}
	for _, e := range listed {
		isRemoved := slices.ContainsFunc(run.request.Remove, func(file string) bool { return filepath.Base(file) == e.File })
		architecture := run.clientArchitecture(e.Architecture)
		if !isRemoved && architecture != run.format.AnyArchitecture {
			byPackage[e.Name] = architecture
		}
	}
	return byPackage
}

func describeMix(file repodir.PackageFile, others ...string) string {
	return fmt.Sprintf("%s is for %s, but a pacman database serves one architecture, and this database is for %s", file.Path, file.Architecture, words.And(others))
}

// adviseOwnIndex returns advice on how to publish the added files for architecture in a
// second database with the same name.
func (run *publishRun) adviseOwnIndex(architecture string) string {
	suite := run.target.Suite
	database := run.target.PublishedAs(run.format)
	for _, x := range suite.Indexes {
		isSibling := x.Name != run.target.Index.Name && signindex.Target{Suite: suite, Index: &x}.PublishedAs(run.format) == database
		if isSibling && x.Architecture == architecture {
			return run.adviseOwnDirectory(architecture, x.Name)
		}
	}
	index := run.target.Index.Name + "-" + strings.ReplaceAll(architecture, "_", "-") // The policy allows no underscore.
	add := run.Invocation.Here("index", "add", index, "--suite", suite.Name, "--repository", string(run.format.Name), "--architecture", architecture,
		"--published-as", database, "--rule", string(run.target.Index.Rule), "--publisher", run.Name, "--key", "KEY")
	return fmt.Sprintf("have the admins add a second index with `%s`, and then %s", add, run.adviseOwnDirectory(architecture, index))
}

// adviseOwnDirectory returns advice with the command that publishes the added files for
// architecture as index, in another directory.
func (run *publishRun) adviseOwnDirectory(architecture, index string) string {
	args := []string{"publish", "OTHER_DIR"}
	for _, file := range run.inspected {
		if own := run.clientArchitecture(file.Architecture); own == architecture || own == run.format.AnyArchitecture {
			args = append(args, file.Path)
		}
	}
	args = append(args, signindex.Name{Suite: run.target.Suite.Name, Index: index}.Flags()...)
	return fmt.Sprintf("publish for %s in a directory of its own: `%s`", architecture, run.Invocation.Here(args...))
}
