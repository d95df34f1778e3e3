package policyedit

import (
	"cmp"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Derived is a change of the derived values that rebuilders vote on, and of how indexes
// treat exemptions. A derived value is computed from a built file, such as a package's
// dependencies. An exemption lets an index list a package that was not rebuilt. A nil field
// changes nothing.
type Derived struct {
	Relations    *bool // compare the dependencies in an index with the package's; ignored for rpm
	KeepExempted *bool // an exempted file may stay listed after its exemption ends
	ExemptNames  *bool // honor exemptions for all versions of a package
	RPMHeaders   *bool // also make the signature inside an rpm package
	// Suite and Index select the indexes to change, and an empty name matches all.
	// RPMHeaders applies to Suite, which may then be empty only if the policy has a single
	// suite.
	Suite string
	Index string
}

// IsZero reports whether nothing is to be changed.
func (d Derived) IsZero() bool { return !d.ChangesIndexes() && d.RPMHeaders == nil }

// ChangesIndexes reports whether d changes a setting of indexes.
func (d Derived) ChangesIndexes() bool {
	return d.Relations != nil || d.KeepExempted != nil || d.ExemptNames != nil
}

// Apply is a [Change] that stores the non-nil settings of d in p.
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
