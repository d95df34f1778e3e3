package evidence

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/canonical"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// MediaType is the media type of evidence bundles.
const MediaType = "application/vnd.reprosign.evidence.v1+json"

// Limits of bundles.
const (
	// MaxBundle is the maximum size of a bundle in bytes. A bundle with 1,024 artifacts, 7
	// votes and one certificate takes about 2 MiB; the rest leaves room for the other
	// limits.
	MaxBundle = 64 << 20
	// MaxPolicies bounds the chain of policies in a bundle.
	MaxPolicies = 256
	// MaxEarlier bounds [Bundle].Earlier.
	MaxEarlier = 64

	maxSignatures = attest.MaxSet * policy.MaxCertificates
)

// Bundle is the evidence for one release: all that is needed to check offline that the
// rebuilders agreed and that the signer's decision is in the log. Bytes that an earlier
// release has signed keep their signature, so a bundle also holds those earlier decisions.
//
// Its JSON members have the order and names of docs/spec/evidence-bundle.md, and its lists
// are sorted as specified there, so that the same evidence always has the same bytes.
type Bundle struct {
	Artifacts    attest.Artifacts   `json:"artifacts"`
	Certificates [][]byte           `json:"certificates"`    // OpenPGP, binary, sorted by fingerprint
	Claim        *attest.Claim      `json:"claim,omitzero"`  // the publisher's own build, if the request has its salted digest
	Decision     *Sigstore          `json:"decision"`        // with its log entry
	Earlier      []*Sigstore        `json:"earlier"`         // decisions whose signatures are reused, by log index
	MediaType    string             `json:"mediaType"`       // always [MediaType]
	Opening      *attest.Envelope   `json:"opening"`         // the coordinator's start of the release; its digest is the release id
	OpeningProof string             `json:"openingLogProof"` // C2SP tlog-proof of the opening's leaf
	Policies     []*attest.Envelope `json:"policies"`        // oldest first; the last is the release's
	Proof        *Proof             `json:"proof,omitzero"`  // for verifiers that trust a later policy
	Request      *attest.Envelope   `json:"request"`
	Signatures   []Signature        `json:"signatures"` // sorted by artifact, then certificate
	Votes        []*attest.Envelope `json:"votes"`      // votes and failure statements, sorted by digest
}

// Signature is one signature over a file, or over a value that rebuilders derive from a
// file, such as an rpm header.
type Signature struct {
	Artifact    string               `json:"artifact"`
	Certificate string               `json:"certificate"` // fingerprint of the signing key, or of the X.509 certificate
	Kind        attest.SignatureKind `json:"kind"`
	Signature   []byte               `json:"signature"` // binary OpenPGP packet, or PKCS #7 in DER
}

// Parse reads a bundle. It accepts exactly the bytes that [Bundle.Encode]
// writes, and verifies nothing.
func Parse(data []byte) (*Bundle, error) {
	var b Bundle
	if err := decode(data, &b); err != nil {
		return nil, fmt.Errorf("parsing evidence bundle: %w", err)
	}
	return &b, nil
}

// Encode returns the bundle's bytes; equal bundles have equal bytes.
func (b *Bundle) Encode() ([]byte, error) {
	data, err := encode(b)
	if err != nil {
		return nil, fmt.Errorf("encoding evidence bundle: %w", err)
	}
	return data, nil
}

// SigstoreBundle returns the decision as a standalone Sigstore bundle, which an unmodified
// `cosign verify-blob-attestation` can check together with a [TrustedRoot]. Unlike the copy
// in the evidence, its envelope has a key id.
func (b *Bundle) SigstoreBundle() ([]byte, error) { return b.Decision.encodeStandalone() }

// check validates the structure of b: required members, size limits and the order of
// signatures. [Verify] checks the content.
func (b *Bundle) check() error {
	if b.MediaType != MediaType {
		return malformed("media type %.80q, expected %q", b.MediaType, MediaType)
	}
	for what, e := range map[string]*attest.Envelope{"request": b.Request, "opening": b.Opening} {
		if e == nil {
			return malformed("%s missing", what)
		}
	}
	if b.Decision == nil || slices.Contains(b.Earlier, nil) || slices.Contains(b.Policies, nil) || slices.Contains(b.Votes, nil) {
		return malformed("decision, policy or vote missing")
	}
	for _, list := range []struct {
		what           string
		n, least, most int
	}{
		{"policies", len(b.Policies), 1, MaxPolicies},
		{"votes", len(b.Votes), 1, attest.MaxVotes},
		{"earlier decisions", len(b.Earlier), 0, MaxEarlier},
		{"certificates", len(b.Certificates), 0, policy.MaxCertificates},
		{"signatures", len(b.Signatures), 0, maxSignatures},
	} {
		if list.n < list.least || list.n > list.most {
			return malformed("%d %s, %d to %d allowed", list.n, list.what, list.least, list.most)
		}
	}
	if !slices.IsSortedFunc(b.Signatures, compareSignatures) {
		return malformed("signatures are out of order")
	}
	for i, s := range b.Signatures {
		if i > 0 && compareSignatures(b.Signatures[i-1], s) == 0 {
			return malformed("two signatures over %.128q by certificate %.40s; only one is allowed", s.Artifact, s.Certificate)
		}
		if kind := attest.SignatureKindOf(s.Certificate); s.Kind != kind {
			return malformed("signature of kind %.40q, expected %q", s.Kind, kind)
		}
		if !s.Kind.Signs(s.Artifact) {
			return malformed("%.160q gets no signature of kind %s", s.Artifact, s.Kind)
		}
		if err := checkSize("signature", s.Signature, openpgp.MaxSignature); err != nil {
			return err
		}
	}
	return b.Proof.check()
}

func compareSignatures(a, b Signature) int {
	if c := strings.Compare(a.Artifact, b.Artifact); c != 0 {
		return c
	}
	return strings.Compare(a.Certificate, b.Certificate)
}

func compareEnvelopes(a, b *attest.Envelope) int {
	da, db := a.Digest(), b.Digest()
	return bytes.Compare(da[:], db[:])
}

// walk reads or writes the members of a bundle with package canonical, depending on the
// direction of w. Each call handles a value and the fixed JSON text before it.
//
// [Parse] uses walk. The other kinds of evidence are parsed through their struct tags, but
// release bundles need this faster parser, because a user's machine reads hundreds of them
// before an upgrade.
func (b *Bundle) walk(w *canonical.Walk) {
	w.Text(`{"artifacts":`)
	b.Artifacts.Walk(w)
	canonical.List(w, `,"certificates":`, &b.Certificates, func(c *[]byte) { w.Base64("", c) })
	// An optional member is omitted if it is nil. Has does not accept "null" in its place.
	if w.Has(`,"claim":`, "null", b.Claim != nil) {
		walkClaim(w, canonical.Present(w, &b.Claim))
	}
	w.Text(`,"decision":`)
	canonical.Present(w, &b.Decision).walk(w)
	canonical.List(w, `,"earlier":`, &b.Earlier, func(s **Sigstore) { canonical.Present(w, s).walk(w) })
	canonical.Word(w, `,"mediaType":`, &b.MediaType)
	walkEnvelope(w, `,"opening":`, &b.Opening)
	canonical.Word(w, `,"openingLogProof":`, &b.OpeningProof)
	walkEnvelopes(w, `,"policies":`, &b.Policies)
	if w.Has(`,"proof":`, "null", b.Proof != nil) {
		canonical.Present(w, &b.Proof).walk(w)
	}
	walkEnvelope(w, `,"request":`, &b.Request)
	canonical.List(w, `,"signatures":`, &b.Signatures, func(s *Signature) {
		canonical.Word(w, `{"artifact":`, &s.Artifact)
		canonical.Word(w, `,"certificate":`, &s.Certificate)
		canonical.Word(w, `,"kind":`, &s.Kind)
		w.Base64(`,"signature":`, &s.Signature)
		w.Text(`}`)
	})
	walkEnvelopes(w, `,"votes":`, &b.Votes)
	w.Text(`}`)
}

func (p *Proof) walk(w *canonical.Walk) {
	canonical.List(w, `{"inclusions":`, &p.Inclusions, func(in *Inclusion) {
		canonical.Word(w, `{"decision":`, &in.Decision)
		canonical.Word(w, `,"end":`, &in.End)
		w.Text(`}`)
	})
	walkEnvelopes(w, `,"policies":`, &p.Policies)
	walkEnvelope(w, `,"record":`, &p.Record)
	w.Text(`}`)
}

func (s *Sigstore) walk(w *canonical.Walk) {
	walkEnvelope(w, `{"dsseEnvelope":`, &s.Envelope)
	canonical.Word(w, `,"mediaType":`, &s.MediaType)
	w.Base64(`,"verificationMaterial":{"publicKey":{"hint":`, &s.Material.PublicKey.Hint)
	canonical.List(w, `},"tlogEntries":`, &s.Material.Entries, func(e *sigstoreEntry) {
		p := &e.InclusionProof
		w.Base64(`{"canonicalizedBody":`, &e.CanonicalizedBody)
		canonical.Word(w, `,"inclusionProof":{"checkpoint":{"envelope":`, &p.Checkpoint.Envelope)
		canonical.List(w, `},"hashes":`, &p.Hashes, func(h *[]byte) { w.Base64("", h) })
		// Sigstore writes numbers as strings, so the fixed texts around them include the
		// quotes.
		canonical.Number(w, `,"logIndex":"`, &p.LogIndex)
		w.Base64(`","rootHash":`, &p.RootHash)
		canonical.Number(w, `,"treeSize":"`, &p.TreeSize)
		canonical.Word(w, `"},"integratedTime":`, &e.IntegratedTime)
		canonical.Word(w, `,"kindVersion":{"kind":`, &e.KindVersion.Kind)
		canonical.Word(w, `,"version":`, &e.KindVersion.Version)
		w.Base64(`},"logId":{"keyId":`, &e.LogID.KeyID)
		canonical.Number(w, `},"logIndex":"`, &e.LogIndex)
		w.Text(`"}`)
	})
	w.Text(`}}`)
}

func walkClaim(w *canonical.Walk, c *attest.Claim) {
	w.Text(`{`)
	if w.Has(`"files":`, "null", c.Files != nil) {
		canonical.Present(w, &c.Files).Walk(w)
		w.Text(`,`)
	}
	w.Hex(`"salt":`, c.Salt[:])
	w.Hex(`,"set":`, c.Set[:])
	w.Text(`}`)
}

func walkEnvelope(w *canonical.Walk, before string, e **attest.Envelope) {
	w.Text(before)
	canonical.Present(w, e).Walk(w)
}

func walkEnvelopes(w *canonical.Walk, before string, list *[]*attest.Envelope) {
	canonical.List(w, before, list, func(e **attest.Envelope) { walkEnvelope(w, "", e) })
}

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
