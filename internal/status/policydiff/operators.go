package policydiff

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/status/fleet"
)

// compareOperators records each new operator, who gets a vote, and each new rebuilder that
// may cast the vote of an existing operator. The author of a join request chooses the
// operator's name, so every admin must see which of the two cases applies.
func (c *comparison) compareOperators() {
	for _, operator := range fleet.Operators(c.after) {
		had := fleet.Of(c.before, operator)
		has := fleet.Of(c.after, operator)
		if had == nil {
			text := fmt.Sprintf("operator %s is new, and gets a vote of its own; make sure that no other operator controls %s", operator, fleet.Describe(has...))
			c.changes = append(c.changes, Change{Loosens: true, Text: text})
			continue
		}
		for _, r := range has {
			if slices.ContainsFunc(had, func(old *policy.Rebuilder) bool { return old.Key.Name() == r.Key.Name() }) {
				continue
			}
			text := fmt.Sprintf("operator %s keeps one vote, which %s may now cast; make sure that %[1]s has asked for this", operator, fleet.Describe(r))
			c.changes = append(c.changes, Change{Loosens: true, Text: text})
		}
	}
}
