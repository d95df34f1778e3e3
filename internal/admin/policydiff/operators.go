package policydiff

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// compareOperators records each new operator, who gets a vote, and each new rebuilder that
// may cast the vote of an existing operator. The author of a join request chooses the
// operator's name, so every admin must see which of the two cases applies.
func (c *comparison) compareOperators() {
	for _, operator := range Operators(c.after) {
		oldRebuilders := RebuildersOf(c.before, operator)
		newRebuilders := RebuildersOf(c.after, operator)
		if oldRebuilders == nil {
			text := fmt.Sprintf("operator %s is new, and gets a vote of its own; make sure that no other operator controls %s", operator, DescribeRebuilders(newRebuilders...))
			c.changes = append(c.changes, Change{Loosens: true, Text: text})
			continue
		}
		for _, r := range newRebuilders {
			if slices.ContainsFunc(oldRebuilders, func(old *policy.Rebuilder) bool { return old.Key.Name() == r.Key.Name() }) {
				continue
			}
			text := fmt.Sprintf("operator %s keeps one vote, which %s may now cast; make sure that %[1]s has asked for this", operator, DescribeRebuilders(r))
			c.changes = append(c.changes, Change{Loosens: true, Text: text})
		}
	}
}
