package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Concerns returns an error unless decision d is about the release that c describes: d must
// name the same release, request and policy. It must also agree with the request on whether
// the votes were blind, that is, cast before the publisher's own files were public.
func (c *Case) Concerns(d attest.Decision) error {
	if d.Release != c.Release {
		return errors.New("it is about another release")
	}
	if d.Request != c.RequestDigest {
		return errors.New("it is about another request")
	}
	if d.Policy != c.Policy.Digest || d.PolicySerial != c.Policy.Serial {
		return fmt.Errorf("it was made under policy %d, the release was opened under policy %d", d.PolicySerial, c.Policy.Serial)
	}
	// The votes are blind exactly if the publisher's files were not public, so the two
	// flags must differ.
	if d.Blind == c.Request.ClaimPublic {
		return errors.New("it contradicts the request about whether the votes were blind")
	}
	return nil
}

// Follows checks that decision d follows from c, a release with its policy, votes and
// objections. It returns an error unless c is Agreed at the decision's time, with the set,
// counts, properties and votes that d states. The signer calls it before it signs a
// release's files. So does every verifier of a release's evidence, because the signature on
// a decision proves only who held the key.
//
// Follows returns the verdict of [Evaluate] at the decision's time, even with an error,
// unless [Case.Concerns] fails. It checks neither the artifact list (see
// [attest.Decision.Decides]) nor the witnesses' timestamps (see [Confirm]).
func Follows(c Case, d attest.Decision) (Verdict, error) {
	if err := c.Concerns(d); err != nil {
		return Verdict{}, err
	}
	v := Evaluate(c, d.Decided)
	if v.Outcome != Agreed {
		return v, fmt.Errorf("the votes do not agree (%s): %s", v.Outcome, v.Explanation)
	}
	if v.Set != d.Set {
		return v, errors.New("the operators agree on another artifact set than the decision's")
	}
	if v.Threshold != d.Threshold || v.Operators != d.Operators {
		return v, fmt.Errorf("decided as %d of %d operators, the policy says %d of %d", d.Threshold, d.Operators, v.Threshold, v.Operators)
	}
	if v.Reproduced != d.Reproduced {
		return v, fmt.Errorf("the decision names SLSA_BUILD_REPRODUCED: %t, by policy and votes it must be %t", d.Reproduced, v.Reproduced)
	}
	if !slices.Equal(v.Accepted, d.Votes) {
		return v, errors.New("the decision lists other votes and reports than those that the policy accepts")
	}
	return v, nil
}
