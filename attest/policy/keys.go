package policy

import (
	"encoding/base32"
	"encoding/binary"
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// roleKey is a verifier key of a policy, together with its role.
type roleKey struct {
	role string
	key  attest.VerifierKey
	alg  attest.Algorithm // the required algorithm; for a witness, the key's own, which [Witnesses.Check] checks
	nats string           // the key for logging in to the NATS server; empty if the role has none
}

// Roles that have no NATS key.
const (
	roleLog      = "log"
	roleWitness  = "witness"
	roleAdmin    = "admin"
	roleApprover = "approver"
	roleLink     = "link"
)

// roleKeys returns the verifier keys of all roles in the policy.
func (p Policy) roleKeys() []roleKey {
	list := []roleKey{{roleLog, p.Log.Key, attest.Ed25519, ""}}
	for _, w := range p.Witnesses.Keys {
		list = append(list, roleKey{roleWitness, w.Key, w.Key.Algorithm(), ""})
	}
	for _, k := range p.Admins.Keys {
		list = append(list, roleKey{roleAdmin, k, attest.Ed25519, ""})
	}
	for _, k := range p.Approvers {
		list = append(list, roleKey{roleApprover, k, attest.Ed25519, ""})
	}
	for _, c := range p.Coordinators {
		list = append(list, roleKey{"coordinator", c.Key, attest.ECDSAP256, c.NATS})
	}
	for _, s := range p.Signers {
		list = append(list, roleKey{"signer", s.Key, attest.ECDSAP256, s.NATS})
	}
	for _, b := range p.Publishers {
		list = append(list, roleKey{"publisher", b.Key, attest.Ed25519, b.NATS})
	}
	for _, r := range p.Rebuilders {
		list = append(list, roleKey{"rebuilder", r.Key, attest.Ed25519, r.NATS})
	}
	if !p.LinkKey.IsZero() {
		list = append(list, roleKey{roleLink, p.LinkKey, attest.Ed25519, ""})
	}
	return list
}

// checkKeys refuses a key of the wrong algorithm for its role, a name that occurs twice in one
// role, and a key that occurs twice under any roles and names. NATS keys are Ed25519 keys too,
// so they must also differ from the keys of all roles.
func (p Policy) checkKeys() error {
	names := map[[2]string]bool{}
	keys := map[attest.Digest]string{}
	checkUnique := func(key attest.Digest, holder string) error {
		if other, taken := keys[key]; taken {
			return malformed("%s has the same key as %s", holder, other)
		}
		keys[key] = holder
		return nil
	}
	for _, entry := range p.roleKeys() {
		who := fmt.Sprintf("%s %q", entry.role, clip(entry.key.Name()))
		if entry.key.Algorithm() != entry.alg {
			return malformed("%s: key is %v, expected %v", who, entry.key.Algorithm(), entry.alg)
		}
		// The names of the log and of witnesses follow the C2SP specifications for
		// transparency logs instead.
		if entry.role != roleLog && entry.role != roleWitness {
			if err := attest.CheckName(entry.key.Name()); err != nil {
				return fmt.Errorf("%s: %w", entry.role, err)
			}
		}
		if names[[2]string{entry.role, entry.key.Name()}] {
			return malformed("two keys of role %s are named %q", entry.role, entry.key.Name())
		}
		names[[2]string{entry.role, entry.key.Name()}] = true
		if err := checkUnique(entry.key.Fingerprint(), who); err != nil {
			return err
		}
		// These roles have no NATS key.
		if entry.role == roleLog || entry.role == roleWitness || entry.role == roleAdmin || entry.role == roleApprover || entry.role == roleLink {
			continue
		}
		nkey, err := parseNKey(entry.nats)
		if err != nil {
			return fmt.Errorf("%s: %w", who, err)
		}
		if err := checkUnique(nkey, "the NATS connection of "+who); err != nil {
			return err
		}
	}
	return p.checkMonitors(checkUnique)
}

// A public user nkey, which is NATS's form of a public key, is the base32 encoding of a
// prefix byte, an Ed25519 key and a CRC-16.
const (
	nkeyUser = 20 << 3 // shows as a leading U
	nkeySize = 1 + 32 + 2
)

// parseNKey reads a public user nkey and returns its fingerprint, in the form
// that [attest.VerifierKey.Fingerprint] has for Ed25519 keys.
func parseNKey(s string) (attest.Digest, error) {
	encoding := base32.StdEncoding.WithPadding(base32.NoPadding)
	raw, err := encoding.DecodeString(s)
	if err != nil || len(raw) != nkeySize || raw[0] != nkeyUser || encoding.EncodeToString(raw) != s {
		return attest.Digest{}, malformed("NATS key %q is not a public user nkey (U…)", clip(s))
	}
	body, sum := raw[:nkeySize-2], raw[nkeySize-2:]
	if binary.LittleEndian.Uint16(sum) != crc16(body) {
		return attest.Digest{}, malformed("NATS key %q is mistyped: its checksum does not match", clip(s))
	}
	return attest.SHA256(append([]byte{byte(attest.Ed25519)}, body[1:]...)), nil
}

// crc16 computes CRC-16/XMODEM, the checksum at the end of an nkey.
func crc16(data []byte) uint16 {
	const polynomial = 0x1021
	var crc uint16
	for _, b := range data {
		crc ^= uint16(b) << 8
		for range 8 {
			carry := crc&0x8000 != 0
			crc <<= 1
			if carry {
				crc ^= polynomial
			}
		}
	}
	return crc
}
