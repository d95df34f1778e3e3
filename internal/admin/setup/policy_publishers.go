package setup

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
)

// publisherAccess describes which publishers may request a suite or an index, and how to
// grant that right to others.
type publisherAccess struct {
	allowed []string // by the policy in force
	allow   func(next *policy.Policy, publishers []string) error
	command string // the command that allows another publisher, without its --publisher
}

func suiteAccess(current *policy.Version, suite string) *publisherAccess {
	a := &publisherAccess{
		command: "reprosign suite add " + suite,
		allow: func(next *policy.Policy, publishers []string) error {
			return policyedit.AllowSuite(next, suite, publishers)
		},
	}
	for _, p := range current.Publishers {
		if slices.Contains(p.Suites, suite) {
			a.allowed = append(a.allowed, p.Key.Name())
		}
	}
	return a
}

func indexAccess(s *policy.Suite, x policy.Index) *publisherAccess {
	a := &publisherAccess{
		command: fmt.Sprintf("reprosign index add %s --repository %s --suite %s", x.Name, x.Format, s.Name),
		allow: func(next *policy.Policy, publishers []string) error {
			return policyedit.AllowIndex(next, s.Name, x.Name, publishers)
		},
	}
	if existing, err := s.Index(x.Name); err == nil {
		a.allowed = existing.Publishers
	}
	return a
}

func (a *publisherAccess) lacksAny(publishers []string) bool {
	return slices.ContainsFunc(publishers, func(name string) bool { return !slices.Contains(a.allowed, name) })
}

// noteLeftOut prints a note for each publisher that may not request the new suite or index,
// so that the admin learns of it before a CI job is refused.
func (i Installer) noteLeftOut(a Addition, item policyItem) {
	if item.access == nil {
		return
	}
	for _, p := range a.Proposal.Current.Publishers {
		if name := p.Key.Name(); !slices.Contains(a.Publishers, name) {
			i.Note("publisher %s may not request %s; to allow that afterwards, run: %s --publisher %[1]s", name, item.what, item.access.command)
		}
	}
}
