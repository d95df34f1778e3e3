package indexformat

import (
	"bytes"
	"crypto"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
)

// Signature describes one of the signatures over an index, such as InRelease or Release.gpg
// for apt. Its functions pass a signature as a binary OpenPGP packet; only Encode produces
// the form that is stored in a file.
type Signature struct {
	scheme

	// Path returns the path of the signature file, given the path of the index file.
	Path func(index string) string
	// Encode returns the content of the signature file for an index with the given content.
	// If there are several signers, packet is the concatenation of their packets.
	Encode func(content, packet []byte) ([]byte, error)
}

// scheme holds the functions that create, parse and verify one kind of signature.
type scheme struct {
	kind attest.SignatureKind
	// Sign signs the content of an index file, and returns the signature packet.
	Sign func(*openpgp.Certificate, crypto.Signer, []byte, openpgp.Options) ([]byte, error)
	// Parse parses a signature without verifying it. It rejects a signature of another
	// kind.
	Parse func(packet []byte) (*openpgp.Signature, error)
	// Verify verifies a signature over an index file.
	Verify func(c *openpgp.Certificate, packet, content []byte) (*openpgp.Signature, error)
}

var (
	cleartext = scheme{attest.Cleartext, openpgp.SignText, openpgp.ParseTextSignature, openpgp.VerifyText}
	detached  = scheme{attest.DetachedBinary, openpgp.SignBytes, openpgp.ParseSignature, verifyBytes}
)

func verifyBytes(c *openpgp.Certificate, packet, content []byte) (*openpgp.Signature, error) {
	return openpgp.Verify(c, packet, bytes.NewReader(content))
}

// Kind returns the name of the signature in statements and evidence.
func (s Signature) Kind() attest.SignatureKind { return s.kind }

// Kinds returns the kinds of [Format.Signatures].
func (f *Format) Kinds() []attest.SignatureKind {
	kinds := make([]attest.SignatureKind, len(f.Signatures))
	for i, s := range f.Signatures {
		kinds[i] = s.kind
	}
	return kinds
}

// HasSignatureFiles reports whether clients verify a file FILE.sig beside each package.
func (f *Format) HasSignatureFiles() bool { return f.ClientsVerifyPackages && !f.SignerReadsPackages }

// HasCleartext reports whether one of the signatures contains the index, as InRelease does.
func (f *Format) HasCleartext() bool { return slices.Contains(f.Kinds(), attest.Cleartext) }

// Unwrap returns the index contained in file, which is the file as clients download it. If
// file is a cleartext signed message, such as InRelease, Unwrap also returns the signature,
// without verifying it. Otherwise packet is nil.
func (f *Format) Unwrap(file []byte) (content, packet []byte, err error) {
	if !f.HasCleartext() || !bytes.HasPrefix(file, []byte("-----BEGIN PGP SIGNED MESSAGE-----")) {
		return file, nil, nil
	}
	return openpgp.DecodeCleartext(file)
}
