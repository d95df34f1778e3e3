package pkcs11

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/reprosign/reprosign/internal/keys/cryptoki"
	"github.com/reprosign/reprosign/signer/key"
)

// KeyType is a type of key that [Device.Generate] creates.
type KeyType string

// The types of keys.
const (
	Ed25519 KeyType = "Ed25519"
	RSA2048 KeyType = "RSA-2048" // for Secure Boot
	RSA4096 KeyType = "RSA-4096"
)

var rsaBits = map[KeyType]uint{RSA2048: 2048, RSA4096: 4096}

// Generate creates a signing key in the token that cannot be extracted, and returns its
// public key. If the token already has a usable key with this id, even of another type,
// Generate keeps that key and returns its public key.
func (d *Device) Generate(ctx context.Context, id string, t KeyType) (crypto.PublicKey, error) {
	bits, isRSA := rsaBits[t]
	if t != Ed25519 && !isRSA {
		return nil, fmt.Errorf("%w: key type %q, expected %s, %s or %s", key.ErrMisconfigured, t, Ed25519, RSA2048, RSA4096)
	}
	return d.ensure(ctx, id, func(ctx context.Context, s *session, labelAndID template) error {
		generate := func(mechanism, kind uint, parameters ...cryptoki.Attribute) error {
			doing := fmt.Sprintf("generating the %s key %q", t, id)
			request := cryptoki.Request{
				Call: cryptoki.Generate, Mechanism: mechanism,
				Public:   slices.Concat(publicTemplate(kind), labelAndID, parameters),
				Template: slices.Concat(privateTemplate(kind), otherUses, labelAndID),
			}
			_, err := s.call(ctx, doing, request)
			if hasCode(err, ckrAttributeTypeInvalid) {
				// AWS CloudHSM does not list this attribute. The other uses stay forbidden.
				request.Template = slices.DeleteFunc(request.Template, func(a cryptoki.Attribute) bool { return a.Type == ckaSignRecover })
				_, err = s.call(ctx, doing, request)
			}
			return err
		}
		if isRSA {
			return generate(ckmRSAKeyPairGen, ckkRSA, number(ckaModulusBits, bits), data(ckaPublicExponent, []byte{1, 0, 1}))
		}
		return withEitherCurve(func(curve cryptoki.Attribute) error { return generate(ckmECEdwardsKeyPairGen, ckkECEdwards, curve) })
	})
}

// Import stores an ed25519.PrivateKey or an *rsa.PrivateKey in the token, as a signing key
// that cannot be extracted. It does nothing if the token already has this key under id, and
// returns an error if it has a different key.
func (d *Device) Import(ctx context.Context, id string, private crypto.Signer) error {
	if err := key.CheckPublic(private.Public()); err != nil {
		return err
	}
	held, err := d.ensure(ctx, id, func(ctx context.Context, s *session, labelAndID template) error {
		return s.importKey(ctx, fmt.Sprintf("importing key %q", id), labelAndID, private)
	})
	if err == nil && !key.SamePublic(held, private.Public()) {
		return fmt.Errorf("%w: the token has another key with the label %q; choose another id", key.ErrMisconfigured, d.config.URI.label(id))
	}
	return err
}

// ensure returns the public key of the key id. If the key does not exist, it first calls
// create in a writable session, with a template that holds the label and an unused CKA_ID.
// It does not create a key whose label has the form id.HEX, which names an existing key by
// its CKA_ID.
func (d *Device) ensure(ctx context.Context, id string, create func(context.Context, *session, template) error) (crypto.PublicKey, error) {
	// Look in a read-only session first, because a token with existing keys may permit no
	// other kind.
	o, err := d.lookUp(ctx, id)
	label := d.config.URI.label(id)
	// Create nothing if the key exists, if the lookup failed for another reason, or if
	// the label has the form id.HEX.
	if !errors.Is(err, errNoKey) || nameOf(label).Type != ckaLabel {
		return o.public, err
	}
	o, err = runInSession(ctx, d, true, func(ctx context.Context, s *session) (object, error) {
		// Look again, because this function is retried if the response to create is lost.
		if o, err := s.findKey(ctx, label); !errors.Is(err, errNoKey) {
			return o, err
		}
		o, err := s.addKey(ctx, label, create)
		return o, s.adviseOnModule(err)
	})
	return o.public, err
}

// addKey calls create to make a key with label and an unused CKA_ID, and returns the new
// key.
func (s *session) addKey(ctx context.Context, label string, create func(context.Context, *session, template) error) (object, error) {
	unused, err := s.unusedID(ctx)
	if err != nil {
		return object{}, err
	}
	if err := create(ctx, s, template{nameOf(label), unused}); errors.Is(err, key.ErrMisconfigured) {
		return object{}, fmt.Errorf("%w; create the key with the vendor's tool, with the label %q", err, label)
	} else if err != nil {
		return object{}, err
	}
	return s.findKey(ctx, label)
}

// unusedID returns a random, nonzero CKA_ID of two bytes that no private key has. For any
// other length a YubiHSM 2 needs a further object, and the right to store it.
func (s *session) unusedID(ctx context.Context) (cryptoki.Attribute, error) {
	for range 16 {
		id := data(ckaID, make([]byte, 2))
		rand.Read(id.Value)
		// Make the ID nonzero, because a YubiHSM 2 treats 0 as unset.
		id.Value[0] |= 0x40
		if found, err := s.find(ctx, ckoPrivateKey, id); err != nil || len(found) == 0 {
			return id, err
		}
	}
	return cryptoki.Attribute{}, fmt.Errorf("%w: the token has no unused CKA_ID", key.ErrMisconfigured)
}

func (s *session) importKey(ctx context.Context, doing string, labelAndID template, private crypto.Signer) error {
	create := func(parts ...template) error {
		_, err := s.call(ctx, doing, cryptoki.Request{Call: cryptoki.Create, Template: slices.Concat(append(parts, labelAndID)...)})
		return err
	}
	createPrivate := func(kind uint, values template) error {
		err := create(privateTemplate(kind), values, otherUses)
		if hasCode(err, ckrAttributeTypeInvalid) {
			// YubiHSM 2 refuses even the mention of uses that a type of key does not have.
			err = create(privateTemplate(kind), values)
		}
		return err
	}
	switch private := private.(type) {
	case ed25519.PrivateKey:
		return withEitherCurve(func(curve cryptoki.Attribute) error {
			// Store the public key first, so that an interruption leaves no private key
			// without it. A token that derives the public key from the private key refuses
			// this with key.ErrMisconfigured. Ignore that error, the only one for which
			// needsNewSession is false.
			point := data(ckaECPoint, slices.Concat(octetString, private[ed25519.SeedSize:]))
			// Store the public key first, so that an interruption leaves no private key
			// without it. A token that derives the public key from the private key
			// refuses this with key.ErrMisconfigured. Ignore that error; needsNewSession
			// is true for all others.
			if err := create(publicTemplate(ckkECEdwards), template{curve, point}); needsNewSession(err) {
				return err
			}
			return createPrivate(ckkECEdwards, template{curve, data(ckaValue, private.Seed())})
		})
	case *rsa.PrivateKey:
		private.Precompute()
		if len(private.Primes) != 2 || private.Validate() != nil {
			return fmt.Errorf("%w: %s: not a valid RSA key with two primes", key.ErrMisconfigured, doing)
		}
		return createPrivate(ckkRSA, template{
			data(ckaModulus, private.N.Bytes()), data(ckaPublicExponent, big.NewInt(int64(private.E)).Bytes()),
			data(ckaPrivateExponent, private.D.Bytes()), data(ckaPrime1, private.Primes[0].Bytes()), data(ckaPrime2, private.Primes[1].Bytes()),
			data(ckaExponent1, private.Precomputed.Dp.Bytes()), data(ckaExponent2, private.Precomputed.Dq.Bytes()),
			data(ckaCoefficient, private.Precomputed.Qinv.Bytes()),
		})
	default:
		return fmt.Errorf("%w: %s: private key of type %T", key.ErrMisconfigured, doing, private)
	}
}

// withEitherCurve calls create with Ed25519 identified by its name, and if the token
// rejects that, by its OID. The standard allows both. YubiHSM 2 accepts only the name, and
// some other modules only the OID.
func withEitherCurve(create func(curve cryptoki.Attribute) error) error {
	err := create(data(ckaECParams, curveName))
	if hasCode(err, ckrCurveNotSupported, ckrDomainParamsInvalid, ckrAttributeValueInvalid, ckrTemplateInconsistent) {
		err = create(data(ckaECParams, curveOID))
	}
	return err
}

func publicTemplate(kind uint) template {
	return template{
		number(ckaClass, ckoPublicKey), number(ckaKeyType, kind), yes(ckaToken), no(ckaPrivate),
		yes(ckaVerify), no(ckaEncrypt), no(ckaWrap),
	}
}

func privateTemplate(kind uint) template {
	return template{
		number(ckaClass, ckoPrivateKey), number(ckaKeyType, kind), yes(ckaToken), yes(ckaPrivate),
		yes(ckaSensitive), no(ckaExtractable), yes(ckaSign), no(ckaDerive),
	}
}

// otherUses turns off the uses that SoftHSM 2 and other tokens allow a private key by
// default.
var otherUses = template{no(ckaDecrypt), no(ckaUnwrap), no(ckaSignRecover)}
