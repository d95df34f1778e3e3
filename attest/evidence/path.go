package evidence

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// path leads from the pinned policy to the one that a release or an index belongs to.
type path struct {
	trust Trust
	// ownWitnesses has the witnesses of the last policy count, as the signer did, not
	// those of the pinned one.
	ownWitnesses bool

	pinned    *policy.Version
	chain     *policy.Chain
	witnesses policy.Witnesses // that count

	unwitnessed, insecure bool // see [Report]
}

// asSigner is the path of whoever makes evidence: its oldest policy is pinned, and
// the witnesses are those of its last one.
func asSigner(policies []*attest.Envelope) path {
	return path{trust: Trust{Policy: policies[0]}, ownWitnesses: true}
}

// under says which policy something claims to stand under, and what was done so.
type under struct {
	policy     attest.Digest
	serial     uint64
	what, done string
}

func (p *path) pin() (string, error) {
	if p.trust.Policy == nil {
		return "", errors.New("no policy is pinned; name a trust file")
	}
	chain, err := p.trust.chain()
	if err != nil {
		return "", err
	}
	p.pinned, p.chain = chain.Newest(), chain
	whose := ""
	if p.witnesses = p.trust.Witnesses; !p.witnesses.IsZero() {
		whose = fmt.Sprintf("; %d of the verifier's own %d witnesses must have seen the log", p.witnesses.Quorum, len(p.witnesses.Keys))
	} else if p.witnesses = p.pinned.Witnesses; !p.witnesses.IsZero() {
		whose = fmt.Sprintf("; %d of its %d witnesses must have seen the log", p.witnesses.Quorum, len(p.witnesses.Keys))
	}
	return fmt.Sprintf("policy %d is pinned and signed by its admins%s", p.pinned.Serial, whose), nil
}

// follow walks from the pinned policy to the last one, which must be the one that is
// claimed, and back to those before the pinned one.
func (p *path) follow(policies []*attest.Envelope, claimed under) (*policy.Version, string, error) {
	var before uint64
	var older []*attest.Envelope
	for _, e := range policies {
		if e.PayloadType != attest.PolicyType {
			return nil, "", malformed("the envelope does not contain a policy")
		}
		if err := e.Check(); err != nil {
			return nil, "", err
		}
		next, err := policy.Parse(e.Payload)
		if err != nil {
			if unread := p.chain.Check(e); errors.Is(unread, policy.ErrUnreadable) {
				return nil, "", unread // no fault of the evidence
			}
			return nil, "", err
		}
		if next.Serial <= before {
			return nil, "", malformed("policy %d is out of order", next.Serial)
		}
		before = next.Serial
		if next.Serial < p.pinned.Serial {
			older = append(older, e)
			continue
		}
		if err := p.chain.Add(e); err != nil {
			return nil, "", err
		}
	}
	if policies[len(policies)-1].Digest() != claimed.policy {
		return nil, "", fmt.Errorf("the chain does not end with policy %d, which the %s was %s under", claimed.serial, claimed.what, claimed.done)
	}
	version, known := p.chain.ByDigest(claimed.policy)
	if !known {
		return nil, "", fmt.Errorf("%w: the %s was %s under policy %d, but policy %d is pinned",
			policy.ErrStale, claimed.what, claimed.done, claimed.serial, p.pinned.Serial)
	}
	p.precede(older)
	if p.ownWitnesses {
		p.witnesses = version.Witnesses
	}
	p.unwitnessed = !p.witnesses.Independent(p.pinned.Log.Operator, version.Log.Operator)
	p.insecure = p.pinned.Insecure
	for _, v := range p.chain.Since(p.pinned.Serial) {
		p.insecure = p.insecure || v.Insecure
	}
	if version == p.pinned {
		return version, fmt.Sprintf("the pinned policy is the %s's own", claimed.what), nil
	}
	return version, fmt.Sprintf("leads from policy %d to policy %d, each step signed by the admins before and after it", p.pinned.Serial, version.Serial), nil
}

// precede goes back from the pinned policy, as far as each names the one before it by
// digest. What is left proves nothing to this verifier and is passed over. The
// release's own policy was found before: whoever pins a policy has given up the
// keys that it no longer lists, and they open no release. They may only explain
// when and why a signature was made that serves a release of today.
func (p *path) precede(older []*attest.Envelope) {
	for _, e := range slices.Backward(older) {
		if p.chain.Precede(e) != nil {
			return
		}
	}
}

// witnessed returns when the witnesses that count saw a checkpoint, and who
// they are. Enough must have, as soon as there are any.
func (p *path) witnessed(checkpoint []byte) (attest.Time, []translog.Cosignature, error) {
	if p.witnesses.IsZero() {
		return 0, nil, nil
	}
	return translog.WitnessesOf(p.witnesses).Time(checkpoint)
}
