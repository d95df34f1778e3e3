package pkcs11

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/keys/cryptoki"
	"github.com/reprosign/reprosign/signer/key"
)

// The values of CKA_EC_PARAMS that mean Ed25519, in DER.
var (
	curveName     = []byte("\x13\x0cedwards25519")
	curveOID      = []byte{0x06, 0x03, 0x2b, 0x65, 0x70}                                     // 1.3.101.112, RFC 8410
	curveOfGnuPG  = []byte{0x06, 0x09, 0x2b, 0x06, 0x01, 0x04, 0x01, 0xda, 0x47, 0x0f, 0x01} // 1.3.6.1.4.1.11591.15.1, on OpenPGP cards
	ed25519Curves = [][]byte{curveName, curveOID, curveOfGnuPG}
)

// The prefixes that may precede the 32 bytes of an Ed25519 key in CKA_EC_POINT. Since
// version 3.1 the standard specifies no prefix; earlier versions were unclear.
var (
	octetString   = []byte{0x04, 0x20}
	bitString     = []byte{0x03, 0x21, 0x00}
	pointPrefixes = [][]byte{nil, octetString, bitString}
)

// absenceLifetime is how long after its start a session is trusted when it finds no key.
// After that, the search is repeated in a new session, because some modules list their keys
// only when they start, or find nothing once their token has been unplugged.
const absenceLifetime = time.Minute

var (
	errNoKey    = errors.New("no private key")
	errStale    = fmt.Errorf("%w: the module no longer finds the key", key.ErrUnavailable)
	errNoPublic = fmt.Errorf("%w: the token does not return its public key; store one public key with the same label and CKA_ID", key.ErrMisconfigured)
)

// object is a private key that can sign.
type object struct {
	handle             uint
	public             crypto.PublicKey
	alwaysAuthenticate bool // each signature requires the PIN
}

// attributes holds an object's attribute values by type. An attribute that the module does
// not return is empty.
type attributes map[uint][]byte

// nameOf returns the attribute that identifies the key with label: CKA_ID if label has the
// form id.HEX, and otherwise CKA_LABEL.
func nameOf(label string) cryptoki.Attribute {
	if digits, ok := strings.CutPrefix(label, "id."); ok {
		if value, err := hex.DecodeString(digits); err == nil && len(value) > 0 {
			return data(ckaID, value)
		}
	}
	return data(ckaLabel, []byte(label))
}

// findKey returns the private key with label, and its public key. It fails if there are
// several, or if the key may not sign. If there is none, the error wraps errNoKey, or is
// errStale if the session may be out of date.
func (s *session) findKey(ctx context.Context, label string) (object, error) {
	// Do not filter by CKA_SIGN or CKA_KEY_TYPE: with them, YubiHSM 2 finds no Ed25519 key.
	found, err := s.find(ctx, ckoPrivateKey, nameOf(label))
	switch {
	case err != nil:
		return object{}, err
	// The session may be out of date: it has found this key before, or it is older than
	// absenceLifetime.
	case len(found) == 0 && (s.found[label] || time.Since(s.began) > absenceLifetime):
		return object{}, errStale // makes the caller retry in a new session
	case len(found) == 0:
		return object{}, fmt.Errorf("%w: token %q has %w %q; check the token, or name the label with key-label in the URI", key.ErrMisconfigured, s.token.Label, errNoKey, label)
	case len(found) > 1:
		return object{}, fmt.Errorf("%w: token %q has several private keys %q; give the others another label, or name the key as id.HEX by its CKA_ID", key.ErrMisconfigured, s.token.Label, label)
	}
	s.found[label] = true
	private, err := s.read(ctx, found[0], ckaSign, ckaAlwaysAuthenticate, ckaKeyType, ckaLabel, ckaID)
	if err != nil {
		return object{}, err
	}
	if bytes.Equal(private[ckaSign], []byte{0}) {
		return object{}, fmt.Errorf("%w: key %q is not permitted to sign (CKA_SIGN)", key.ErrMisconfigured, label)
	}
	public, err := s.findPublic(ctx, found[0], private)
	if err == nil {
		err = key.CheckPublic(public)
	}
	if err != nil {
		return object{}, fmt.Errorf("key %q: %w", label, err)
	}
	return object{handle: found[0], public: public, alwaysAuthenticate: bytes.Equal(private[ckaAlwaysAuthenticate], []byte{1})}, nil
}

// findPublic returns the public key of the private key handle. It first reads the private
// key's own attributes, because some modules have no public key object. It then searches
// for such an object by label and CKA_ID, because other modules return an Ed25519 point
// only there.
func (s *session) findPublic(ctx context.Context, handle uint, private attributes) (crypto.PublicKey, error) {
	var publicTypes []uint
	switch kind := private[ckaKeyType]; {
	case bytes.Equal(kind, ulong(ckkRSA)):
		publicTypes = []uint{ckaModulus, ckaPublicExponent, ckaPublicKeyInfo}
	case bytes.Equal(kind, ulong(ckkECEdwards)):
		publicTypes = []uint{ckaECParams, ckaECPoint, ckaPublicKeyInfo}
	default:
		return nil, fmt.Errorf("%w: neither an Ed25519 nor an RSA key; ECDSA is not supported", key.ErrMisconfigured)
	}
	values, err := s.read(ctx, handle, publicTypes...)
	if err != nil {
		return nil, err
	}
	if public, err := parsePublic(values); !errors.Is(err, errNoPublic) {
		return public, err
	}
	label, id := data(ckaLabel, private[ckaLabel]), data(ckaID, private[ckaID])
	// Search by both attributes, and then by each alone. Skip a search that needs an
	// attribute which the private key lacks, and accept only a unique match.
	for _, wanted := range []template{{label, id}, {id}, {label}} {
		if slices.ContainsFunc(wanted, func(a cryptoki.Attribute) bool { return len(a.Value) == 0 }) {
			continue
		}
		found, err := s.find(ctx, ckoPublicKey, wanted...)
		if err != nil {
			return nil, err
		}
		if len(found) == 1 {
			if values, err = s.read(ctx, found[0], publicTypes...); err != nil {
				return nil, err
			}
			return parsePublic(values)
		}
	}
	return nil, errNoPublic
}

// parsePublic returns the public key in values: an Ed25519 point, an RSA modulus and
// exponent, or else CKA_PUBLIC_KEY_INFO. It returns errNoPublic if there is none.
func parsePublic(values attributes) (crypto.PublicKey, error) {
	curve, point := values[ckaECParams], values[ckaECPoint]
	if len(curve) > 0 && !contains(ed25519Curves, curve) {
		return nil, fmt.Errorf("%w: its curve is not Ed25519", key.ErrMisconfigured)
	}
	if start := len(point) - ed25519.PublicKeySize; start >= 0 && contains(pointPrefixes, point[:start]) {
		return ed25519.PublicKey(point[start:]), nil
	}
	n, e := new(big.Int).SetBytes(values[ckaModulus]), new(big.Int).SetBytes(values[ckaPublicExponent])
	if n.Sign() > 0 && e.Sign() > 0 && e.BitLen() < 32 {
		return &rsa.PublicKey{N: n, E: int(e.Int64())}, nil
	}
	if public, err := x509.ParsePKIXPublicKey(values[ckaPublicKeyInfo]); err == nil {
		return public, nil
	}
	return nil, errNoPublic
}

func contains(list [][]byte, value []byte) bool {
	return slices.ContainsFunc(list, func(v []byte) bool { return bytes.Equal(v, value) })
}

// find returns the handles of objects of class that have the wanted attributes.
func (s *session) find(ctx context.Context, class uint, wanted ...cryptoki.Attribute) ([]uint, error) {
	a, err := s.call(ctx, "searching for a key", cryptoki.Request{Call: cryptoki.Find, Template: append(template{number(ckaClass, class)}, wanted...)})
	return a.Objects, err
}

// read returns an object's attributes of the given types. It requests them one at a time,
// because many modules return none if one is missing.
func (s *session) read(ctx context.Context, handle uint, types ...uint) (attributes, error) {
	values := attributes{}
	for _, t := range types {
		a, err := s.call(ctx, "reading a key", cryptoki.Request{Call: cryptoki.Read, Object: handle, Attribute: t})
		if err != nil && !hasCode(err, ckrAttributeTypeInvalid, ckrAttributeSensitive) {
			return nil, err
		}
		values[t] = a.Data
	}
	return values, nil
}
