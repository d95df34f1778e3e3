package evidence

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/openpgp"
)

// Names of the OpenPGP notations with which a signature refers to its evidence. The domain
// is only a namespace, not an address.
const (
	// NotationEvidence is the log's origin and the decision's digest, with a space between them.
	NotationEvidence = "evidence@reprosign.github.io"
	// NotationGround is the decision's [attest.Ground], the reason why it permits signing,
	// such as "quorum".
	NotationGround = "ground@reprosign.github.io"
	// NotationDataDigest is the file's own SHA-512: "sha512:" and hexadecimal digits.
	NotationDataDigest = "data-digest@reprosign.github.io"
	// NotationApproval occurs only in signatures by approval. Its value is a phrase such as
	// "approved by 2 of 3, not rebuilt".
	NotationApproval = "approval@reprosign.github.io"
)

// Reference returns the text by which a signature names its decision: the value of
// [NotationEvidence], and the description of an Authenticode signature.
func Reference(origin string, decision attest.Digest) string { return origin + " " + decision.String() }

func parseReference(text string) (attest.Digest, error) {
	_, digest, _ := strings.Cut(text, " ")
	return attest.ParseDigest(digest)
}

// Notations returns the notations of a signature over a file. origin is the name of the
// log, and sha512 is the file's digest. The signer writes these notations, and the verifier
// computes them again and expects exactly the same bytes.
func Notations(origin string, decision attest.Digest, ground attest.Ground, sha512 attest.Digest512) []openpgp.Notation {
	return []openpgp.Notation{
		{Name: NotationEvidence, Value: Reference(origin, decision)},
		{Name: NotationGround, Value: string(ground)},
		{Name: NotationDataDigest, Value: "sha512:" + sha512.String()},
	}
}

// maxShortOrigin limits the origin in [ShortNotations], in bytes. The hashed part of the signature then
// has at most 249 bytes.
const maxShortOrigin = 100

// ShortNotations returns the notations of a short signature, which only an rpm header may
// have. rpm before 4.17.1 refuses a signature whose hashed part exceeds 255 bytes, and the
// result of [Notations] is too long for that.
//
// A short signature has only [NotationEvidence], with origin cut to 100 bytes. The other
// notations are dispensable, because the decision states its ground and the header's
// digest.
func ShortNotations(origin string, decision attest.Digest) []openpgp.Notation {
	if len(origin) > maxShortOrigin {
		origin = strings.ToValidUTF8(origin[:maxShortOrigin], "") // drops a truncated character
	}
	return []openpgp.Notation{{Name: NotationEvidence, Value: Reference(origin, decision)}}
}

// IsShort reports whether an OpenPGP signature has the form of [ShortNotations]. It does not verify
// the signature.
func IsShort(signature []byte) bool {
	parsed, err := openpgp.ParseSignature(signature)
	return err == nil && len(parsed.Notations) == 1 && parsed.Notations[0].Name == NotationEvidence
}

// ApprovedNotations is like [Notations], but for a signature by approval. digest is the
// digest of the decision d, and sha512 is the SHA-512 that the approval names.
func ApprovedNotations(origin string, digest attest.Digest, d attest.ApprovedDecision, sha512 attest.Digest512) []openpgp.Notation {
	return append(Notations(origin, digest, attest.GroundApproval, sha512), openpgp.Notation{Name: NotationApproval, Value: d.Sentence()})
}

// DecisionNamed returns the digest of the decision that an OpenPGP signature names in its
// notations. It does not verify the signature.
func DecisionNamed(signature []byte) (attest.Digest, error) {
	parsed, err := openpgp.ParseSignature(signature)
	if err != nil {
		return attest.Digest{}, err
	}
	for _, n := range parsed.Notations {
		if n.Name == NotationEvidence {
			return parseReference(n.Value)
		}
	}
	return attest.Digest{}, fmt.Errorf("signature names no decision: it has no notation %s", NotationEvidence)
}

// Decision is like [DecisionNamed], but also accepts an Authenticode signature.
func (s Signature) Decision() (attest.Digest, error) {
	if s.Kind != attest.Authenticode {
		return DecisionNamed(s.Signature)
	}
	parsed, err := authenticode.Open(s.Signature)
	if err != nil {
		return attest.Digest{}, err
	}
	return parseReference(parsed.Description)
}
