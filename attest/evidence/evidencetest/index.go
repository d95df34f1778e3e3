package evidencetest

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// IndexName is the name of the repository index of a test [World]. It is also the holder of
// the index's certificate: the name from which [Certify] derives the key.
const IndexName = "main"

func (w *World) addIndex(tb testing.TB) {
	tb.Helper()
	s := &w.Policy.Suites[0]
	s.Indexes = []policy.Index{{
		Format: w.Options.Index, Name: IndexName, Publishers: []string{w.Publisher.Name()}, Rule: attest.IndexReport,
	}}
	s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: w.Certify(tb, IndexName).Fingerprint(), Index: IndexName, Use: policy.UseIndex})
}

// NextHolder is the holder of the second index certificate, which [AddNext] adds.
const NextHolder = "next"

// AddNext returns a function for [Options].Change that gives the world's index a second
// certificate.
func AddNext(tb testing.TB) func(*policy.Policy) {
	tb.Helper()
	next := policy.Certificate{Fingerprint: Certify(tb, NextHolder).Fingerprint(), Index: IndexName, Use: policy.UseIndex}
	return func(p *policy.Policy) { p.Suites[0].Certificates = append(p.Suites[0].Certificates, next) }
}

// Index is a fixture for a signed repository index, with its request and decision. A test
// may change its fields before it calls Sign, which fills in the last group of fields.
type Index struct {
	World   *World
	Content []byte

	Publisher, Signer attest.SigningKey
	Holder            string // holder of the signing certificate
	SecondHolder      string // empty if only one certificate signs
	Request           attest.IndexRequest
	Decision          attest.IndexDecision // Sign fills in Request if it is unset

	SealedRequest, SealedDecision *attest.Envelope
	LogIndex                      int64 // number of the decision's log entry
	Signatures, SecondSignatures  []evidence.IndexSignature
}

// NewIndex returns an unsigned request and decision for the world's index. Call
// [Index.Sign] to complete it.
func (w *World) NewIndex() *Index {
	content := []byte("a database of packages\n")
	// The decision comes 200 seconds after the first opening. The counts below are
	// arbitrary.
	decided := w.at(Opened) + 200
	x := &Index{World: w, Publisher: w.Publisher, Signer: w.Signer, Holder: IndexName}
	x.Decision = attest.IndexDecision{
		Signer: w.Signer.Name(), Policy: w.Version.Digest, PolicySerial: w.Version.Serial, Suite: Suite, Index: IndexName,
		Rule: w.Policy.Suites[0].Indexes[0].Rule, Decided: decided, Counts: attest.Counts{Packages: 1893, Covered: 412},
	}
	// The metadata of rpm has a date, and apt's also has an expiry. A pacman database has
	// neither.
	if w.Options.Index == policy.IndexRPM {
		x.Decision.Date = decided - 60
	}
	if w.Options.Index == policy.IndexApt {
		x.Decision.Date, x.Decision.ValidUntil = decided-60, decided+7*day
		content = fmt.Appendf(nil, "Suite: %s\nDate: %s\nValid-Until: %s\nSHA256:\n", Suite,
			x.Decision.Date.Time().Format("Mon, 02 Jan 2006 15:04:05 UTC"), x.Decision.ValidUntil.Time().Format("Mon, 02 Jan 2006 15:04:05 UTC"))
	}
	x.Content = content
	x.Request = attest.IndexRequest{Publisher: w.Publisher.Name(), Suite: Suite, Index: IndexName, File: attest.IndexFile{
		SHA256: sha256.Sum256(content), SHA512: sha512.Sum512(content), Size: int64(len(content)),
	}}
	x.Decision.File = x.Request.File
	return x
}

// Sign seals the request and the decision, logs the decision, and makes the OpenPGP
// signatures. It returns x.
func (x *Index) Sign(tb testing.TB) *Index {
	tb.Helper()
	x.SealedRequest = seal(tb, x.Publisher, x.Request)
	if x.Decision.Request.IsZero() {
		x.Decision.Request = x.SealedRequest.Digest()
	}
	x.SealedDecision = seal(tb, x.Signer, x.Decision)
	x.LogIndex = x.World.Log.Append(tb, x.SealedDecision, x.Signer.VerifierKey)
	// Let the witnesses cosign just after the decision, unless a time was set before.
	if x.World.Log.Now == 0 {
		x.World.Log.Now = x.Decision.Decided + 1
	}
	x.Signatures = x.signedBy(tb, x.Holder)
	if x.SecondHolder != "" {
		x.SecondSignatures = x.signedBy(tb, x.SecondHolder)
	}
	return x
}

// signedBy returns holder's signatures over the index: for apt the one in InRelease, and
// then for every format a detached one.
func (x *Index) signedBy(tb testing.TB, holder string) (signatures []evidence.IndexSignature) {
	tb.Helper()
	o := openpgp.Options{
		Created:   x.Decision.Decided.Time(),
		Notations: evidence.Notations(x.World.Policy.Log.Origin, x.SealedDecision.Digest(), attest.GroundCoverage, x.Decision.File.SHA512),
	}
	add := func(kind attest.SignatureKind, signature []byte, err error) {
		if err != nil {
			tb.Fatal(err)
		}
		signatures = append(signatures, evidence.IndexSignature{Kind: kind, Signature: signature})
	}
	certificate, key := x.World.Certify(tb, holder), Ed25519("openpgp "+holder)
	if x.World.Options.Index == policy.IndexApt {
		signature, err := openpgp.SignText(certificate, key, x.Content, o)
		add(attest.Cleartext, signature, err)
	}
	signature, err := openpgp.SignBytes(certificate, key, x.Content, o)
	add(attest.DetachedBinary, signature, err)
	return signatures
}

// Parts returns the inputs for [evidence.BuildIndex].
func (x *Index) Parts(tb testing.TB) evidence.IndexParts {
	tb.Helper()
	p := evidence.IndexParts{
		Request: x.SealedRequest, Policies: []*attest.Envelope{x.World.Envelope}, Certificate: x.World.Certify(tb, x.Holder), Signatures: x.Signatures,
		Decision: evidence.Logged{Envelope: x.SealedDecision, Proof: x.World.Log.Prove(tb, x.LogIndex)},
	}
	if x.SecondHolder != "" {
		p.SecondCertificate, p.SecondSignatures = x.World.Certify(tb, x.SecondHolder), x.SecondSignatures
	}
	return p
}

// Bundle assembles the evidence without verifying it, so it may be invalid.
func (x *Index) Bundle(tb testing.TB) *evidence.IndexBundle {
	tb.Helper()
	p := x.Parts(tb)
	decision, err := evidence.NewSigstore(x.SealedDecision, x.Signer.VerifierKey, x.World.Log.Key.VerifierKey, p.Decision.Proof)
	if err != nil {
		tb.Fatal(err)
	}
	b := &evidence.IndexBundle{
		Certificate: p.Certificate.Binary(), Decision: decision, MediaType: evidence.IndexMediaType, Policies: p.Policies,
		Request: p.Request, Signatures: p.Signatures,
	}
	if p.SecondCertificate != nil {
		b.Second = &evidence.IndexSigner{Certificate: p.SecondCertificate.Binary(), Signatures: p.SecondSignatures}
	}
	return b
}

// Made logs the signer's statement that it made the signatures, one [attest.IndexSigned]
// for each signing certificate. Call it after [Index.Sign].
func (x *Index) Made(tb testing.TB) {
	tb.Helper()
	x.madeBy(tb, x.Holder, x.Signatures)
	if x.SecondHolder != "" {
		x.madeBy(tb, x.SecondHolder, x.SecondSignatures)
	}
}

func (x *Index) madeBy(tb testing.TB, holder string, signatures []evidence.IndexSignature) {
	tb.Helper()
	m := attest.IndexSigned{
		Signer: x.Signer.Name(), Decision: x.SealedDecision.Digest(), LogIndex: x.LogIndex, Certificate: x.World.Certify(tb, holder).Fingerprint(),
	}
	for _, s := range signatures {
		m.Signatures = append(m.Signatures, attest.IndexSignature{Kind: s.Kind, Signature: attest.SHA256(s.Signature)})
	}
	x.World.Log.Append(tb, seal(tb, x.Signer, m), x.Signer.VerifierKey)
}
