package publisher

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/derive"
)

// addDerivations has a request ask for the derived values that the policy has a use for, unless its
// recipe has a list of its own.
func (c *Client) addDerivations(r *Request) (err error) {
	q := &r.Statement
	if _, given := q.Recipe.Parameters[attest.DeriveParameter]; !given && c.Policy != nil {
		q.Recipe = q.Recipe.WithDerivations(derive.Wanted(&c.Policy.Policy, *q)...)
	}
	asked, _ := q.Recipe.Derivations() // CheckRecipe refuses a malformed list
	gains := func(a attest.Artifact) bool { return mayGain(a.Kind, asked) }
	if len(r.claimedSet.Files()) < len(r.claimedSet) || !slices.ContainsFunc(r.claimedSet, gains) {
		return nil
	}
	// The values cannot be computed from digests, and no build would give the set without them.
	c.Progress.Warnf("the claimed set has no derived values, so it is claimed as a part of the release: the rebuilders may build further files")
	r.Claim, err = claimOf(c.Key, *q, r.claimedSet, true)
	r.claimedSet = nil
	return err
}

// lacksDerived reports whether a release was requested before the policy had a use for a value
// that its files may have.
func (c *Client) lacksDerived(q attest.Request, s *bus.ReleaseStatus) bool {
	if c.Policy == nil {
		return false
	}
	missing := derive.Missing(&c.Policy.Policy, q)
	if len(s.Artifacts) == 0 { // not known yet
		return len(missing) > 0
	}
	return slices.ContainsFunc(s.Artifacts, func(a bus.ArtifactStatus) bool { return mayGain(a.Kind, missing) })
}

func mayGain(kind string, derivations []attest.Derivation) bool {
	return slices.ContainsFunc(derivations, func(d attest.Derivation) bool { return derive.MayApply(d, kind) })
}
