package policyedit

import (
	"math"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// FindKey returns the key that has or had a name as in [Theft], with its role. Of several, it is the one
// that is declared stolen. Known are the policies so far, oldest first.
func FindKey(name string, known []*policy.Version) (role string, key attest.VerifierKey, err error) {
	current := &known[len(known)-1].Policy
	found := holdersNamed(name, known)
	declared := slices.DeleteFunc(slices.Clone(found), func(h holder) bool {
		_, stolen := current.StolenAt(h.key, math.MaxInt64)
		return !stolen
	})
	if len(declared) == 1 {
		found = declared
	}
	switch len(found) {
	case 0:
		return "", key, failure.Advise(failure.Usagef("no policy has a key with the name or fingerprint %q, and there is no such file", name),
			"policy %d has %s", current.Serial, strings.Join(labels(current), ", "))
	case 1:
		return found[0].role, found[0].key, nil
	}
	err = failure.Usagef("%d keys have had the name %s; give ROLE:NAME, or the key itself", len(found), name)
	for _, h := range found {
		err = failure.Advise(err, "%s in policy %d is %v", h.label(), h.serial, h.key)
	}
	return "", key, err
}

// holdersNamed returns the keys that have had a name, the newest first.
func holdersNamed(name string, known []*policy.Version) (found []holder) {
	for _, v := range slices.Backward(known) {
		for _, h := range holders(&v.Policy) {
			if slices.Contains([]string{h.key.Name(), h.label(), h.key.String()}, name) && !slices.ContainsFunc(found, h.is) {
				found = append(found, h)
			}
		}
	}
	return found
}

func labels(p *policy.Policy) (all []string) {
	for _, h := range holders(p) {
		all = append(all, h.label())
	}
	return all
}
