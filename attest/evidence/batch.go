package evidence

import (
	"bytes"
	"sync/atomic"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// Batch verifies many bundles against one [Trust]. It parses and verifies the trust's
// policies once, and again only for a bundle whose policies are not all among them, in
// order. The result for one bundle does not depend on the other bundles. A Batch is safe
// for concurrent use.
type Batch struct {
	trust Trust
	chain *policy.Chain // nil if the trust is invalid; each verification then reports the error

	lastCertificate atomic.Pointer[openpgp.Certificate]
}

// NewBatch returns a Batch for t. The envelopes in t must not be modified afterwards.
func NewBatch(t Trust) *Batch {
	chain, err := t.Chain()
	if err != nil {
		return &Batch{trust: t}
	}
	return &Batch{trust: t, chain: chain}
}

// Verify returns the same result as the function [Verify] does for bundle and the batch's
// trust.
func (b *Batch) Verify(bundle *Bundle) (*Report, error) {
	p := policyPath{trust: b.trust, proof: bundle.Proof}
	if b.chain != nil && hasInOrder(b.chain, bundle.Policies) {
		p.chain = b.chain.Clone()
		p.chainPreloaded = true
	}
	v := &verifier{policyPath: p, batch: b, bundle: bundle, report: &Report{set: bundle.Artifacts}}
	return v.verify()
}

// parseCertificate is [binaryCertificate] with a cache of the last result, because
// consecutive bundles usually have the same certificate. If b is nil, nothing is cached.
func (b *Batch) parseCertificate(raw []byte) (*openpgp.Certificate, error) {
	if b == nil {
		return binaryCertificate(raw)
	}
	if c := b.lastCertificate.Load(); c != nil && bytes.Equal(c.Binary(), raw) {
		return c, nil
	}
	c, err := binaryCertificate(raw)
	b.lastCertificate.Store(c)
	return c, err
}

// hasInOrder reports whether policies are well-formed, in ascending order and all in chain
// already. [policyPath.extendChain] would then neither refuse them nor add any, so it can
// be skipped.
func hasInOrder(chain *policy.Chain, policies []*attest.Envelope) bool {
	var previousSerial uint64
	for _, e := range policies {
		if e == nil || e.PayloadType != attest.PolicyType || e.Check() != nil {
			return false
		}
		v, found := chain.ByDigest(e.Digest())
		if !found || v.Serial <= previousSerial {
			return false
		}
		previousSerial = v.Serial
	}
	return true
}
