package openpgp

import (
	"errors"
	"fmt"
	"slices"
)

// readKeyring splits a keyring into certificates, and verifies nothing. Like gpg, it merges
// copies of a certificate, so that an old copy cannot hide a renewal or a revocation.
func readKeyring(data []byte) ([]certPackets, error) {
	if len(data) > MaxKeyring {
		return nil, fmt.Errorf("reading keyring: %w", malformed("%d bytes, at most %d allowed", len(data), MaxKeyring))
	}
	packets, err := keyringPackets(data)
	if err != nil {
		return nil, fmt.Errorf("reading keyring: %w", err)
	}
	// partID identifies a user id or subkey within all[certificate], or a primary key.
	// indexByID maps it to the part's index in its list.
	type partID struct {
		certificate int
		tag         byte
		body        string
	}
	var all []certPackets
	indexByID := map[partID]int{}
	var certIndex int // index in all of the certificate that is being read
	var current *part // receives the next signatures; nil inside an ignored part, such as a picture
	// findOrAdd returns the part in list that begins with p, and appends it if there is
	// none.
	findOrAdd := func(list *[]part, p packet) *part {
		id := partID{certIndex, p.tag, string(p.body)}
		if _, ok := indexByID[id]; !ok {
			indexByID[id], *list = len(*list), append(*list, part{packet: p})
		}
		return &(*list)[indexByID[id]]
	}
	for _, p := range packets {
		switch {
		case p.tag == tagSecretKey || p.tag == tagSecretSubkey:
			return nil, fmt.Errorf("reading keyring: %w", errSecretKey)
		case p.tag == tagPublicKey:
			id := partID{tag: tagPublicKey, body: string(p.body)}
			if _, ok := indexByID[id]; !ok {
				indexByID[id], all = len(all), append(all, certPackets{primary: part{packet: p}})
			}
			certIndex = indexByID[id]
			current = &all[certIndex].primary
		// Ignore the packets before the first primary key.
		case all == nil:
		case p.tag == tagUserID:
			current = findOrAdd(&all[certIndex].userIDs, p)
		case p.tag == tagPublicSubkey:
			current = findOrAdd(&all[certIndex].subkeys, p)
		case p.tag == tagUserAttribute:
			current = nil
		case p.tag == tagSignature:
			owner := current
			// Old key servers reordered signatures. So that no revocation is lost, the
			// primary key gets every revocation of a primary key, and each revocation of a
			// subkey that follows a user id or an ignored part.
			if kind := signatureType(p.body); kind == typeKeyRevocation || kind == typeSubRevocation && (owner == nil || owner.tag == tagUserID) {
				owner = &all[certIndex].primary
			}
			if owner != nil {
				owner.signatures = append(owner.signatures, p)
			}
		}
	}
	return all, nil
}

// keyringPackets returns the packets of a keyring, which may be a concatenation of binary
// and armored files in any order. It skips text around the armored blocks, and tolerates a
// missing END line at the end of data.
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
