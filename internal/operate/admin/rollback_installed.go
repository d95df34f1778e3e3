package admin

import (
	"slices"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/pure/offer"
)

// warnOfInstalled tells how the machines that have installed a bad version get rid of it.
func (r *rollback) warnOfInstalled() {
	stuck := slices.DeleteFunc(slices.Clone(r.plan.Offers), func(c offer.Change) bool { return !r.keepsBadFile(c) })
	if len(stuck) == 0 {
		return
	}
	var bad []string
	for _, f := range r.plan.Releases {
		bad = appendNew(bad, words.Plain(f.SourceVersion))
	}
	r.Warn("machines that have installed %s do not downgrade by themselves; publish a fixed, higher version, or tell their users", words.Or(bad))

	var architectures, commands []string
	for _, c := range r.sortedOffers() {
		architectures = appendNew(architectures, c.Architecture)
	}
	users := map[string][]string{} // the architectures for each command
	for _, architecture := range architectures {
		if versions := r.findDowngrades(stuck, architecture); len(versions) > 0 {
			command := r.format.DowngradeCommand(words.Shell(versions...))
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
			r.Hint("%s has no earlier version, so its users remove it", r.describeSlots(c.Slot))
		}
	}
}

// keepsBadFile reports whether the machines of a slot may have a bad file that no upgrade will replace.
func (r *rollback) keepsBadFile(c offer.Change) bool {
	return slices.ContainsFunc(r.plan.Bad, func(bad offer.File) bool {
		if bad.Name != c.Package || !r.format.ServesAllOf(bad.Architecture, c.Architecture) {
			return false
		}
		return c.After == nil || r.format.CompareVersions(c.After.Version, bad.Version) < 0
	})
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
