package setup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// The functions of this file change no list in place: the policy before shares them.

// ErrNotShared says that a certificate would get a second use, and nobody said that it may.
var ErrNotShared = errors.New("the policy has another use for this key")

// Signing is the certificate for a new suite or index.
type Signing struct {
	Fingerprint string
	Shared      bool // it may have other uses in the policy
}

// entry returns the certificate's entry for one more use. If it has others, all are marked as shared.
func (s Signing) entry(p *policy.Policy, use policy.Use, index string) (policy.Certificate, error) {
	suites, indexes := p.Uses(s.Fingerprint)
	c := policy.Certificate{Fingerprint: s.Fingerprint, Use: use, Index: index, Shared: suites+indexes > 0}
	if c.Shared && !s.Shared {
		return c, fmt.Errorf("certificate %s: %w", s.Fingerprint, ErrNotShared)
	}
	p.Suites = slices.Clone(p.Suites)
	for i := range p.Suites {
		list := slices.Clone(p.Suites[i].Certificates)
		for j := range list {
			list[j].Shared = list[j].Shared || list[j].Fingerprint == s.Fingerprint
		}
		p.Suites[i].Certificates = list
	}
	return c, nil
}

// AddSuite adds a suite that has the rules of another one, but neither its certificates nor its
// indexes. The publishers that are named may request its releases.
func AddSuite(p *policy.Policy, name string, like policy.Suite, publishers []string, key Signing) error {
	c, err := key.entry(p, policy.UseArtifacts, "")
	if err != nil {
		return err
	}
	like.Name, like.Certificates, like.Indexes = name, []policy.Certificate{c}, nil
	p.Suites = append(p.Suites, like)
	p.Publishers = slices.Clone(p.Publishers)
	for _, who := range publishers {
		publisher, err := p.Publisher(who)
		if err != nil {
			return err
		}
		publisher.Suites = with(publisher.Suites, name)
	}
	return nil
}

// AddIndex adds an index to a suite. The suite then also allows to build the packages of such an
// index, or none of them could ever be covered.
func AddIndex(p *policy.Policy, suite string, x policy.Index, key Signing) error {
	c, err := key.entry(p, policy.UseIndex, x.Name)
	if err != nil {
		return err
	}
	s, err := p.Suite(suite)
	if err != nil {
		return err
	}
	s.Indexes, s.Certificates = append(slices.Clip(s.Indexes), x), append(s.Certificates, c)
	kind, backend := packaging.Deb, "debian"
	if x.Format == policy.IndexPacman {
		kind, backend = packaging.Pacman, "archlinux"
	}
	// A suite that allows the kind has chosen its back-ends for it.
	if !slices.Contains(s.Kinds, kind) {
		s.Kinds, s.Backends = with(s.Kinds, kind), with(s.Backends, backend)
	}
	return nil
}

// SetRule changes the rule of an index.
func SetRule(p *policy.Policy, suite, index string, rule attest.IndexRule) error {
	p.Suites = slices.Clone(p.Suites)
	s, err := p.Suite(suite)
	if err != nil {
		return err
	}
	s.Indexes = slices.Clone(s.Indexes)
	x, err := s.Index(index)
	if err != nil {
		return err
	}
	x.Rule = rule
	return nil
}

// with returns a list that has the word.
func with(list []string, word string) []string {
	if slices.Contains(list, word) {
		return list
	}
	return append(slices.Clip(list), word)
}
