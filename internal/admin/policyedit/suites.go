package policyedit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Signing is the certificate for a new suite or index.
type Signing struct {
	Fingerprint string
	Shared      bool // permits other uses of the certificate in the policy
}

// entry returns the policy entry for a new use of the certificate, such as signing a
// suite's files or one index. If the certificate already has other uses, s.Shared must be
// true, and entry marks their entries in p as shared too. A key that signs approved files
// and tags may sign nothing else.
func (s Signing) entry(p *policy.Policy, use policy.Use, index string) (policy.Certificate, error) {
	c := policy.Certificate{Fingerprint: s.Fingerprint, Use: use, Index: index, Shared: Uses(p, s.Fingerprint) > 0}
	// c.Shared is true if the certificate already has a use. Its old and new uses must then
	// both be for approvals, or neither.
	if approved := p.ApprovedUses(s.Fingerprint) > 0; c.Shared && approved != (use == policy.UseApproved) {
		return c, failure.Advise(failure.Usagef("certificate %s: one key cannot sign both what is approved and anything else, even with --shared", s.Fingerprint),
			"use another key; users then choose by their keyring whether they accept what was not rebuilt")
	}
	if c.Shared && !s.Shared {
		return c, failure.Advise(failure.Usagef("certificate %s: the policy has another use for this key", s.Fingerprint),
			"pass --shared to permit this; clients then cannot tell from the key what a signature is for")
	}
	for i := range p.Suites {
		for j := range p.Suites[i].Certificates {
			other := &p.Suites[i].Certificates[j]
			other.Shared = other.Shared || other.Fingerprint == s.Fingerprint
		}
	}
	return c, nil
}

// AddSuite adds the suite name, which signs with key, and lets publishers request its
// releases. It copies the settings of template, except for its OpenPGP and Secure Boot
// certificates, indexes and approval rules.
func AddSuite(p *policy.Policy, name string, template policy.Suite, publishers []string, key Signing) error {
	c, err := key.entry(p, policy.UseArtifacts, "")
	if err != nil {
		return err
	}
	template.Name = name
	template.Certificates = []policy.Certificate{c}
	template.Indexes = nil
	template.Approvals = nil
	template.SecureBoot = nil
	template.Tags = slices.Clone(template.Tags) // so that the two suites do not share tag keys in memory
	for i := range template.Tags {
		template.Tags[i].Keys = slices.Clone(template.Tags[i].Keys)
	}
	p.Suites = append(p.Suites, template)
	return AllowSuite(p, name, publishers)
}

// AllowSuite lets publishers request the releases of a suite.
func AllowSuite(p *policy.Policy, name string, publishers []string) error {
	for _, who := range publishers {
		entry, err := p.Publisher(who)
		if err != nil {
			return err
		}
		entry.Suites = appendUnique(entry.Suites, name)
	}
	return nil
}

// AllowIndex lets publishers request an index.
func AllowIndex(p *policy.Policy, suite, index string, publishers []string) error {
	i, j, err := findIndex(p, suite, index)
	if err != nil {
		return err
	}
	x := &p.Suites[i].Indexes[j]
	for _, who := range publishers {
		x.Publishers = appendUnique(x.Publishers, who)
	}
	return nil
}

// AddIndex adds an index to a suite.
func AddIndex(p *policy.Policy, suite string, x policy.Index, key Signing) error {
	c, err := key.entry(p, policy.UseIndex, x.Name)
	if err != nil {
		return err
	}
	s, err := p.Suite(suite)
	if err != nil {
		return err
	}
	s.Certificates = append(s.Certificates, c)
	return DeclareIndex(s, x)
}

// DeclareIndex is like [AddIndex], but adds no certificate. It also lets s build the kind
// of package that the index lists; otherwise the suite could never release a package for
// it.
func DeclareIndex(s *policy.Suite, x policy.Index) error {
	format, err := indexformat.Lookup(x.Format)
	if err != nil {
		return err
	}
	s.Indexes = append(s.Indexes, x)
	if format.SignerReadsPackages {
		// In this format (rpm), clients need a signature inside each package. Any back-end
		// that the suite has may build the packages.
		s.RPMHeaders = true
		s.Kinds = appendUnique(s.Kinds, format.PackageKind)
	}
	// If the suite already allows the kind, its admins have chosen the back-ends for it.
	if !slices.Contains(s.Kinds, format.PackageKind) {
		s.Kinds = appendUnique(s.Kinds, format.PackageKind)
		s.Backends = appendUnique(s.Backends, format.Backend)
	}
	return nil
}

// SetRule proposes a policy in which an index has rule, which says which of its packages
// must have been rebuilt. suite and index may be empty, as long as exactly one index
// matches.
func (p Proposal) SetRule(ctx context.Context, suite, index string, rule attest.IndexRule) (Result, error) {
	i, j, err := findIndex(&p.Current.Policy, suite, index)
	if err != nil {
		return Result{}, err
	}
	if s := &p.Current.Suites[i]; s.Indexes[j].Rule == rule {
		return p.InForce(fmt.Sprintf("rule %s for index %s of suite %s", rule, s.Indexes[j].Name, s.Name)), nil
	}
	return p.Apply(ctx, func(next *policy.Policy) error {
		next.Suites[i].Indexes[j].Rule = rule
		return nil
	})
}

// findIndex returns the position of the named suite in p, and of the named index in that
// suite. An empty name matches any. It returns an error unless exactly one index matches.
func findIndex(p *policy.Policy, suite, index string) (inPolicy, inSuite int, err error) {
	var all, found []string // each index as the flags that select it
	for i, s := range p.Suites {
		for j, x := range s.Indexes {
			flags := "--suite " + s.Name + " --index " + x.Name
			all = append(all, flags)
			if cmp.Or(suite, s.Name) == s.Name && cmp.Or(index, x.Name) == x.Name {
				inPolicy = i
				inSuite = j
				found = append(found, flags)
			}
		}
	}
	switch {
	case len(all) == 0:
		err = failure.Advise(failure.Usagef("policy %d has no index", p.Serial), "reprosign index add adds one")
	case len(found) == 0:
		missing := strings.TrimSpace("index " + index)
		if suite != "" {
			missing += " in suite " + suite
		}
		err = failure.Advise(failure.Usagef("policy %d has no %s", p.Serial, missing), "name an index that it has: %s", strings.Join(all, ", or "))
	case len(found) > 1:
		err = failure.Advise(failure.Usagef("policy %d has %d matching indexes", p.Serial, len(found)), "choose one: %s", strings.Join(found, ", or "))
	}
	return inPolicy, inSuite, err
}

// appendUnique returns list with word appended, unless list already contains it. It does
// not modify the backing array of list.
func appendUnique(list []string, word string) []string {
	if slices.Contains(list, word) {
		return list
	}
	return append(slices.Clip(list), word)
}
