package admin

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/pure/offer"
	"github.com/reprosign/reprosign/internal/pure/rpmname"
)

// warnOfInstalled tells how the machines that have installed a bad version get rid of it.
func (r *rollback) warnOfInstalled() {
	var stuck []offer.Change
	var bad []string
	for _, c := range r.plan.Offers {
		if higher := r.findHigherVersions(c); len(higher) > 0 && c.Architecture != rpmname.SourceArchitecture {
			stuck = append(stuck, c)
			bad = appendNew(bad, higher...)
		}
	}
	if len(stuck) == 0 {
		return
	}
	r.Warn("machines that have installed %s do not downgrade by themselves; publish a fixed, higher version, or tell their users", words.Or(bad))

	var architectures, commands []string
	for _, c := range r.sortedOffers() {
		if c.Architecture != rpmname.SourceArchitecture { // Nobody installs a source rpm.
			architectures = appendNew(architectures, c.Architecture)
		}
	}
	users := map[string][]string{} // the architectures for each command
	for _, architecture := range architectures {
		for _, command := range r.downgradeCommands(r.findDowngrades(stuck, architecture)) {
			commands = appendNew(commands, command)
			users[command] = append(users[command], architecture)
		}
	}
	for _, command := range commands {
		if len(users[command]) == len(architectures) {
			r.Hint("users downgrade with `%s`", command)
		} else {
			r.Hint("users of %s downgrade with `%s`", r.describeArchitectures(users[command], true), command)
		}
	}
	for _, c := range stuck {
		if c.After == nil {
			r.adviseOnPackageWithoutEarlierVersion(c.Slot)
		}
	}
}

// adviseOnPackageWithoutEarlierVersion tells the users of a package that leaves the index what to do. Users
// who removed a keyring package would miss the next key.
func (r *rollback) adviseOnPackageWithoutEarlierVersion(slot offer.Slot) {
	if !strings.HasSuffix(slot.Package, "-keyring") {
		r.Hint("%s has no earlier version, so its users remove it", r.describeSlots(slot))
		return
	}
	r.Warn("%s has no earlier version, so the installation page's lines fail if they install it; release a new version soon, and let its users keep it",
		words.Plain(slot.Package))
}

// downgradeCommands takes NAME=VERSION for each package.
func (r *rollback) downgradeCommands(versions []string) []string {
	if len(versions) == 0 {
		return nil
	}
	var names []string
	for _, version := range versions {
		name, _, _ := strings.Cut(version, "=")
		names = append(names, name)
	}
	return r.format.DowngradeCommands(words.Shell(names...), words.Shell(versions...))
}

// findHigherVersions returns the versions that the machines of a slot may have, and that no upgrade will replace.
func (r *rollback) findHigherVersions(c offer.Change) []string {
	var versions []string
	for _, s := range r.facts.Spans {
		if s.Name != c.Package || s.Component != c.Component || !r.format.ServesAllOf(s.Architecture, c.Architecture) {
			continue
		}
		isHigher := slices.Contains(r.plan.Bad, s.File)
		if c.After != nil {
			isHigher = r.format.CompareVersions(s.Version, c.After.Version) > 0
		}
		if isHigher {
			versions = appendNew(versions, words.Plain(s.SourceVersion))
		}
	}
	return versions
}

// findDowngrades returns NAME=VERSION for each package that the machines of an architecture must downgrade.
func (r *rollback) findDowngrades(stuck []offer.Change, architecture string) []string {
	var versions []string
	for _, c := range stuck {
		hasOwnSlot := slices.ContainsFunc(r.plan.Offers, func(other offer.Change) bool {
			return other.Package == c.Package && other.Architecture == architecture
		})
		applies := c.Architecture == architecture || c.Architecture == r.format.AnyArchitecture && !hasOwnSlot
		if applies && c.After != nil {
			versions = appendNew(versions, words.Plain(c.Package+"="+c.After.Version))
		}
	}
	return versions
}
