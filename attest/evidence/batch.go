package evidence

import (
	"bytes"
	"sync/atomic"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// Batch verifies many bundles with one trust, and reads the trust's policies only once. No
// bundle changes the verdict on another. It is safe for concurrent use.
type Batch struct {
	trust Trust
	chain *policy.Chain // nil if the trust is invalid; each verification then says why

	lastCertificate atomic.Pointer[openpgp.Certificate]
}

// NewBatch returns a batch for a trust, whose envelopes must not change afterwards.
func NewBatch(t Trust) *Batch {
	chain, err := t.Chain()
	if err != nil {
		return &Batch{trust: t}
	}
	return &Batch{trust: t, chain: chain}
}

// Verify returns what the function [Verify] does.
func (b *Batch) Verify(bundle *Bundle) (*Report, error) {
	p := path{trust: b.trust, proof: bundle.Proof}
	if b.chain != nil && hasInOrder(b.chain, bundle.Policies) {
		p.chain = b.chain.Clone()
		p.known = true
	}
	v := &verifier{path: p, batch: b, bundle: bundle, report: &Report{set: bundle.Artifacts}}
	return v.verify()
}

// parseCertificate is [binaryCertificate]. Most bundles have the certificate of the one before.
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

// hasInOrder reports whether [path.forwards] would neither refuse policies nor add one to a chain.
func hasInOrder(chain *policy.Chain, policies []*attest.Envelope) bool {
	var before uint64
	for _, e := range policies {
		if e == nil || e.PayloadType != attest.PolicyType || e.Check() != nil {
			return false
		}
		v, found := chain.ByDigest(e.Digest())
		if !found || v.Serial <= before {
			return false
		}
		before = v.Serial
	}
	return true
}
