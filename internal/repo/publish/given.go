package publish

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// reviewGiven warns about likely mistakes in the packages that the user wants to add, such as a
// misleading file name or an unexpected architecture. It can refuse rpms for a second
// distribution, or a second architecture in a pacman database.
func (s *Step) reviewGiven() error {
	if s.change.IsRollback {
		return nil // The index has listed these files before.
	}
	for _, p := range s.packages {
		if facts := p.Misstated(); len(facts) > 0 {
			s.say.Warnf("%s is named after another %s: clients see it as %s %s for %s; check that you have built the right file",
				p.given, words.And(facts), p.Name, p.Version, p.Architecture)
		}
		if warning := p.ArchitectureWarning(s.Format.Name, p.given); warning != "" {
			s.say.Warnf("%s", warning)
		}
	}
	if err := s.checkDistributions(); err != nil || s.Format.ManyArchitectures {
		return err
	}
	return s.checkOneArchitecture()
}

// checkDistributions refuses new rpms that would compete with the builds for another
// distribution. It only warns if that is uncertain, in a restore, or with --yes.
func (s *Step) checkDistributions() error {
	var added []packaging.Description
	for _, file := range s.packages {
		if file.Kind == packaging.RPM && repodir.DistributionOf(file.Version) != "" {
			added = append(added, file.Description)
		}
	}
	if len(added) == 0 {
		return nil
	}
	var listed []packaging.Description
	for _, e := range s.Before.Entries() {
		if !s.removes(e) {
			listed = append(listed, packaging.Description{Name: e.Name, Version: e.Version, Architecture: e.Architecture})
		}
	}
	if mixed := repodir.FindMixedDistributions(added, listed); len(mixed) > 0 && !s.change.Restore && !s.change.AcceptsLosses {
		return failure.Advise(publisher.Refusedf("%s", mixed[0]), "if all your customers are to get that build, run `%s`", s.command("--yes"))
	}
	for _, warning := range repodir.WarnOfDistributions(added, listed) {
		s.say.Warnf("%s", warning)
	}
	return nil
}

// checkOneArchitecture checks the added files of a pacman database, which serves a single
// architecture. It warns about a file that brings in a second architecture. It refuses
// a file that would replace the same package of
// another architecture, because upgrades would fail on those machines, unless the file has
// the architecture that the policy sets for the index.
func (s *Step) checkOneArchitecture() error {
	byPackage := s.architecturesByPackage()
	served := slices.Compact(slices.Sorted(maps.Values(byPackage)))
	if s.Index.Architecture != "" {
		served = []string{s.clientArchitecture(s.Index.Architecture)}
	}
	for _, file := range s.packages {
		architecture := s.clientArchitecture(file.Architecture)
		if architecture == s.Format.AnyArchitecture {
			continue
		}
		listedArchitecture, isListed := byPackage[file.Name]
		matchesPolicy := architecture == s.Index.Architecture
		if isListed && listedArchitecture != architecture && !matchesPolicy {
			return failure.Advise(publisher.Refusedf("%s", describeMix(file, listedArchitecture)), "%s", s.adviseOwnIndex(architecture))
		}
		byPackage[file.Name] = architecture
		if slices.Contains(served, architecture) {
			continue
		}
		if len(served) > 0 {
			s.say.Warnf("%s; %s", describeMix(file, served...), s.adviseOwnIndex(architecture))
		}
		served = append(served, architecture)
	}
	return nil
}

// clientArchitecture returns architecture as the package manager spells it, such as x86_64
// for amd64. Another spelling gets its own warning, and must not be mistaken for a second
// architecture.
func (s *Step) clientArchitecture(architecture string) string {
	return repodir.ClientsArchitecture(s.Format.Name, architecture)
}

// architecturesByPackage returns the architecture of each listed package, by package
// name. It omits architecture-independent packages, and the files that the step removes.
func (s *Step) architecturesByPackage() map[string]string {
	byPackage := map[string]string{}
	for _, e := range s.Before.Entries() {
		architecture := s.clientArchitecture(e.Architecture)
		if !s.removes(e) && architecture != s.Format.AnyArchitecture {
			byPackage[e.Name] = architecture
		}
	}
	return byPackage
}

func describeMix(file addedPackage, others ...string) string {
	return fmt.Sprintf("%s is for %s, but a pacman database serves one architecture, and this database is for %s", file.Path, file.Architecture, words.And(others))
}

// adviseOwnIndex returns advice on how to publish the added files for architecture in a
// second database with the same name.
func (s *Step) adviseOwnIndex(architecture string) string {
	suite := s.Suite
	database := s.PublishedAs(s.Format)
	for _, x := range suite.Indexes {
		isSibling := x.Name != s.Index.Name && signindex.Target{Suite: suite, Index: &x}.PublishedAs(s.Format) == database
		if isSibling && x.Architecture == architecture {
			return s.adviseOwnDirectory(architecture, x.Name)
		}
	}
	index := s.Index.Name + "-" + strings.ReplaceAll(architecture, "_", "-") // The policy allows no underscore.
	add := s.client.Invocation.Here("index", "add", index, "--suite", suite.Name, "--repository", string(s.Format.Name), "--architecture", architecture,
		"--published-as", database, "--rule", string(s.Index.Rule), "--publisher", s.client.Name, "--key", "KEY")
	return fmt.Sprintf("have the admins add a second index with `%s`, and then %s", add, s.adviseOwnDirectory(architecture, index))
}

// adviseOwnDirectory returns advice with the command that publishes the added files for
// architecture as index, in another directory.
func (s *Step) adviseOwnDirectory(architecture, index string) string {
	args := []string{"publish", "OTHER_DIR"}
	for _, file := range s.packages {
		if own := s.clientArchitecture(file.Architecture); own == architecture || own == s.Format.AnyArchitecture {
			args = append(args, file.Path)
		}
	}
	args = append(args, signindex.Name{Suite: s.Suite.Name, Index: index}.Flags()...)
	return fmt.Sprintf("publish for %s in a directory of its own: `%s`", architecture, s.client.Invocation.Here(args...))
}
