package rollback

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/history"
)

// warnOfInstalled warns that machines with a bad version do not downgrade automatically,
// and prints how their users can downgrade.
func (r *rollback) warnOfInstalled() {
	var releases []history.Release
	var versions []string // Each index spells the version of a release in its own way, and one spelling is enough.
	for _, x := range r.indexes {
		for _, c := range x.findStuckChanges() {
			for _, f := range x.findHigherFiles(c) {
				if release := x.facts.ReleaseOf(f); !slices.Contains(releases, release) {
					releases = append(releases, release)
					versions = appendNew(versions, x.describeVersion(f))
				}
			}
		}
	}
	if len(versions) == 0 {
		return
	}
	r.Warn("machines that have installed %s do not downgrade by themselves; publish a fixed, higher version, or tell their users", words.Or(versions))
	for _, x := range r.indexes {
		x.hintDowngrades()
	}
	r.adviseOnPackagesWithoutEarlierVersion()
}

// findStuckChanges returns the changes whose machines may be stuck on a higher installed
// version. A change ([history.Change]) is about one slot, which is a package as the machines
// of one architecture see it. It gives the slot's offer, the file that these machines
// choose, before and after the rollback. Source rpms are ignored, because nobody installs
// them.
func (x *indexRollback) findStuckChanges() []history.Change {
	return slices.DeleteFunc(slices.Clone(x.plan.Offers), func(c history.Change) bool {
		return c.Architecture == pkgname.RPMSourceArchitecture || len(x.findHigherFiles(c)) == 0
	})
}

// hintDowngrades prints one line for each group of architectures whose users run the same commands.
func (x *indexRollback) hintDowngrades() {
	stuck := x.findStuckChanges()
	architectures := x.findUsersArchitectures()
	var lines []string
	architecturesOf := map[string][]string{} // the architectures for each line
	for _, architecture := range architectures {
		if commands := x.downgradeCommands(x.findDowngrades(stuck, architecture)); len(commands) > 0 {
			line := "`" + strings.Join(commands, "` or `") + "`"
			lines = appendNew(lines, line)
			architecturesOf[line] = append(architecturesOf[line], architecture)
		}
	}
	for _, line := range lines {
		if len(architecturesOf[line]) == len(architectures) {
			x.Hint("users downgrade with %s", line)
		} else {
			// The argument true prints AnyArchitecture as "other architectures".
			x.Hint("users of %s downgrade with %s", x.describeArchitectures(architecturesOf[line], true), line)
		}
	}
}

// findUsersArchitectures returns the architectures whose users may need to downgrade. In
// the result, AnyArchitecture stands for all other machines. It is left out if the program
// was built only for specific architectures, because the other machines could then install
// only a keyring or data package.
func (x *indexRollback) findUsersArchitectures() []string {
	var architectures []string
	for _, c := range x.sortedOffers() {
		if c.Architecture != pkgname.RPMSourceArchitecture {
			architectures = appendNew(architectures, c.Architecture)
		}
	}
	isForAll := func(f history.File) bool { return f.Architecture == x.format.AnyArchitecture }
	// Keep AnyArchitecture if it is the only entry, or if the program itself seems to be
	// built for all architectures. plan.Releases has one file for each bad release, but that
	// can be its keyring package, which says nothing about where the program runs. So some
	// bad file other than a keyring must be for all architectures too.
	hasMoreThanKeyring := slices.ContainsFunc(x.plan.Bad, func(f history.File) bool { return isForAll(f) && !isKeyring(f.Name) })
	if len(architectures) == 1 || hasMoreThanKeyring && slices.ContainsFunc(x.plan.Releases, isForAll) {
		return architectures
	}
	return slices.DeleteFunc(architectures, func(architecture string) bool { return architecture == x.format.AnyArchitecture })
}

// adviseOnPackagesWithoutEarlierVersion prints advice for the packages that leave the
// repository entirely. Users should remove them, except for a keyring package, without
// which they would miss the next key.
func (r *rollback) adviseOnPackagesWithoutEarlierVersion() {
	var keyrings, others []string
	for _, x := range r.indexes {
		for _, c := range x.findStuckChanges() {
			switch {
			case c.After != nil:
			case isKeyring(c.Package):
				keyrings = appendNew(keyrings, words.Plain(c.Package))
			default:
				others = appendNew(others, x.describeSlots(c.Slot))
			}
		}
	}
	if len(others) > 0 {
		r.Hint("there is no earlier version of %s, so users remove it", words.Or(others))
	}
	for _, name := range keyrings {
		r.Warn("%s has no earlier version, so the installation page's lines fail if they install it; release a new version soon, and let its users keep it", name)
	}
}

func isKeyring(name string) bool { return strings.HasSuffix(name, "-keyring") }

// downgradeCommands returns each client's command for downgrading to versions, which have
// the form NAME=VERSION.
func (x *indexRollback) downgradeCommands(versions []string) []string {
	if len(versions) == 0 {
		return nil
	}
	var names []string
	for _, version := range versions {
		name, _, _ := strings.Cut(version, "=")
		names = append(names, name)
	}
	return x.format.DowngradeCommands(words.Shell(names...), words.Shell(versions...))
}

// findHigherFiles returns the files that the machines of c's slot may have installed, and
// that no upgrade will replace. These are the versions above the new offer or, if there is
// no new offer, the bad files.
func (x *indexRollback) findHigherFiles(c history.Change) []history.File {
	var files []history.File
	for _, s := range x.facts.Spans {
		if s.Name != c.Package || s.Component != c.Component || !x.format.ServesAllOf(s.Architecture, c.Architecture) {
			continue
		}
		isHigher := slices.Contains(x.plan.Bad, s.File)
		if c.After != nil {
			isHigher = x.format.CompareVersions(s.Version, c.After.Version) > 0
		}
		if isHigher && x.mayBeInstalled(s.File) {
			files = append(files, s.File)
		}
	}
	slices.SortFunc(files, func(a, b history.File) int { return x.format.CompareVersions(a.Version, b.Version) })
	return files
}

// mayBeInstalled reports whether machines may have installed f. It assumes so unless the
// site shows what clients get. Then f counts if it is served now. A bad file also counts if
// the site still has its evidence, which shows
// that it was served earlier.
func (x *indexRollback) mayBeInstalled(f history.File) bool {
	host := x.facts.Host
	return host == nil || slices.Contains(host.Served, f) || host.Evidence[f.SHA256] && slices.Contains(x.plan.Bad, f)
}

// findDowngrades returns NAME=VERSION for each package that the machines of an architecture
// must downgrade. That includes a keyring package. It keeps its newer keys when it is
// downgraded. Without the downgrade, it would not be upgraded by a later release whose
// version is below the bad version, and would miss that release's keys.
func (x *indexRollback) findDowngrades(stuck []history.Change, architecture string) []string {
	var versions []string
	for _, c := range stuck {
		hasOwnSlot := slices.ContainsFunc(x.plan.Offers, func(other history.Change) bool {
			return other.Package == c.Package && other.Architecture == architecture
		})
		// A change for AnyArchitecture applies too, unless the package has a separate slot for
		// this architecture.
		applies := c.Architecture == architecture || c.Architecture == x.format.AnyArchitecture && !hasOwnSlot
		if applies && c.After != nil {
			versions = appendNew(versions, words.Plain(c.Package+"="+c.After.Version))
		}
	}
	return versions
}
