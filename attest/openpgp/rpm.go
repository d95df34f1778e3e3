package openpgp

import (
	"fmt"
	"slices"
)

// CheckRPM returns an error if a self-signature has a critical subpacket other than the
// creation time, the issuer or the key flags. rpm 4.18 refuses to import certificates with
// such subpackets, although other programs accept them. Only the holder of the primary key
// can remove the critical marks, by replacing the self-signature. Adding a newer one is not
// enough, because CheckRPM checks them all.
func (c *Certificate) CheckRPM() error {
	p, err := readParts(c.raw)
	if err != nil {
		return err
	}
	for _, part := range slices.Concat(p.userIDs, p.subkeys) {
		for _, signature := range part.signatures {
			b, err := parseBody(signature.body)
			if err != nil {
				return err
			}
			list, err := readSubpackets(b.hashed)
			if err != nil {
				return err
			}
			for _, sub := range list {
				understood := sub.kind == subCreationTime || sub.kind == subIssuer || sub.kind == subKeyFlags
				if sub.critical && !understood {
					return fmt.Errorf("rpm cannot import certificate %s: a self-signature has a critical subpacket of type %d", c.PrimaryFingerprint(), sub.kind)
				}
			}
		}
	}
	return nil
}

// IsRSA reports whether an RSA key made the signature. rpm stores RSA signatures under a
// separate header tag.
func (s *Signature) IsRSA() bool { return s.body.id == algorithmRSA }
