package evidence

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// ErrOtherInstallation says that the policies of evidence and of trust file have nothing to
// do with one another.
var ErrOtherInstallation = errors.New("the trust file is of another installation than the evidence")

// policyPath leads from the pinned policy to the one that a decision belongs to.
type policyPath struct {
	trust Trust
	proof *Proof // of the evidence; may be nil
	// ownWitnesses makes the check use the witnesses of the last policy, as the signer did, instead of
	// the witnesses of the pinned policy.
	ownWitnesses bool
	// chainPreloaded says that a [Batch] has set chain to all policies of the trust, and that chain includes
	// the policies of the evidence.
	chainPreloaded bool

	pinned, own      *policy.Version
	chain            *policy.Chain
	trustedWitnesses policy.Witnesses // the witnesses of the trust file, or else of the pinned policy
	witnesses        policy.Witnesses // that must have cosigned the checkpoints of the evidence

	unwitnessed, insecure bool // see [Report]
}

// builderPath returns the path for a caller that makes evidence. The path pins the oldest policy of
// the evidence, and uses the witnesses of the last policy.
func builderPath(policies []*attest.Envelope) policyPath {
	return policyPath{trust: Trust{Policy: policies[0]}, ownWitnesses: true}
}

// claimedPolicy says which policy something claims to stand under, and what was done so.
type claimedPolicy struct {
	policy        attest.Digest
	serial        uint64
	subject, verb string
}

func (p *policyPath) checkPinnedPolicy() (string, error) {
	if p.trust.Policy == nil {
		return "", errors.New("no policy is pinned; name a trust file")
	}
	if !p.chainPreloaded {
		var err error
		if p.chain, err = p.trust.pin(); err != nil {
			return "", err
		}
	}
	p.pinned = p.chain.Newest()
	whose := ""
	p.trustedWitnesses = p.trust.Witnesses
	if !p.trustedWitnesses.IsZero() {
		whose = fmt.Sprintf("; %d of the verifier's own %d witnesses must have seen the log", p.trustedWitnesses.Quorum, len(p.trustedWitnesses.Keys))
	} else {
		p.trustedWitnesses = p.pinned.Witnesses
		if !p.trustedWitnesses.IsZero() {
			whose = fmt.Sprintf("; %d of its %d witnesses must have seen the log", p.trustedWitnesses.Quorum, len(p.trustedWitnesses.Keys))
		}
	}
	return fmt.Sprintf("policy %d is pinned and signed by its admins%s", p.pinned.Serial, whose), nil
}

// ownPolicyEnded reports whether the evidence is from under a policy before the pinned one. It then
// counts only after [path.checkAgainstPinned].
func (p *policyPath) ownPolicyEnded() bool { return p.own.Serial < p.pinned.Serial }

// linkPolicies finds the policy that is claimed, which must be the last one: forwards from the
// pinned policy by the admins' signatures, or backwards by digests.
func (p *policyPath) linkPolicies(policies []*attest.Envelope, claimed claimedPolicy) (*policy.Version, string, error) {
	var err error
	var earlier []*attest.Envelope
	if !p.chainPreloaded {
		err = p.extendChain(policies)
		earlier = slices.Concat(p.trust.History, policies)
	}
	if err != nil && !errors.Is(err, policy.ErrNotSigned) {
		return nil, "", err
	}
	// Only now: the admins of earlier policies have no say in what follows the pinned one.
	if p.proof != nil {
		earlier = append(earlier, p.proof.Policies...)
	}
	precede(p.chain, earlier)
	if err != nil {
		return nil, "", p.explainMismatch(policies, err)
	}
	if policies[len(policies)-1].Digest() != claimed.policy {
		return nil, "", fmt.Errorf("the chain does not end with policy %d, which the %s was %s under", claimed.serial, claimed.subject, claimed.verb)
	}
	var found bool
	p.own, found = p.chain.ByDigest(claimed.policy)
	if !found {
		return nil, "", p.unlinkedError(policies, claimed)
	}
	p.selectWitnesses()
	switch {
	case p.own == p.pinned:
		return p.own, fmt.Sprintf("the %s is under the pinned policy", claimed.subject), nil
	case p.ownPolicyEnded():
		return p.own, fmt.Sprintf("leads back from policy %d to policy %d, and each policy names the digest of its predecessor", p.pinned.Serial, p.own.Serial), nil
	}
	return p.own, fmt.Sprintf("leads from policy %d to policy %d, and each new policy is signed by its own admins and by the admins of its predecessor", p.pinned.Serial, p.own.Serial), nil
}

// extendChain checks the form and the order of the policies, and adds those from the pinned one on
// to the chain.
func (p *policyPath) extendChain(policies []*attest.Envelope) error {
	var before uint64
	for _, e := range policies {
		if e.PayloadType != attest.PolicyType {
			return malformed("the envelope does not contain a policy")
		}
		if err := e.Check(); err != nil {
			return err
		}
		next, err := policy.Parse(e.Payload)
		if err != nil {
			if unread := p.chain.Check(e); errors.Is(unread, policy.ErrUnreadable) {
				return unread // no fault of the evidence
			}
			return err
		}
		if next.Serial <= before {
			return malformed("policy %d is out of order", next.Serial)
		}
		before = next.Serial
		if next.Serial < p.pinned.Serial {
			continue
		}
		if err := p.chain.Add(e); err != nil {
			return err
		}
	}
	return nil
}

// selectWitnesses settles whose cosignatures the evidence needs, and what the verdict must say about it.
func (p *policyPath) selectWitnesses() {
	if p.ownWitnesses {
		p.trustedWitnesses = p.own.Witnesses
	}
	p.witnesses = p.trustedWitnesses
	p.unwitnessed = !p.trustedWitnesses.Independent(p.pinned.Log.Operator, p.own.Log.Operator)
	p.insecure = p.pinned.Insecure || p.own.Insecure
	for _, v := range p.chain.Since(p.pinned.Serial) {
		p.insecure = p.insecure || v.Insecure
	}
	if p.ownPolicyEnded() {
		// Later witnesses cannot tell what was shown to whom before they began.
		p.witnesses, p.unwitnessed = p.own.Witnesses, p.unwitnessed || !p.own.Witnessed()
	}
}

// unlinkedError says why the pinned policy does not lead back to the claimed one.
func (p *policyPath) unlinkedError(policies []*attest.Envelope, claimed claimedPolicy) error {
	oldest := p.chain.Oldest()
	if oldest.Serial <= claimed.serial+1 {
		return p.explainMismatch(policies, fmt.Errorf("%w: the %s was %s under a policy %d from which the pinned policy %d does not follow",
			policy.ErrStale, claimed.subject, claimed.verb, claimed.serial, p.pinned.Serial))
	}
	hint := ""
	if !p.sharesKeys(policies) {
		hint = "; they have no admin and no log key in common, so the trust file may be of another installation"
	}
	return needsProof("the %s was %s under policy %d, policy %d is pinned, and neither the evidence nor the trust file has the policy before policy %d%s",
		claimed.subject, claimed.verb, claimed.serial, p.pinned.Serial, oldest.Serial, hint)
}

// explainMismatch returns the error about policies that the pinned one does not lead to, in plain
// words if the cause is a mix-up of installations.
func (p *policyPath) explainMismatch(policies []*attest.Envelope, cause error) error {
	if p.sharesKeys(policies) {
		return cause
	}
	return fmt.Errorf("%w: their policies have no admin and no log key in common (%w)", ErrOtherInstallation, cause)
}

// sharesKeys reports whether one of the policies has the key of an admin or of the log in common
// with a trusted one. It only chooses the words of an error.
func (p *policyPath) sharesKeys(policies []*attest.Envelope) bool {
	keys := func(p *policy.Policy) []attest.VerifierKey { return append(slices.Clone(p.Admins.Keys), p.Log.Key) }
	trusted := map[attest.Digest]bool{}
	for _, v := range p.chain.Since(0) {
		for _, k := range keys(&v.Policy) {
			trusted[k.Fingerprint()] = true
		}
	}
	return slices.ContainsFunc(policies, func(e *attest.Envelope) bool {
		other, err := policy.Parse(e.Payload)
		return err == nil && slices.ContainsFunc(keys(&other), func(k attest.VerifierKey) bool { return trusted[k.Fingerprint()] })
	})
}

// checkWitnessed returns when the witnesses that count saw a checkpoint of the evidence, and who
// they are.
func (p *policyPath) checkWitnessed(checkpoint []byte) (attest.Time, []translog.Cosignature, error) {
	return witnessTime(p.witnesses, checkpoint)
}

// witnessTime returns when witnesses saw a checkpoint, and who they are. Enough must have, as soon as
// there are any.
func witnessTime(witnesses policy.Witnesses, checkpoint []byte) (attest.Time, []translog.Cosignature, error) {
	if witnesses.IsZero() {
		return 0, nil, nil
	}
	return translog.WitnessesOf(witnesses).Time(checkpoint)
}
