package signer

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/promise"
)

// order describes one signature completely. It is plain data, so the code that checks a
// request and creates orders never signs with a key of the device. Equal orders give equal
// signatures.
type order struct {
	name        string // what is signed, for error messages
	certificate string // the fingerprint of the certificate that signs
	kind        attest.SignatureKind
	// promise is the record that the signer stores on disk before it signs. It holds the
	// SHA-512 of the signed bytes, and the decision that the signature names. If the same
	// bytes were decided before, that can be an older decision than the one in the request.
	promise promise.Promise
	// created is the time of that decision, and also the time of the signature.
	created attest.Time
	// notations tell the reader of an OpenPGP signature where its evidence is.
	notations []openpgp.Notation
	// logged is true if the log already reports the signature. That happens when a request reaches this
	// signer after another signer has answered it.
	logged bool

	// Exactly one of these three fields is set. It is the content to sign.
	file    *hashedFile
	index   []byte // the whole file of a repository index
	program *efiProgram
}

// hashedFile is a file that the signer never sees. The state of SHA-512 after the file's last byte is
// enough for an OpenPGP signature. Package openpgp compares the state with the promised SHA-512.
type hashedFile struct {
	state attest.State
	size  int64
}

// efiProgram is the content of a Secure Boot signature.
type efiProgram struct {
	digest      attest.Digest // the program's Authenticode digest
	description string        // tells the reader where the evidence is
}

// cacheKey returns the key of the signature in the [signatureCache]: its certificate, the
// digest of the signed bytes, its decision and its kind.
func (o order) cacheKey() string {
	return o.certificate + string(o.promise.SHA512[:]) + string(o.promise.Decision.Statement[:]) + string(o.kind)
}

// signWithKey makes the signature that o describes with the certificate's key in the
// device.
//
// IMPORTANT: this is the only function of a running signer that uses a key of the device,
// and it checks no permission. Only step 3 of [Signer.execute] may lead here.
// TestOnlyListedFunctionsUseADeviceKey enforces both rules.
func signWithKey(ctx context.Context, certificate signatory, o order) ([]byte, error) {
	switch c := certificate.(type) {
	case Certificate:
		deviceKey := key.Signer(ctx, c.Key)
		options := openpgp.Options{Created: o.created.Time(), Notations: o.notations}
		switch {
		case o.kind == attest.DetachedBinary && o.file != nil:
			return openpgp.SignState(c.Certificate, deviceKey, o.file.state, uint64(o.file.size), o.promise.SHA512, options)
		case o.kind == attest.DetachedBinary && o.index != nil:
			return openpgp.SignBytes(c.Certificate, deviceKey, o.index, options)
		case o.kind == attest.Cleartext && o.index != nil:
			return openpgp.SignText(c.Certificate, deviceKey, o.index, options)
		}
	case secureBoot:
		if o.kind == attest.Authenticode && o.program != nil {
			return authenticode.Sign(c.certificate, key.SHA256Signer(ctx, c.key), o.program.digest, o.program.description)
		}
	}
	return nil, refusal(bus.KindInternal, "certificate %s cannot make a signature of kind %q over this content", o.certificate, o.kind)
}
