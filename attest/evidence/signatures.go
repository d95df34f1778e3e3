package evidence

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
)

// certificate is an OpenPGP certificate that may sign the suite's artifacts.
type certificate struct {
	*openpgp.Certificate

	used bool // a signature in the bundle is by this certificate
}

// binaryCertificate parses raw as a certificate, and requires the binary form, which is the
// only form that evidence allows.
func binaryCertificate(raw []byte) (*openpgp.Certificate, error) {
	c, err := openpgp.ParseCertificate(raw)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(c.Binary(), raw) {
		return nil, malformed("certificate %s is armored", c.Fingerprint())
	}
	return c, nil
}

// openCertificates parses the bundle's certificates into v.certificates, and checks that
// they are sorted and may sign for the suite.
func (v *verifier) openCertificates() (string, error) {
	for i, raw := range v.bundle.Certificates {
		c, err := v.batch.parseCertificate(raw)
		if err != nil {
			return "", err
		}
		if i > 0 && v.certificates[i-1].Fingerprint() >= c.Fingerprint() {
			return "", malformed("certificate %s is out of order or listed twice", c.Fingerprint())
		}
		if err := v.suite.MaySign(c.Fingerprint()); err != nil {
			return "", err
		}
		v.certificates = append(v.certificates, certificate{Certificate: c})
	}
	if len(v.certificates) == 0 {
		return "none", nil
	}
	return fmt.Sprintf("%d in this evidence; the policy allows each to sign the files of suite %s", len(v.certificates), v.suite.Name), nil
}

// openSignatures checks that each signature is by a permitted certificate and names a
// decision in the bundle: the release's own, or an earlier decision about the same bytes,
// whose signature the release reuses. It also checks that no certificate or earlier
// decision is unused, and records the signatures in the report.
//
// The cryptographic check of an OpenPGP signature needs the file, so [Report.CheckFile]
// does it later.
func (v *verifier) openSignatures() (string, error) {
	reused := 0
	if len(v.bundle.Signatures) == 0 && len(v.bundle.Certificates)+len(v.bundle.Earlier) == 0 {
		return "none: this evidence contains a decision, but no signature of a file", nil
	}
	for _, s := range v.bundle.Signatures {
		opened, err := v.openSignature(s)
		if err != nil {
			return "", fmt.Errorf("over %.128q: %w", s.Artifact, err)
		}
		if opened.reused {
			reused++
		}
		v.report.signatures = append(v.report.signatures, opened)
	}
	for _, c := range v.certificates {
		if !c.used {
			return "", malformed("certificate %s signs nothing", c.Fingerprint())
		}
	}
	for _, d := range v.earlier {
		if !d.used {
			return "", malformed("earlier decision at entry %d is named by no signature", d.index)
		}
	}
	detail := fmt.Sprintf("%d; each names a decision in this evidence", len(v.bundle.Signatures))
	if reused > 0 {
		detail += fmt.Sprintf(", and %d of them name an earlier decision about the same bytes", reused)
	}
	return detail, nil
}

func (v *verifier) openSignature(s Signature) (signature, error) {
	a, ok := v.bundle.Artifacts.Find(s.Artifact)
	if !ok {
		return signature{}, malformed("not an artifact of this release")
	}
	if s.Kind == attest.Authenticode {
		return v.openAuthenticode(s, a)
	}
	i := slices.IndexFunc(v.certificates, func(c certificate) bool { return c.Fingerprint() == s.Certificate })
	if i < 0 {
		return signature{}, malformed("certificate %.40q is not in the bundle", s.Certificate)
	}
	parsed, err := openpgp.ParseSignature(s.Signature)
	if err != nil {
		return signature{}, err
	}
	if parsed.IssuerFingerprint != s.Certificate {
		return signature{}, fmt.Errorf("%w: it is by %s, listed under %s", openpgp.ErrOtherKey, parsed.IssuerFingerprint, s.Certificate)
	}
	cert := &v.certificates[i]
	cert.used = true
	d := v.findNamedDecision(a, func(d *decided) bool { return d.isNamedBy(parsed, a) })
	if d == nil {
		return signature{}, fmt.Errorf("the signature's time and notations name no decision in this bundle about the artifact; it has the notations %v, and was created at %v",
			parsed.Notations, attest.At(parsed.Created))
	}
	return signature{Signature: s, certificate: cert.Certificate, holder: cert.UserIDs()[0], created: d.Decided, reused: d != &v.decided}, nil
}

// isNamedBy reports whether s has exactly the creation time and OpenPGP notations that d
// prescribes for a signature over a. For an rpm header, [ShortNotations] are accepted too.
func (d *decided) isNamedBy(s *openpgp.Signature, a attest.Artifact) bool {
	if attest.At(s.Created) != d.Decided {
		return false
	}
	if a.Derivation() == attest.DeriveRPMHeader && slices.Equal(s.Notations, ShortNotations(d.origin, d.digest)) {
		return true
	}
	return slices.Equal(s.Notations, Notations(d.origin, d.digest, d.Ground, a.SHA512))
}

// findNamedDecision returns the decision about a for which matches returns true, or nil. It
// tries the release's own decision first, then the earlier decisions, and marks a matching
// earlier decision as used.
func (v *verifier) findNamedDecision(a attest.Artifact, matches func(*decided) bool) *decided {
	if matches(&v.decided) {
		return &v.decided
	}
	for i := range v.earlier {
		if d := &v.earlier[i]; d.agreedOn(a) && matches(d) {
			d.used = true
			return d
		}
	}
	return nil
}

// checkSignatureFields checks that s names cert as its issuer, was created at decidedAt,
// and has exactly the given notations. It does not verify the signature cryptographically.
func checkSignatureFields(s *openpgp.Signature, cert *openpgp.Certificate, decidedAt attest.Time, notations []openpgp.Notation) error {
	if s.IssuerFingerprint != cert.Fingerprint() {
		return fmt.Errorf("%w: it is by %s", openpgp.ErrOtherKey, s.IssuerFingerprint)
	}
	if attest.At(s.Created) != decidedAt || !slices.Equal(s.Notations, notations) {
		return fmt.Errorf("the signature's time and notations do not name this decision; it has the notations %v, and was created at %v", s.Notations, attest.At(s.Created))
	}
	return nil
}

// checkDetached returns an error unless signature, binary or armored, equals packets, the
// signatures in the evidence. It always fails if packets is nil, as it is in a report that
// did not come from a verification. signers is used only in the error.
func checkDetached(signature, packets []byte, signers string) error {
	if bytes.HasPrefix(signature, []byte("-----BEGIN")) {
		var err error
		if signature, err = openpgp.Dearmor(signature); err != nil {
			return notVerified("detached signature", err)
		}
	}
	if packets == nil || !bytes.Equal(signature, packets) {
		return notVerified("detached signature", fmt.Errorf("it differs from the signature in the evidence, which is by %s", signers))
	}
	return nil
}
