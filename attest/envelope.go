package attest

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/reprosign/reprosign/attest/canonical"
)

// Payload types of envelopes.
const (
	// StatementType is the payload type of every in-toto statement.
	StatementType = "application/vnd.in-toto+json"
	// PolicyType is the payload type of policies.
	PolicyType = "application/vnd.reprosign.policy+json"
)

// Limits of envelopes.
const (
	// MaxPayload is the size limit of a payload in bytes. The largest decision has about
	// 570 KiB.
	MaxPayload = 640 << 10
	// MaxEnvelope is the size limit of an encoded envelope in bytes: the payload in base64
	// and the signatures.
	MaxEnvelope = MaxPayload/3*4 + 64<<10
	// MaxSignatures is the largest number of signatures in an envelope. Only policies and
	// approvals have more than one.
	MaxSignatures = 64

	maxKeyID     = 320 // the longest verifier key
	maxSignature = 256
)

// Envelope is a DSSE envelope: a payload, its type and signatures over both
// (https://github.com/secure-systems-lab/dsse, protocol version 1).
type Envelope struct {
	Payload     []byte      `json:"payload"`
	PayloadType string      `json:"payloadType"`
	Signatures  []Signature `json:"signatures"`
}

// Signature is one signature in an envelope. KeyID tells people which key made it.
// Verification ignores it.
type Signature struct {
	KeyID string `json:"keyid,omitzero"`
	Sig   []byte `json:"sig"`
}

// ErrSignatureCount says that an envelope does not have exactly one signature, although
// its statement has one author.
var ErrSignatureCount = errors.New("envelope must carry exactly one signature")

// ParseEnvelope reads an envelope in canonical JSON. It verifies no signature.
func ParseEnvelope(data []byte) (*Envelope, error) {
	var e Envelope
	if err := canonical.Read(data, MaxEnvelope, e.Walk); err != nil {
		return nil, fmt.Errorf("parsing envelope: %w", err)
	}
	if err := e.Check(); err != nil {
		return nil, fmt.Errorf("parsing envelope: %w", err)
	}
	return &e, nil
}

// Check returns nil if the envelope is well-formed, else an error that wraps
// [ErrMalformed]. [ParseEnvelope] calls it. Call it yourself for an envelope that was
// read as a part of another document.
func (e *Envelope) Check() error {
	if len(e.Payload) == 0 || len(e.Payload) > MaxPayload {
		return malformed("payload of %d bytes, 1 to %d allowed", len(e.Payload), MaxPayload)
	}
	if e.PayloadType != StatementType && e.PayloadType != PolicyType {
		return malformed("payload type %q", clip(e.PayloadType))
	}
	if len(e.Signatures) == 0 || len(e.Signatures) > MaxSignatures {
		return malformed("%d signatures, 1 to %d allowed", len(e.Signatures), MaxSignatures)
	}
	for _, s := range e.Signatures {
		if len(s.Sig) == 0 || len(s.Sig) > maxSignature {
			return malformed("signature of %d bytes, 1 to %d allowed", len(s.Sig), maxSignature)
		}
		if len(s.KeyID) > maxKeyID || !isPrintableASCII(s.KeyID) {
			return malformed("keyid is longer than %d bytes or not printable ASCII", maxKeyID)
		}
	}
	return nil
}

// Encode returns the envelope in canonical JSON, for [ParseEnvelope]. It fails if
// [Envelope.Check] does.
func (e *Envelope) Encode() ([]byte, error) {
	if err := e.Check(); err != nil {
		return nil, fmt.Errorf("encoding envelope: %w", err)
	}
	const usualOverhead = 1024 // bytes for the payload type and a few signatures
	return canonical.Append(make([]byte, 0, base64.StdEncoding.EncodedLen(len(e.Payload))+usualOverhead), e.Walk)
}

// Walk reads or writes the envelope as a part of a larger message; see package
// canonical. After reading, call [Envelope.Check].
func (e *Envelope) Walk(w *canonical.Walk) {
	w.Base64(`{"payload":`, &e.Payload)
	canonical.Word(w, `,"payloadType":`, &e.PayloadType)
	canonical.List(w, `,"signatures":`, &e.Signatures, func(s *Signature) {
		w.Text(`{`)
		if w.Has(`"keyid":`, `""`, s.KeyID != "") {
			canonical.Word(w, "", &s.KeyID)
			w.Text(`,`)
		}
		w.Base64(`"sig":`, &s.Sig)
		w.Text(`}`)
	})
	w.Text(`}`)
}

// Digest returns the digest of the statement in the envelope: the SHA-256 of the payload.
func (e *Envelope) Digest() Digest { return SHA256(e.Payload) }

// PAE returns the bytes that are signed: the DSSE pre-authentication encoding.
func (e *Envelope) PAE() []byte {
	return e.appendPAE(make([]byte, 0, len("DSSEv1   ")+20+len(e.PayloadType)+len(e.Payload)))
}

func (e *Envelope) appendPAE(b []byte) []byte { return append(e.appendHead(b), e.Payload...) }

// PAEDigest returns the SHA-256 of [Envelope.PAE].
func (e *Envelope) PAEDigest() Digest {
	h := sha256.New()
	h.Write(e.appendHead(nil))
	h.Write(e.Payload)
	return Digest(h.Sum(nil))
}

// appendHead appends the part of [Envelope.PAE] that comes before the payload.
func (e *Envelope) appendHead(b []byte) []byte {
	b = append(b, "DSSEv1 "...)
	b = strconv.AppendInt(b, int64(len(e.PayloadType)), 10)
	b = append(b, ' ')
	b = append(b, e.PayloadType...)
	b = append(b, ' ')
	b = strconv.AppendInt(b, int64(len(e.Payload)), 10)
	return append(b, ' ')
}

// Verify returns nil if the envelope has exactly one signature and key made it. Errors
// wrap [ErrSignatureCount] or [ErrBadSignature].
func (e *Envelope) Verify(key VerifierKey) error {
	if len(e.Signatures) != 1 {
		return fmt.Errorf("%w, has %d", ErrSignatureCount, len(e.Signatures))
	}
	return key.Verify(e.PAE(), e.Signatures[0].Sig)
}

// SignedBy returns the given keys that signed the envelope, in the order of keys. It is for
// policies and approvals, which several people sign.
func (e *Envelope) SignedBy(keys []VerifierKey) []VerifierKey {
	pae := e.PAE()
	var by []VerifierKey
	for _, k := range keys {
		for _, s := range e.Signatures {
			if k.Verify(pae, s.Sig) == nil {
				by = append(by, k)
				break
			}
		}
	}
	return by
}

// AddSignature adds a signature by key. After an error the envelope is unchanged.
func (e *Envelope) AddSignature(key SigningKey) error {
	sig, err := key.Sign(e.PAE())
	if err != nil {
		return err
	}
	more := *e
	more.Signatures = append(slices.Clip(e.Signatures), Signature{KeyID: key.String(), Sig: sig})
	if err := more.Check(); err != nil {
		return fmt.Errorf("adding signature: %w", err)
	}
	*e = more
	return nil
}

// Seal puts payload into an envelope and signs it with key. For statements, call their
// own Seal method.
func Seal(payloadType string, payload []byte, key SigningKey) (*Envelope, error) {
	e := &Envelope{Payload: payload, PayloadType: payloadType}
	sig, err := key.Sign(e.PAE())
	if err != nil {
		return nil, err
	}
	e.Signatures = []Signature{{Sig: sig}}
	if err := e.Check(); err != nil {
		return nil, fmt.Errorf("sealing: %w", err)
	}
	return e, nil
}

// PredicateType returns the predicate type in a statement's payload, or "" if there is
// none. Use it only to choose a Parse function, which checks the whole payload.
func PredicateType(payload []byte) string {
	// Quotes inside a JSON string are escaped, so this text can only be the name of a member. The
	// predicate may have a member of the same name, but the statement's own member comes last.
	const member = `,"predicateType":"`
	at := bytes.LastIndex(payload, []byte(member))
	if at < 0 {
		return ""
	}
	value, _, _ := bytes.Cut(payload[at+len(member):], []byte(`"`))
	return string(value)
}
