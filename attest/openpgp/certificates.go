package openpgp

import (
	"bytes"
	"fmt"
	"slices"
)

// ReadSignature returns a binary signature, which is given as it is or armored by any
// program: with headers such as Version, or with other line ends. It does not check the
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

// SplitKeyring returns the certificates in a keyring, each for [ParseCertificate] or [ParsePublished].
// The keyring consists of binary parts and armored blocks, in any order. A revocation certificate is
// returned as a part of the certificate that it revokes, if the keyring has that certificate.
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

// checkNoStrayText refuses text outside of the armor, which may be a damaged block. The exception is the text
// that gpg puts before a revocation in openpgp-revocs.d, so that nobody uses that file by accident.
// Somebody who has joined the file to a certificate means to use it.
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
