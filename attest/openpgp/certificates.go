package openpgp

import (
	"bytes"
	"fmt"
	"strings"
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

// SplitKeyring returns the certificates in a keyring, each for [ParseCertificate]. The
// keyring is binary, or consists of armored blocks.
func SplitKeyring(data []byte) ([][]byte, error) {
	if len(data) > MaxKeyring {
		return nil, fmt.Errorf("splitting keyring: %w", malformed("%d bytes, at most %d allowed", len(data), MaxKeyring))
	}
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("-----BEGIN")) {
		return splitPackets(data)
	}
	end := armorLine("END", blockCertificate)
	var all [][]byte
	for block := range strings.SplitAfterSeq(string(data), end) {
		if strings.TrimSpace(block) == "" {
			continue
		}
		binary, err := decodeArmor(blockCertificate, []byte(block), MaxKeyring)
		if err != nil {
			return nil, fmt.Errorf("splitting keyring: %w", err)
		}
		more, err := splitPackets(binary)
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
	return all, nil
}

// splitPackets begins a certificate at each primary key.
func splitPackets(data []byte) ([][]byte, error) {
	var all [][]byte
	for len(data) > 0 {
		p, rest, err := readPacket(data)
		if err != nil {
			return nil, fmt.Errorf("splitting keyring: %w", err)
		}
		packet := data[:len(data)-len(rest)]
		if p.tag == tagPublicKey || all == nil {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], packet...)
		data = rest
	}
	return all, nil
}
