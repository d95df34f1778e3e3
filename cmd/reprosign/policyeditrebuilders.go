package main

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/joining"
)

// addRebuilder adds the rebuilder of a request to all suites, and its operator to the admins if the request says so.
func addRebuilder(p *policy.Policy, r joining.Request) error {
	name := r.Key.Name()
	if rebuilderIndex(p, name) >= 0 {
		return failure.Advise(failure.Usagef("the policy has a rebuilder %s already", name), "to give it new keys, use --replace-key; another operator needs another name")
	}
	p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{
		Architectures: r.Architectures, Key: r.Key, NATS: r.NATS, Operator: r.Operator, ValidFrom: p.Issued, ValidUntil: p.Expires,
	})
	for i := range p.Suites {
		p.Suites[i].Rebuilders = append(p.Suites[i].Rebuilders, name)
	}
	if r.Admin != nil {
		p.Admins.Keys = append(p.Admins.Keys, *r.Admin)
	}
	return nil
}

// replaceKey gives a rebuilder the keys of a request. Its votes under the old key do not count any more.
func replaceKey(p *policy.Policy, r joining.Request) error {
	i := rebuilderIndex(p, r.Key.Name())
	if i < 0 {
		return failure.Advise(failure.Usagef("the policy has no rebuilder %s; it has %s", r.Key.Name(), strings.Join(rebuilderNames(p), ", ")), "to add it, use --add")
	}
	old := &p.Rebuilders[i]
	old.Key, old.NATS, old.ValidFrom, old.ValidUntil = r.Key, r.NATS, p.Issued, p.Expires
	if r.Admin != nil {
		if j := slices.IndexFunc(p.Admins.Keys, func(k attest.VerifierKey) bool { return k.Name() == r.Admin.Name() }); j >= 0 {
			p.Admins.Keys[j] = *r.Admin
		}
	}
	return nil
}

func removeRebuilder(p *policy.Policy, name string) error {
	i := rebuilderIndex(p, name)
	if i < 0 {
		return failure.Usagef("--remove-rebuilder: the policy has no rebuilder %q; it has %s", name, strings.Join(rebuilderNames(p), ", "))
	}
	p.Rebuilders = slices.Delete(p.Rebuilders, i, i+1)
	for i := range p.Suites {
		p.Suites[i].Rebuilders = slices.DeleteFunc(p.Suites[i].Rebuilders, func(other string) bool { return other == name })
	}
	return nil
}
