package policyedit

import (
	"cmp"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Derived is a change of the derived values that rebuilders vote on, and of how indexes
// treat exemptions. A nil field changes nothing.
type Derived struct {
	Relations    *bool // of each index that Suite and Index match; an empty name matches all
	KeepExempted *bool // of the same indexes
	ExemptNames  *bool // of the same indexes
	RPMHeaders   *bool // of Suite, which may be empty if the policy has only one
	Suite        string
	Index        string
}

// IsZero reports whether nothing is to be changed.
func (d Derived) IsZero() bool { return !d.ChangesIndexes() && d.RPMHeaders == nil }

// ChangesIndexes reports whether d changes a setting of indexes.
func (d Derived) ChangesIndexes() bool {
	return d.Relations != nil || d.KeepExempted != nil || d.ExemptNames != nil
}

// Apply is a [Change].
func (d Derived) Apply(p *policy.Policy) error { return All(d.changeIndexes, d.setRPMHeaders)(p) }

func (d Derived) changeIndexes(p *policy.Policy) error {
	if !d.ChangesIndexes() {
		return nil
	}
	found := false
	for _, s := range p.Suites {
		for i := range s.Indexes {
			if x := &s.Indexes[i]; cmp.Or(d.Suite, s.Name) == s.Name && cmp.Or(d.Index, x.Name) == x.Name {
				d.changeIndex(x)
				found = true
			}
		}
	}
	if found {
		return nil
	}
	_, _, err := findIndex(p, d.Suite, d.Index) // called only for its error and advice
	return err
}

func (d Derived) changeIndex(x *policy.Index) {
	if d.Relations != nil && x.Format != policy.IndexRPM { // The signer always compares the entries of rpm packages.
		x.Relations = *d.Relations
	}
	if d.KeepExempted != nil {
		x.KeepExempted = *d.KeepExempted
	}
	if d.ExemptNames != nil {
		x.ExemptNames = *d.ExemptNames
	}
}

func (d Derived) setRPMHeaders(p *policy.Policy) error {
	if d.RPMHeaders == nil {
		return nil
	}
	var names []string
	for i := range p.Suites {
		s := &p.Suites[i]
		if s.Name == d.Suite || d.Suite == "" && len(p.Suites) == 1 {
			s.RPMHeaders = *d.RPMHeaders
			return nil
		}
		names = append(names, s.Name)
	}
	return failure.Advise(failure.Usagef("--rpm-headers requires --suite with a suite of the policy"), "it has %s", strings.Join(names, ", "))
}
