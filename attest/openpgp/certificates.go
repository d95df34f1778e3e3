package openpgp

import (
	"bytes"
	"fmt"
	"slices"
)

// ReadSignature returns the binary form of a signature that may be armored. Unlike
// [Dearmor], it accepts the armor of other programs, with headers such as Version or with
// other line ends. It returns data unchanged if it is not armored, and does not check the
// signature itself.
func ReadSignature(data []byte) ([]byte, error) {
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("-----BEGIN")) {
		return data, nil
	}
	signature, err := decodeArmor(blockSignature, data, MaxSignature)
	if err != nil {
		return nil, fmt.Errorf("removing armor from OpenPGP signature: %w", err)
	}
	return signature, nil
}

// SplitKeyring splits a keyring into binary certificates for [ParseCertificate] or
// [ParsePublished]. The keyring may consist of binary parts and armored blocks, in any
// order. A revocation certificate, which is a lone signature, is appended to the
// certificate of the key that it names as its issuer, if the keyring has that certificate.
func SplitKeyring(data []byte) ([][]byte, error) {
	all, err := splitKeyring(data, MaxKeyring)
	if err != nil {
		return nil, fmt.Errorf("splitting keyring: %w", err)
	}
	return all, nil
}

func splitKeyring(data []byte, limit int) ([][]byte, error) {
	if len(data) > limit {
		return nil, malformed("%d bytes, at most %d allowed", len(data), limit)
	}
	sections, err := readSections(data)
	if err != nil {
		return nil, err
	}
	if err := checkNoStrayText(sections); err != nil {
		return nil, err
	}
	var all [][]byte
	for _, group := range groupCertificates(sections) {
		var certificate []byte
		for _, p := range group {
			certificate = append(certificate, p.raw...)
		}
		all = append(all, certificate)
	}
	return all, nil
}

// checkNoStrayText rejects text outside of armored blocks, because it may be a damaged
// block. It allows text before a block that holds only a key revocation, provided that the
// keyring also has a certificate. gpg puts such text into the files in openpgp-revocs.d to
// prevent their accidental use, and joining one with a certificate shows the intent to use
// it.
func checkNoStrayText(sections []section) error {
	hasCertificate := slices.ContainsFunc(sections, func(s section) bool { return slices.ContainsFunc(s.packets, isPrimaryKey) })
	for _, s := range sections {
		if bytes.Contains(s.text, []byte(armorLine("BEGIN", blockPrivate))) {
			return errSecretKey
		}
		isJoinedRevocation := hasCertificate && len(s.packets) == 1 && isKeyRevocation(s.packets[0])
		if len(s.text) > 0 && !isJoinedRevocation {
			return malformed("text outside of an armored block %q", blockCertificate)
		}
	}
	return nil
}
