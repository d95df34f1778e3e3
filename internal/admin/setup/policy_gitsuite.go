package setup

import (
	"context"
	"reflect"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// AddGitSuite is like [Installer.AddSuite] for a suite that releases from Git tags. git
// names the suite, its container images, and its tag keys, the maintainers' keys that sign
// tags. A suite with tag keys releases only signed tags, unless git.SignedTagsOnly is set
// to false. The suite's rules are copied from the suite named like, or from the first suite
// if like is empty.
func (i Installer) AddGitSuite(ctx context.Context, a Addition, git policyedit.Git, like string) (Added, error) {
	return i.addGitSuite(ctx, a, git, like, false)
}

// AddRPMSuite is like [Installer.AddGitSuite] for a suite that signs only rpm packages,
// including their headers.
func (i Installer) AddRPMSuite(ctx context.Context, a Addition, git policyedit.Git, like string) (Added, error) {
	return i.addGitSuite(ctx, a, git, like, true)
}

func (i Installer) addGitSuite(ctx context.Context, a Addition, git policyedit.Git, like string, rpmOnly bool) (Added, error) {
	current := a.Proposal.Current
	item, err := suiteItem(a, git.Suite, like)
	if err != nil {
		return Added{}, err
	}
	// The policy has the suite already, for example because the command is repeated.
	if item.present != nil {
		if err := checkGitSuite(current, git, rpmOnly); err != nil {
			return Added{}, err
		}
		return i.add(ctx, a, item)
	}
	// If neither the flags nor the policy have apt archives to build with, add those of
	// this machine's distribution.
	var local []policy.Archive
	if git.Archives == nil && len(aptArchives(&current.Policy, like)) == 0 {
		if local, err = i.localArchives(git.Suite); err != nil {
			return Added{}, err
		}
	}
	// Do not warn that existing clients distrust the new key.
	item.noClients = true
	// An RSA key suggests that an index for rpm will be added later.
	item.signsRPMs = item.signsRPMs || rpmOnly || a.Type.impliesRPM()
	// Extend the change: first add an ordinary suite, and then convert it to one for Git.
	addSuite := item.apply
	item.apply = func(next *policy.Policy, key additionKey) error {
		if err := addSuite(next, key); err != nil {
			return err
		}
		next.Archives = append(next.Archives, local...)
		s := &next.Suites[len(next.Suites)-1]
		*s = policyedit.ForGit(*s)
		s.Archives = aptArchives(next, like)
		if rpmOnly {
			if err := restrictToRPM(s, key); err != nil {
				return err
			}
		}
		if err := git.Apply(next); err != nil {
			return err
		}
		// Set SignedTagsOnly only where it has an effect. A rule for * already requires
		// signed tags for all sources.
		if git.SignedTagsOnly == nil && s.Tags != nil && !s.RequiresSignedTags() {
			s.SignedTagsOnly = true
		}
		return nil
	}
	return i.add(ctx, a, item)
}

// restrictToRPM makes s sign rpm headers, and allows no files other than rpm packages. So
// no build, even by an older rebuilder, can get a forged index (repomd.xml) signed with the
// key that clients trust. It returns an error if rpm cannot use key.
func restrictToRPM(s *policy.Suite, key additionKey) error {
	if key.certificate != nil {
		if err := key.certificate.CheckRPM(); err != nil {
			return failure.Advise(failure.New(failure.Usage, err), "use another key for suite %s", s.Name)
		}
	}
	s.RPMHeaders = true
	s.Kinds = []string{packaging.RPM, packaging.SourceRPM}
	return nil
}

// aptArchives returns the names of the apt archives from which a new suite's builds get
// their packages. Only apt can resolve a list of packages. It prefers the apt archives of
// the suite named like, then those of the first suite that has any, and otherwise returns
// all apt archives of p.
func aptArchives(p *policy.Policy, like string) []string {
	apt := func(archives []policy.Archive) (names []string) {
		for _, a := range archives {
			if a.Format == policy.IndexApt {
				names = append(names, a.Name)
			}
		}
		return names
	}
	var preferred []string
	for i := range p.Suites {
		names := apt(p.SuiteArchives(&p.Suites[i]))
		if names != nil && (preferred == nil || p.Suites[i].Name == like) {
			preferred = names
		}
	}
	if preferred != nil {
		return preferred
	}
	return apt(p.Archives)
}

// noArchivesWarning is a format string. Its argument is the name of a suite that releases
// from Git.
const noArchivesWarning = "the policy has no apt archives, so suite %s builds only in an image, or with submit --no-environment; " +
	"for lists of packages, install debian-archive-keyring and run: reprosign policy edit --suite %[1]s --debian trixie --key ADMINKEY"

// localArchives returns the archives of this machine's distribution, the same that init
// uses. It prints a note for suite, or a warning if there are none.
func (i Installer) localArchives(suite string) ([]policy.Archive, error) {
	tools, err := findTools()
	switch {
	case err != nil:
		return nil, err
	case tools.Archives == nil:
		i.Warn(noArchivesWarning, suite)
	default:
		i.Note("the policy has no apt archives, so suite %s gets the archives of this machine's Debian release; --debian chooses another", suite)
	}
	return tools.Archives, nil
}

// checkGitSuite returns an error unless the suite git.Suite in current releases from Git
// and already has the settings in git. If rpm is true, it must also sign rpm headers.
func checkGitSuite(current *policy.Version, git policyedit.Git, rpm bool) error {
	s, err := current.Suite(git.Suite)
	if err != nil || !slices.Contains(s.Backends, attest.GitBackend) {
		return failure.Advise(failure.Usagef("policy %d has suite %s already, without the back-end git", current.Serial, git.Suite), "choose another name")
	}
	if rpm && !s.RPMHeaders {
		return failure.Advise(failure.Usagef("policy %d has suite %s already, without signatures for rpm", current.Serial, git.Suite),
			"choose another name, or run reprosign policy edit --suite %s --rpm-headers on --key ADMINKEY", git.Suite)
	}
	next, err := policy.Parse(current.Envelope.Payload) // a deep copy
	if err != nil {
		return err
	}
	if err := git.Apply(&next); err != nil {
		return err
	}
	if !reflect.DeepEqual(next.Suites, current.Suites) {
		return failure.Advise(failure.Usagef("policy %d has suite %s already, with other tag keys, images or archives", current.Serial, git.Suite),
			"pass the same flags to reprosign policy edit --suite %s", git.Suite)
	}
	return nil
}
