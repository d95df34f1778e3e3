package openpgp

import (
	"bytes"
	"slices"

	pgp "github.com/ProtonMail/go-crypto/openpgp/packet"
)

// Joined is a certificate with any number of subkeys. Clients need this form, because rpm 4
// keeps only one certificate for each primary key, and ignores a second one.
type Joined struct {
	certPackets
	key publicKey // the primary key
}

// Join returns one certificate for each primary key, in the order of their first occurrence
// in list. That certificate has the user ids, subkeys and signatures of all certificates in
// list with this primary key.
func Join(list ...*Published) []*Joined {
	var all []*Joined
	for _, p := range list {
		key := p.certificate.primary
		i := slices.IndexFunc(all, func(j *Joined) bool { return j.key.fingerprint == key.fingerprint })
		if i < 0 {
			all = append(all, &Joined{p.clone(), key})
			continue
		}
		all[i].mergeFrom(p.certPackets)
		for _, subkey := range p.subkeys {
			all[i].addSubkey(subkey)
		}
	}
	return all
}

// AddSubkeys adds the subkeys that j's primary key has in keyring, binary or armored,
// except those whose fingerprints are in except. It includes subkeys of any use, even if
// they are expired or revoked. The keyring is not trusted: signatures that do not verify
// are omitted, and so is a subkey without a valid signature. Keys and keyrings that cannot
// be parsed are ignored.
func (j *Joined) AddSubkeys(keyring []byte, except ...string) {
	for _, other := range splitCertificates(keyring) {
		if !bytes.Equal(other.primary.body, j.primary.body) {
			continue
		}
		for _, subkey := range other.subkeys {
			key, err := parseWithGoCrypto[*pgp.PublicKey](subkey.raw)
			if err != nil || slices.Contains(except, fingerprintOf(key)) {
				continue
			}
			subkey.signatures = slices.DeleteFunc(subkey.signatures, func(s packet) bool { return !j.bindsOrRevokes(key, s) })
			if len(subkey.signatures) > 0 {
				j.addSubkey(subkey)
			}
		}
	}
}

// bindsOrRevokes reports whether signature is a valid binding or revocation of subkey by
// j's primary key.
func (j *Joined) bindsOrRevokes(subkey *pgp.PublicKey, signature packet) bool {
	primary, s, err := toGoCryptoPair(j.key, signature.raw)
	if err != nil {
		return false
	}
	if s.SigType == pgp.SigTypeSubkeyRevocation {
		return primary.VerifySubkeyRevocationSignature(s, subkey) == nil
	}
	return s.SigType == pgp.SigTypeSubkeyBinding && primary.VerifyKeySignature(subkey, s) == nil
}

// addSubkey adds a subkey, or its new signatures. It keeps the subkeys sorted by their
// bytes. These begin with the version and the creation time, so within a version the oldest
// subkey comes first.
func (j *Joined) addSubkey(subkey part) {
	i, found := slices.BinarySearchFunc(j.subkeys, subkey, func(a, b part) int { return bytes.Compare(a.body, b.body) })
	if !found {
		j.subkeys = slices.Insert(j.subkeys, i, part{packet: subkey.packet})
	}
	j.subkeys[i].mergeFrom(subkey)
}

// Fingerprint returns the fingerprint of the primary key.
func (j *Joined) Fingerprint() string { return j.key.fingerprint.String() }

// Binary returns the certificate without armor.
func (j *Joined) Binary() []byte { return j.encode() }

// Armor returns [Joined.Binary] in armored form. The result is always the same.
func (j *Joined) Armor() []byte { return encodeArmor(blockCertificate, j.encode()) }
