package main

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// explainChanges says in sentences how a policy differs from the one before.
func (a *app) explainChanges(before, after policy.Policy) {
	gone, added, keys := after.Changes(&before)
	a.print("Policy %d changes this:", after.Serial)
	for _, s := range gone {
		a.print("  no longer: %s", s)
	}
	for _, s := range added {
		a.print("  new: %s", s)
	}
	for _, who := range keys {
		a.print("  new key: %s", who)
	}
	if before.Insecure && after.Insecure {
		a.warn("the policy stays insecure: %s", whyInsecure(after))
	} else if before.Insecure {
		a.print("  new: The policy is not insecure any more.")
	} else if after.Insecure {
		a.warn("the policy becomes insecure: everything that it leads to will say so")
	}
}

// whyInsecure says which rule a policy breaks.
func whyInsecure(p policy.Policy) string {
	p.Insecure = false
	if err := p.Check(); err != nil {
		// The policy itself is well-formed; only this copy is not.
		return strings.Replace(strings.TrimPrefix(err.Error(), "policy: "), attest.ErrMalformed.Error()+": ", "", 1)
	}
	return "it says so itself, but needs it no more; remove the line insecure"
}
