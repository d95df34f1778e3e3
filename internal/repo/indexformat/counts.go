package indexformat

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// CheckCounts returns an error if the rule or the package counts in the index decision d
// contradict rules, the policy's settings for that index.
//
// The index's rule determines which packages it may list. A package is covered if the log
// has a decision to sign its file, and exempt if the admins permit it without one. A kept
// package stays only because the previous index listed it.
func CheckCounts(d attest.IndexDecision, rules *policy.Index) error {
	c := d.Counts
	if d.Rule != rules.Rule {
		return fmt.Errorf("decided by rule %s, the policy says %s", d.Rule, rules.Rule)
	}
	if d.Previous.IsZero() && c.Kept > 0 {
		return fmt.Errorf("%d packages are kept from an index before, but it is the first one", c.Kept)
	}
	// Relations are a package's dependencies and similar fields. Only a policy that
	// compares them can leave some uncompared.
	if c.Uncompared > 0 && !rules.Relations {
		return fmt.Errorf("%d packages are counted as uncompared, but the policy compares no relations", c.Uncompared)
	}
	allowed := c.Packages
	switch d.Rule {
	case attest.IndexAll:
		allowed = c.Covered + c.Exempt
		if rules.KeepExempted {
			allowed += c.Kept
		}
	case attest.IndexNew:
		allowed = c.Covered + c.Exempt + c.Kept
	case attest.IndexReport: // this rule allows every package
	}
	if allowed != c.Packages {
		return fmt.Errorf("%d of %d packages may not be listed by rule %s", c.Packages-allowed, c.Packages, d.Rule)
	}
	return nil
}
