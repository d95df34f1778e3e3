package apt

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// maxSimpleUpgrades limits the result of [store.simpleUpgrades], which includes versions
// that apt will not choose.
const maxSimpleUpgrades = 256

var errNeedsPlan = errors.New("only apt can tell what an upgrade downloads")

// upgrades returns the versions that a full upgrade may download, so that their evidence
// can be fetched in advance. apt takes longer to plan an upgrade than to update its lists,
// so upgrades requests a plan only if the lists alone are not conclusive. A wrong result
// does not weaken the check: the installation then has to download the missing evidence.
func (s *store) upgrades(ctx context.Context) []installcheck.Version {
	versions, err := s.simpleUpgrades()
	if err != nil {
		return s.plannedUpgrades(ctx)
	}
	return versions
}

func (s *store) plannedUpgrades(ctx context.Context) (versions []installcheck.Version) {
	// If apt finds no way to upgrade, it downloads nothing either.
	out, _ := s.run(ctx, aptGet, "dist-upgrade", "--print-uris", "--yes", "-o", "quiet=2", "-o", "Debug::NoLocking=true",
		"--allow-downgrades", "--allow-change-held-packages")
	for _, d := range readDownloads(out) {
		if id, ok := identityOfFile(d.file); ok {
			versions = append(versions, installcheck.Version{Name: id.name, Version: id.version})
		}
	}
	return versions
}

// simpleUpgrades returns the newer versions of the installed packages, from all sources. It
// returns errNeedsPlan if a newer version may need further packages, if apt may choose an
// older version, or if there are more than maxSimpleUpgrades versions.
func (s *store) simpleUpgrades() ([]installcheck.Version, error) {
	if s.mayDowngrade() {
		return nil, errNeedsPlan
	}
	installed, err := readInstalled(s.statusFile)
	if err != nil {
		return nil, err
	}
	var versions []installcheck.Version
	isInstalled := func(name string) bool { return installed[name] != nil }
	err = s.skimAllLists(isInstalled, func(p *repoindex.Paragraph) error {
		offered := identityOfEntry(p)
		for _, old := range installed[offered.name] {
			if !offered.isUpgradeOf(old.identity) {
				continue
			}
			if relatedPackages(p) != old.related || len(versions) == maxSimpleUpgrades {
				return errNeedsPlan
			}
			versions = append(versions, installcheck.Version{Name: offered.name, Version: offered.version})
		}
		return nil
	})
	return versions, err
}

// skimAllLists calls each for the wanted entries of the stored package lists. The filter is
// [excerptOf], so other entries can pass too.
func (s *store) skimAllLists(wanted func(name string) bool, each func(*repoindex.Paragraph) error) error {
	for _, x := range s.Indexes() {
		for _, l := range x.Lists {
			excerpt, err := readExcerpt(x, l, wanted)
			if err != nil {
				return err
			}
			if err := repoindex.ReadParagraphs(bytes.NewReader(excerpt), each); err != nil {
				return err
			}
		}
	}
	return nil
}

// downgradingPin matches a priority of 1000 or more, see apt_preferences(5).
var downgradingPin = regexp.MustCompile(`(?i)Pin-Priority\s*:\s*\+?\d{4}`)

// mayDowngrade reports whether apt's preferences contain a pin with such a high priority
// that apt may replace a package by an older version.
func (c *config) mayDowngrade() bool {
	paths := []string{c.preferencesFile}
	files, _ := os.ReadDir(c.preferencesDir) // apt also skips what it cannot read
	for _, file := range files {
		paths = append(paths, filepath.Join(c.preferencesDir, file.Name()))
	}
	return slices.ContainsFunc(paths, func(path string) bool {
		preferences, _ := os.ReadFile(path)
		return downgradingPin.Match(preferences)
	})
}

// installedPackage is an entry of dpkg's status file.
type installedPackage struct {
	identity

	related string // its relations, as [relatedPackages] encodes them
}

// readInstalled returns the installed packages by their names. A name can be installed for several architectures.
func readInstalled(statusFile string) (map[string][]installedPackage, error) {
	status, err := os.Open(statusFile)
	if err != nil {
		return nil, err
	}
	defer status.Close()
	installed := map[string][]installedPackage{}
	err = repoindex.ReadParagraphs(status, func(p *repoindex.Paragraph) error {
		state := p.Get("status")
		if strings.HasSuffix(state, " not-installed") || strings.HasSuffix(state, " config-files") {
			return nil
		}
		id := identityOfEntry(p)
		installed[id.name] = append(installed[id.name], installedPackage{id, relatedPackages(p)})
		return nil
	})
	return installed, err
}

func identityOfEntry(p *repoindex.Paragraph) identity {
	return identity{strings.ToLower(p.Get("package")), p.Get("version"), p.Get("architecture")}
}

// isUpgradeOf reports whether id is a newer version than old, with a compatible
// architecture. It does not compare the names.
func (id identity) isUpgradeOf(old identity) bool {
	fits := id.architecture == old.architecture || id.architecture == "all" || old.architecture == "all"
	return fits && packaging.CompareVersions(id.version, old.version) > 0
}

// relatedPackages encodes, as one string for comparison, the relations for which apt may
// install further packages. It leaves out the version constraint of a dependency without
// alternatives, because apt meets it by upgrading the same package.
func relatedPackages(p *repoindex.Paragraph) string {
	var related []string
	for _, field := range []string{"pre-depends", "depends", "recommends", "suggests"} {
		related = append(related, field)
		for dependency := range strings.SplitSeq(p.Get(field), ",") {
			if !strings.Contains(dependency, "|") {
				dependency, _, _ = strings.Cut(dependency, "(")
			}
			related = append(related, strings.TrimSpace(dependency))
		}
	}
	related = append(related, p.Get("provides"), p.Get("breaks"), p.Get("conflicts"))
	return strings.Join(related, "\n")
}
