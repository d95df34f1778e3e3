package signer

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// openCase makes the checks that a decision and a signature both need, and returns the
// rules of the release's suite and its [policy.Case]: the input for evaluating the policy,
// still without votes. The opening must be in the log, the publisher must have signed the
// request, the policy must admit the request, and nothing, such as a withdrawal, may have
// stopped the release.
//
// opening is the coordinator's signed start of the release, and its digest is the release's
// id. Its signature was verified when the signer read it in the log. claim describes the
// files of the publisher's own build, and may be nil.
func (v *logView) openCase(request, opening *attest.Envelope, claim *attest.Claim, at attest.Time) (*policy.Case, *policy.Suite, error) {
	if request == nil || opening == nil {
		return nil, nil, refusal(bus.KindInvalid, "request or opening missing")
	}
	c := &policy.Case{Policy: v.Policy, RequestDigest: request.Digest(), Release: opening.Digest(), Claim: claim, Objections: v.objections()}
	if !v.opened {
		return nil, nil, refusal(bus.KindNotReady, "opening of release %s is not in the published log", c.Release.Short())
	}
	var err error
	c.Opening, err = attest.ParseOpening(opening.Payload)
	if err != nil {
		return nil, nil, err
	}
	c.Request, err = attest.OpenRequest(request, v.Policy.PublisherKey)
	if err != nil {
		return nil, nil, err
	}
	if c.Opening.Request != c.RequestDigest {
		return nil, nil, fmt.Errorf("opening is of request %s, not of %s", c.Opening.Request.Short(), c.RequestDigest.Short())
	}
	if v.stopErr != nil {
		return nil, nil, v.stopErr
	}
	if c.Opening.Opened > at.Add(MaxClockSkew) {
		return nil, nil, refusal(bus.KindNotReady, "opening is from %v, which is later than the signer's clock (%v)", c.Opening.Opened, at)
	}
	if err := v.Policy.Admit(c.Request); err != nil {
		return nil, nil, err
	}
	suite, err := v.Policy.Suite(c.Request.Suite)
	if err != nil {
		return nil, nil, err
	}
	if err := v.checkInForce(suite, at); err != nil {
		return nil, nil, err
	}
	return c, suite, nil
}

// openVotes verifies the votes in envelopes, and sets policyCase.Votes to them without
// duplicates. One bad vote makes the signer refuse the whole case, because an honest
// coordinator stores and sends only votes that it has verified.
func openVotes(policyCase *policy.Case, envelopes []*attest.Envelope) error {
	policyCase.Votes = make([]policy.Vote, 0, len(envelopes))
	seen := make(map[attest.Digest]bool, len(envelopes))
	for _, e := range envelopes {
		rebuild, err := attest.OpenRebuild(e, policyCase.Policy.RebuilderKey)
		if err != nil {
			return err
		}
		digest := e.Digest()
		if rebuild.Release != policyCase.Release {
			return refusal(bus.KindDenied, "vote of %s is for release %s, not %s", rebuild.Rebuilder, rebuild.Release.Short(), policyCase.Release.Short())
		}
		if seen[digest] {
			continue
		}
		seen[digest] = true
		policyCase.Votes = append(policyCase.Votes, policy.Vote{Statement: digest, Rebuild: rebuild})
	}
	return nil
}
