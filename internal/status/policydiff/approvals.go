package policydiff

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// approvals notes who can have something signed without a rebuild, wherever that changes. A rule
// can stay as it is while the admins that it stands for, or the keys behind its names, do not.
func (c *comparison) approvals() {
	for i := range c.after.Suites {
		s := &c.after.Suites[i]
		for _, rule := range s.Approvals {
			is, _ := c.after.Eligible(s.Name, rule.Kind) // the policy has both
			text := fmt.Sprintf("suite %s: a %s is signed without a rebuild when %s approve", s.Name, rule.Kind, quorum(is))
			was, err := c.before.Eligible(s.Name, rule.Kind)
			gained := slices.DeleteFunc(slices.Clone(is.Keys), func(k attest.VerifierKey) bool {
				return slices.ContainsFunc(was.Keys, func(old attest.VerifierKey) bool { return old.String() == k.String() })
			})
			switch {
			case err != nil: // the rule is new
			case len(gained) == 0 && len(is.Keys) == len(was.Keys) && is.Threshold == was.Threshold:
				continue
			case quorum(is) == quorum(was):
				text += ", with new keys of " + words.Names(gained)
			default:
				text += ", instead of " + quorum(was)
			}
			c.changes = append(c.changes, Change{Loosens: len(gained) > 0 || is.Threshold < was.Threshold, Text: text})
		}
	}
}

func quorum(group policy.Admins) string {
	return fmt.Sprintf("%d of %s", group.Threshold, words.Names(group.Keys))
}
