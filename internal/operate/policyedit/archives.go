package policyedit

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// useArchives replaces the apt archives of a suite. An archive comes after those that it is used
// with. No archive of the policy changes, since other suites may build with it.
func useArchives(p *policy.Policy, s *policy.Suite, archives []policy.Archive) {
	var names []string
	for _, a := range p.SuiteArchives(s) {
		if a.Format != policy.IndexApt {
			names = append(names, a.Name)
		}
	}
	inPolicy := map[string]string{}
	for _, a := range archives {
		a.With = slices.Clone(a.With)
		for i, name := range a.With {
			a.With[i] = inPolicy[name]
		}
		inPolicy[a.Name] = addArchive(p, a)
		names = append(names, inPolicy[a.Name])
	}
	s.Archives = names
}

// addArchive returns the name under which the policy has an archive, and adds it if necessary.
func addArchive(p *policy.Policy, a policy.Archive) string {
	for _, old := range p.Archives {
		// Other repositories name their releases after Debian's, so the keys decide.
		sameKey := slices.ContainsFunc(a.Keys, func(key string) bool { return slices.Contains(old.Keys, key) })
		if sameKey && old.Release == a.Release && slices.Contains(old.Components, a.Components[0]) {
			return old.Name
		}
		if a.Snapshots == "" && slices.Equal(old.URLs, a.URLs) {
			a.Snapshots = old.Snapshots // they have all releases of a mirror
		}
	}
	if _, err := p.Archive(a.Name); err == nil {
		a.Name = "debian-" + a.Name
	}
	p.Archives = append(p.Archives, a)
	return a.Name
}
