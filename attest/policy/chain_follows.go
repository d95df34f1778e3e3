package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Concerns reports why a decision is not about the case: it names another release,
// request or policy, or says otherwise than the request whether the votes were blind.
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
	if d.Blind == c.Request.ClaimPublic {
		return errors.New("it contradicts the request about whether the votes were blind")
	}
	return nil
}

// Follows reports why a decision does not follow from the case: a signer that has
// the same policy, statements and objections decides something else at the decision's
// time, or nothing. The signer asks before each signature, and so does everybody who
// verifies evidence, because the decision's own signature proves only who had the key.
//
// The verdict is the one of [Evaluate] at the decision's time. It is returned with an
// error too, unless the decision does not concern the case. Neither the artifact list
// ([attest.Decision.Decides]) nor the time of the witnesses ([Confirm]) is looked at.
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
