package signer

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// openCase binds what a message says of a release to what the log says, and returns
// the case, still without votes, with the rules of its suite. Nothing on which it rests
// is stopped. The opening's signature was verified with its entry in the
// log, and its digest is the release's id.
func (v *logView) openCase(request, opening *attest.Envelope, claim *attest.Claim, at attest.Time) (*policy.Case, *policy.Suite, error) {
	if request == nil || opening == nil {
		return nil, nil, refusal(bus.KindInvalid, "request or opening missing")
	}
	k := &policy.Case{Policy: v.Policy, RequestDigest: request.Digest(), Release: opening.Digest(), Claim: claim, Objections: v.objections()}
	if !v.logged {
		return nil, nil, refusal(bus.KindNotReady, "opening of release %s is not in the published log", k.Release.Short())
	}
	var err error
	if k.Opening, err = attest.ParseOpening(opening.Payload); err != nil {
		return nil, nil, err
	}
	if k.Request, err = attest.OpenRequest(request, v.Policy.PublisherKey); err != nil {
		return nil, nil, err
	}
	switch {
	case k.Opening.Request != k.RequestDigest:
		return nil, nil, fmt.Errorf("opening is of request %s, not of %s", k.Opening.Request.Short(), k.RequestDigest.Short())
	case v.stopped != nil:
		return nil, nil, v.stopped
	case k.Opening.Opened > at.Add(MaxClockSkew):
		return nil, nil, refusal(bus.KindNotReady, "opening is from %v, which is later than the signer's clock (%v)", k.Opening.Opened, at)
	}
	if err := v.Policy.Admit(k.Request); err != nil {
		return nil, nil, err
	}
	suite, err := v.Policy.Suite(k.Request.Suite)
	if err != nil {
		return nil, nil, err
	}
	return k, suite, v.checkInForce(suite, at)
}

// openVotes verifies every statement. One that does not verify spoils the
// case: a coordinator that stores only verified statements has none to send.
func openVotes(k *policy.Case, envelopes []*attest.Envelope) error {
	k.Votes = make([]policy.Vote, 0, len(envelopes))
	seen := make(map[attest.Digest]bool, len(envelopes))
	for _, e := range envelopes {
		rebuild, err := attest.OpenRebuild(e, k.Policy.RebuilderKey)
		if err != nil {
			return err
		}
		digest := e.Digest()
		if rebuild.Release != k.Release {
			return refusal(bus.KindDenied, "vote of %s is for release %s, not %s", rebuild.Rebuilder, rebuild.Release.Short(), k.Release.Short())
		}
		if seen[digest] {
			continue
		}
		seen[digest] = true
		k.Votes = append(k.Votes, policy.Vote{Statement: digest, Rebuild: rebuild})
	}
	return nil
}
