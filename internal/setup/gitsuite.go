package setup

import (
	"context"
	"reflect"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/setup/policyedit"
)

// AddGitSuite is [Installer.AddSuite] for a suite that releases from Git tags. git names the
// suite, and its first tag keys and images.
func (i Installer) AddGitSuite(ctx context.Context, a Addition, git policyedit.Git, like string) (Added, error) {
	current := a.Proposal.Current
	it, err := suiteItem(a, git.Suite, like)
	if err != nil {
		return Added{}, err
	}
	if it.present != nil {
		if err := hasGitSuite(current, git); err != nil {
			return Added{}, err
		}
		return i.add(ctx, a, it)
	}
	var local []policy.Archive
	if len(aptArchives(&current.Policy, like)) == 0 {
		if local, err = i.localArchives(git.Suite); err != nil {
			return Added{}, err
		}
	}
	it.noClients = true
	addSuite := it.apply
	it.apply = func(next *policy.Policy, key additionKey) error {
		if err := addSuite(next, key); err != nil {
			return err
		}
		next.Archives = append(next.Archives, local...)
		s := &next.Suites[len(next.Suites)-1]
		*s = policyedit.ForGit(*s)
		s.Archives = aptArchives(next, like)
		return git.Apply(next)
	}
	return i.add(ctx, a, it)
}

// aptArchives returns the archives for a new suite's lists of packages, which only apt
// resolves: those of the suite like, else those of the first suite that has some, else all.
func aptArchives(p *policy.Policy, like string) []string {
	apt := func(archives []policy.Archive) (names []string) {
		for _, a := range archives {
			if a.Format == policy.IndexApt {
				names = append(names, a.Name)
			}
		}
		return names
	}
	var first []string
	for i := range p.Suites {
		names := apt(p.SuiteArchives(&p.Suites[i]))
		if names != nil && (first == nil || p.Suites[i].Name == like) {
			first = names
		}
	}
	if first != nil {
		return first
	}
	return apt(p.Archives)
}

// localArchives returns the archives of this machine's distribution, as init takes them.
func (i Installer) localArchives(suite string) ([]policy.Archive, error) {
	tools, err := findTools()
	switch {
	case err != nil:
		return nil, err
	case tools.Archives == nil:
		i.Warn("the policy has no apt archives, so suite %s builds only in an image, or with submit --no-environment; "+
			"for lists of packages, add archives with reprosign policy edit, as docs/spec/policy.md describes them", suite)
	default:
		i.Hint("the policy has no apt archives, so suite %s gets those of this machine's Debian release", suite)
	}
	return tools.Archives, nil
}

// hasGitSuite reports why a suite of the policy is not the one that is to be added.
func hasGitSuite(current *policy.Version, git policyedit.Git) error {
	if s, err := current.Suite(git.Suite); err != nil || !slices.Contains(s.Backends, attest.GitBackend) {
		return failure.Advise(failure.Usagef("policy %d has suite %s already, without the back-end git", current.Serial, git.Suite), "choose another name")
	}
	next, err := policy.Parse(current.Envelope.Payload) // a deep copy
	if err != nil {
		return err
	}
	if err := git.Apply(&next); err != nil {
		return err
	}
	if !reflect.DeepEqual(next.Suites, current.Suites) {
		return failure.Advise(failure.Usagef("policy %d has suite %s already, with other tag keys or images", current.Serial, git.Suite),
			"give the same flags to reprosign policy edit --suite %s", git.Suite)
	}
	return nil
}
