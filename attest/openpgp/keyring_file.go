package openpgp

import (
	"errors"
	"fmt"
	"slices"
)

// readKeyring cuts a keyring into certificates, and verifies nothing. Like gpg, it merges
// copies of a certificate: an old one must not hide a renewal or a revocation.
func readKeyring(data []byte) ([]certPackets, error) {
	if len(data) > MaxKeyring {
		return nil, fmt.Errorf("reading keyring: %w", malformed("%d bytes, at most %d allowed", len(data), MaxKeyring))
	}
	packets, err := keyringPackets(data)
	if err != nil {
		return nil, fmt.Errorf("reading keyring: %w", err)
	}
	type name struct {
		certificate int
		tag         byte
		body        string
	}
	var all []certPackets
	places := map[name]int{}
	var certificate int
	var current *part // nil in a part that does not matter, such as a picture
	// find returns the part of a list that has this packet, and adds it if there is none.
	find := func(list *[]part, p packet) *part {
		n := name{certificate, p.tag, string(p.body)}
		if _, ok := places[n]; !ok {
			places[n], *list = len(*list), append(*list, part{packet: p})
		}
		return &(*list)[places[n]]
	}
	for _, p := range packets {
		switch {
		case p.tag == tagSecretKey || p.tag == tagSecretSubkey:
			return nil, fmt.Errorf("reading keyring: %w", errSecretKey)
		case p.tag == tagPublicKey:
			n := name{tag: tagPublicKey, body: string(p.body)}
			if _, ok := places[n]; !ok {
				places[n], all = len(all), append(all, certPackets{primary: part{packet: p}})
			}
			certificate = places[n]
			current = &all[certificate].primary
		case all == nil:
		case p.tag == tagUserID:
			current = find(&all[certificate].userIDs, p)
		case p.tag == tagPublicSubkey:
			current = find(&all[certificate].subkeys, p)
		case p.tag == tagUserAttribute:
			current = nil
		case p.tag == tagSignature:
			owner := current
			// Old key servers moved signatures. No revocation may get lost that way.
			if kind := signatureType(p.body); kind == typeKeyRevocation || kind == typeSubRevocation && (owner == nil || owner.tag == tagUserID) {
				owner = &all[certificate].primary
			}
			if owner != nil {
				owner.signatures = append(owner.signatures, p)
			}
		}
	}
	return all, nil
}

// keyringPackets reads packets and armored blocks in any order, as cat makes them of several
// files. It skips text around the blocks.
func keyringPackets(data []byte) ([]packet, error) {
	sections, err := readSections(data)
	if err != nil && !errors.Is(err, errNoEndLine) {
		return nil, err
	}
	if len(sections) == 1 && sections[0].packets == nil && len(sections[0].text) > 0 {
		return nil, malformed("it is neither binary nor armored")
	}
	return slices.Concat(groupCertificates(sections)...), nil
}
