package policyedit

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// useArchives replaces the apt archives of s, from which its build environments are
// installed, with archives. If an archive names others in its With field, they must precede
// it in archives. The existing archives of p are not changed, since other suites may build
// with them.
func useArchives(p *policy.Policy, s *policy.Suite, archives []policy.Archive) {
	var names []string
	for _, a := range p.SuiteArchives(s) {
		if a.Format != policy.IndexApt {
			names = append(names, a.Name)
		}
	}
	nameInPolicy := map[string]string{}
	for _, a := range archives {
		a.With = slices.Clone(a.With)
		for i, name := range a.With {
			a.With[i] = nameInPolicy[name]
		}
		nameInPolicy[a.Name] = addArchive(p, a)
		names = append(names, nameInPolicy[a.Name])
	}
	s.Archives = names
}

// addArchive adds a to p, and returns its name there, which gets the prefix "debian-" if
// a.Name is taken. If an archive of p has the same release, one of a's keys and a's first
// component, addArchive returns that archive's name instead.
func addArchive(p *policy.Policy, a policy.Archive) string {
	for _, old := range p.Archives {
		// Compare the keys too, because other repositories name their releases after
		// Debian's.
		sameKey := slices.ContainsFunc(a.Keys, func(key string) bool { return slices.Contains(old.Keys, key) })
		if sameKey && old.Release == a.Release && slices.Contains(old.Components, a.Components[0]) {
			return old.Name
		}
		if a.Snapshots == "" && slices.Equal(old.URLs, a.URLs) {
			a.Snapshots = old.Snapshots // snapshots cover all releases of a mirror
		}
	}
	if _, err := p.Archive(a.Name); err == nil {
		a.Name = "debian-" + a.Name
	}
	p.Archives = append(p.Archives, a)
	return a.Name
}
