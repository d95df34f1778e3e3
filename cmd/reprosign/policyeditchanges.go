package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/joining"
)

// policyChanges are the changes that flags can make.
type policyChanges struct {
	addFiles, replaceFiles         []string // with requests
	removeRebuilders, removeAdmins []string
	threshold                      int

	add, replace []joining.Request // what is in the files
}

func (c policyChanges) none() bool {
	return len(c.addFiles)+len(c.replaceFiles)+len(c.removeRebuilders)+len(c.removeAdmins) == 0 && c.threshold == 0
}

// successor returns the policy after one, with the same rules, for a year from now.
func successor(before *policy.Version, now attest.Time) policy.Policy {
	const validity = 365 * 24 * time.Hour
	p := before.Policy
	p.Serial, p.Previous, p.Issued, p.Expires = before.Serial+1, before.Digest, now, now.Add(validity)
	// What is changed below must not change the policy before.
	p.Admins.Keys, p.Rebuilders, p.Suites = slices.Clone(p.Admins.Keys), slices.Clone(p.Rebuilders), slices.Clone(p.Suites)
	for i := range p.Rebuilders {
		if p.Rebuilders[i].ValidUntil == before.Expires {
			p.Rebuilders[i].ValidUntil = p.Expires
		}
	}
	for i := range p.Suites {
		p.Suites[i].Rebuilders = slices.Clone(p.Suites[i].Rebuilders)
	}
	return p
}

// apply changes a policy.
func (c policyChanges) apply(p *policy.Policy) error {
	majorities := make([]bool, len(p.Suites)) // suites whose threshold was the least that is more than half
	for i := range p.Suites {
		majorities[i] = p.Suites[i].Threshold == p.Operators(&p.Suites[i])/2+1
	}
	for _, name := range c.removeRebuilders {
		if err := removeRebuilder(p, name); err != nil {
			return err
		}
	}
	for _, name := range c.removeAdmins {
		i := slices.IndexFunc(p.Admins.Keys, func(k attest.VerifierKey) bool { return k.Name() == name })
		if i < 0 {
			return failure.Usagef("--remove-admin: the policy has no admin %q; it has %s", name, keyNames(p.Admins.Keys))
		}
		p.Admins.Keys = slices.Delete(p.Admins.Keys, i, i+1)
	}
	for _, r := range c.replace {
		if err := replaceKey(p, r); err != nil {
			return err
		}
	}
	for _, r := range c.add {
		if err := addRebuilder(p, r); err != nil {
			return err
		}
	}
	for i := range p.Suites {
		s := &p.Suites[i]
		m := p.Operators(s)
		switch {
		case c.threshold > 0:
			s.Threshold = c.threshold
		case majorities[i] || s.Threshold > m:
			s.Threshold = m/2 + 1
		}
		s.MaxDissent = max(0, min(s.MaxDissent, m-s.Threshold, s.Threshold-1))
	}
	tighten(p)
	return nil
}

// tighten lets an insecure policy need more than half of its admins if it can spare one, and
// takes its mark away if its rules do not need it.
func tighten(p *policy.Policy) {
	const enough = 3 // of whom one may lose the key
	if n := len(p.Admins.Keys); p.Admins.Threshold > n || p.Insecure && n >= enough {
		p.Admins.Threshold = min(n, n/2+1)
	}
	secure := *p
	secure.Insecure = false
	if p.Insecure && secure.Check() == nil {
		*p = secure
	}
}

// readRequests reads the files, and shows what people compare to be sure that nobody changed them.
func (a *app) readRequests(c *policyChanges) error {
	for _, group := range []struct {
		files []string
		into  *[]joining.Request
	}{{c.addFiles, &c.add}, {c.replaceFiles, &c.replace}} {
		for _, file := range group.files {
			data, err := config.ReadFile(file, joining.MaxRequest)
			if err != nil {
				return err
			}
			r, err := joining.ParseRequest(data)
			if err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
			checksum, err := r.Checksum()
			if err != nil {
				return err
			}
			*group.into = append(*group.into, r)
			a.print("Request of %s, checksum %s. Ask %[1]s on another way, such as the telephone, for the checksum.", r.Key.Name(), checksum)
		}
	}
	return nil
}

func rebuilderIndex(p *policy.Policy, name string) int {
	return slices.IndexFunc(p.Rebuilders, func(r policy.Rebuilder) bool { return r.Key.Name() == name })
}

func rebuilderNames(p *policy.Policy) []string {
	names := make([]string, len(p.Rebuilders))
	for i, r := range p.Rebuilders {
		names[i] = r.Key.Name()
	}
	return names
}
