package signingkey

import (
	"crypto"
	"fmt"
	"slices"
)

// Uses lists the keys in a signer's settings by their purpose. No key may be in both lists:
// firmware trusts a Secure Boot key for many years, so that key must sign nothing but EFI
// programs.
//
// [Uses.CheckOpenPGP] and [Uses.CheckSecureBoot] compare a key's ID in the device, which
// works even if a certificate file is missing. They also compare the public key, unless it
// is nil, because a device may have several IDs for one key.
type Uses struct{ OpenPGP, SecureBoot []Key }

// CheckOpenPGP returns an error if the key must not be used for OpenPGP, because it is a
// Secure Boot key.
func (u Uses) CheckOpenPGP(id string, public crypto.PublicKey) error {
	for _, k := range u.SecureBoot {
		c, err := ReadX509(k.File)
		hasSameKey := err == nil && c.HasKey(public)
		if k.ID == id || hasSameKey {
			return fmt.Errorf("key %q belongs to %s for Secure Boot, and signs nothing else; choose another key", id, k.File)
		}
	}
	return nil
}

// CheckSecureBoot returns an error if the key must not be used for Secure Boot, because it
// is an OpenPGP key.
func (u Uses) CheckSecureBoot(id string, public crypto.PublicKey) error {
	for _, k := range u.OpenPGP {
		c, err := Read(k.File)
		hasSameKey := err == nil && samePublic(c.Certificate().SigningKey(), public)
		if k.ID == id || hasSameKey {
			return fmt.Errorf("key %q belongs to the OpenPGP certificate %s; Secure Boot requires a key that signs nothing else", id, k.File)
		}
	}
	return nil
}

// Has reports whether a key in either list has a readable certificate with this
// fingerprint.
func (u Uses) Has(fingerprint string) bool {
	return slices.ContainsFunc(slices.Concat(u.OpenPGP, u.SecureBoot), func(k Key) bool {
		found, err := Fingerprint(k.File)
		return err == nil && found == fingerprint
	})
}

func samePublic(a, b crypto.PublicKey) bool {
	comparer, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && comparer.Equal(b)
}
