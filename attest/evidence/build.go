package evidence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// Parts holds the inputs of [Build]. Votes, Earlier, Certificates and Signatures may be in
// any order, because Build sorts them.
type Parts struct {
	Policies []*attest.Envelope // from the first to the release's, oldest first
	Request  *attest.Envelope
	// Opening is the coordinator's signed start of the release, and OpeningProof shows that
	// it is in the log.
	Opening      *attest.Envelope
	OpeningProof translog.Proof
	// Claim describes the publisher's own build. It is nil if the request has no claim.
	Claim        *attest.Claim
	Votes        []*attest.Envelope // the votes that the decision lists
	Artifacts    attest.Artifacts   // the decided set
	Decision     Logged
	Earlier      []Logged // earlier decisions whose signatures are reused
	Certificates []*openpgp.Certificate
	Signatures   []Signature
}

// Logged is a decision with the proof of its inclusion in the log.
type Logged struct {
	Envelope *attest.Envelope
	Proof    translog.Proof
}

// Build assembles a bundle and verifies it as [Verify] does, to catch invalid evidence
// before it is published. It does not have the files, so it does not verify OpenPGP
// signatures cryptographically. For the verification it trusts the oldest of the bundle's
// policies, and uses the witnesses of the release's policy. Like [Reevaluate], it accepts a
// decision that the witnesses saw too late if the bundle has no signatures.
func Build(in Parts) (*Bundle, error) {
	b, err := build(in)
	if err != nil {
		return nil, fmt.Errorf("building evidence bundle: %w", err)
	}
	v := &verifier{policyPath: builderPath(b.Policies), bundle: b, allowTooLate: true, report: &Report{set: b.Artifacts}}
	if _, err := v.verify(); err != nil {
		return nil, fmt.Errorf("building evidence bundle: %w", err)
	}
	return b, nil
}

func build(in Parts) (*Bundle, error) {
	keys, err := readPolicies(in.Policies)
	if err != nil {
		return nil, err
	}
	// Beside leaves out the claim's list of files if it equals the decided set.
	b := &Bundle{
		Artifacts: in.Artifacts, Claim: in.Claim.Beside(in.Artifacts), MediaType: MediaType,
		Opening: in.Opening, OpeningProof: string(in.OpeningProof.MarshalTLogProof()),
		Policies: in.Policies, Request: in.Request,
		Signatures: slices.SortedFunc(slices.Values(in.Signatures), compareSignatures),
		Votes:      slices.SortedFunc(slices.Values(in.Votes), compareEnvelopes),
	}
	if b.Decision, err = keys.releaseSigstore(in.Decision); err != nil {
		return nil, fmt.Errorf("decision: %w", err)
	}
	earlier := slices.SortedFunc(slices.Values(in.Earlier), func(a, b Logged) int { return cmp.Compare(a.Proof.Index, b.Proof.Index) })
	for _, l := range earlier {
		s, err := keys.releaseSigstore(l)
		if err != nil {
			return nil, fmt.Errorf("earlier decision: %w", err)
		}
		b.Earlier = append(b.Earlier, s)
	}
	certificates := slices.SortedFunc(slices.Values(in.Certificates), func(a, b *openpgp.Certificate) int {
		return strings.Compare(a.Fingerprint(), b.Fingerprint())
	})
	for _, c := range certificates {
		b.Certificates = append(b.Certificates, c.Binary())
	}
	return b, b.check()
}

// keyFinder looks up the signer and log keys in the policies of a bundle that is being
// built.
type keyFinder struct {
	byDigest map[attest.Digest]*policy.Policy
	last     *policy.Policy
}

func readPolicies(envelopes []*attest.Envelope) (*keyFinder, error) {
	finder := &keyFinder{byDigest: map[attest.Digest]*policy.Policy{}}
	for _, e := range envelopes {
		if e == nil {
			return nil, malformed("policy missing")
		}
		p, err := policy.Parse(e.Payload)
		if err != nil {
			return nil, err
		}
		finder.byDigest[e.Digest()], finder.last = &p, &p
	}
	if finder.last == nil {
		return nil, malformed("no policy")
	}
	return finder, nil
}

// releaseSigstore returns the Sigstore bundle of l, which must be a decision about a
// release.
func (f *keyFinder) releaseSigstore(l Logged) (*Sigstore, error) {
	if l.Envelope == nil {
		return nil, malformed("missing")
	}
	d, err := attest.ParseDecision(l.Envelope.Payload)
	if err != nil {
		return nil, err
	}
	return f.newSigstore(l, d.Policy, d.Signer)
}

// newSigstore returns the Sigstore bundle of the decision l. It takes the key of signer
// from the policy with policyDigest, or from the last policy if that policy is unknown. The
// log key always comes from the last policy.
func (f *keyFinder) newSigstore(l Logged, policyDigest attest.Digest, signer string) (*Sigstore, error) {
	p := f.last
	if own, known := f.byDigest[policyDigest]; known {
		p = own
	}
	key, err := p.SignerKey(signer)
	if err != nil {
		return nil, err
	}
	return NewSigstore(l.Envelope, key, f.last.Log.Key, l.Proof)
}
