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

// blanks are the characters that may separate concatenated files. No packet of a
// certificate begins with one of them.
const blanks = " \t\r\n\ufeff"

// section is one armored block, or one run of binary packets, in a keyring file. Users make
// such files by concatenating certificates and revocations in either form.
type section struct {
	text    []byte // text before the block; text at the end of the file is a section without packets
	packets []packet
}

// readSections parses binary packets and armored blocks in any order. On an error, it also
// returns everything that it parsed before the damage.
func readSections(data []byte) ([]section, error) {
	var all []section
	for {
		data = bytes.TrimLeft(data, blanks)
		if len(data) == 0 {
			return all, nil
		}
		var s section
		var err error
		if beginsWithPacket(data) {
			s.packets, data, err = readLeadingPackets(data)
		} else {
			s, data, err = readArmoredSection(data)
		}
		all = append(all, s)
		if err != nil {
			return all, err
		}
	}
}

// beginsWithPacket reports whether data begins like a binary packet, whose first byte has
// its highest bit set. A byte order mark has that bit too, and is excluded.
func beginsWithPacket(data []byte) bool {
	return len(data) > 0 && data[0]&0x80 != 0 && !bytes.HasPrefix(data, []byte("\ufeff"))
}

// readLeadingPackets reads packets until the data ends or text follows.
func readLeadingPackets(data []byte) (packets []packet, rest []byte, err error) {
	for beginsWithPacket(data) {
		var p packet
		if p, data, err = readPacket(data); err != nil {
			return packets, nil, err
		}
		packets = append(packets, p)
	}
	return packets, data, nil
}

// readArmoredSection reads the first armored block of certificates, and the text before it.
// If there is no such block, all of data is text. If only the END line is missing, it
// returns the packets together with errNoEndLine.
func readArmoredSection(data []byte) (s section, rest []byte, err error) {
	begin := bytes.Index(data, []byte(armorLine("BEGIN", blockCertificate)))
	if begin < 0 {
		return section{text: data}, nil, nil
	}
	s.text = data[:begin]
	end := []byte(armorLine("END", blockCertificate))
	block, rest, ended := bytes.Cut(data[begin:], end)
	binary, err := decodeArmor(blockCertificate, slices.Concat(block, end), MaxKeyring)
	if err != nil {
		return s, nil, err
	}
	if s.packets, binary, err = readLeadingPackets(binary); err != nil {
		return s, nil, err
	}
	if len(binary) > 0 {
		return s, nil, malformed("packet header missing")
	}
	if !ended {
		return s, nil, errNoEndLine
	}
	return s, rest, nil
}

var errNoEndLine = malformed("an armored block has no END line")

// salvagePackets returns the packets of a file that may be damaged: those before the
// damage, and those in readable armored blocks after it. It may return a packet twice.
func salvagePackets(file []byte) []packet {
	// Errors are ignored, because readSections also returns what precedes the damage.
	sections, _ := readSections(file)
	// A truncated packet or block hides the data after it, so each block is also parsed
	// separately.
	begin := []byte("-----BEGIN ")
	for _, block := range bytes.Split(file, begin)[1:] {
		more, _ := readSections(slices.Concat(begin, block))
		sections = append(sections, more...)
	}
	var all []packet
	for _, s := range sections {
		all = append(all, s.packets...)
	}
	return all
}

// groupCertificates groups the packets of sections by certificate. A new group starts at
// each section and at each primary key. [moveRevocations] then attaches standalone
// revocations to their certificates.
func groupCertificates(sections []section) [][]packet {
	var groups [][]packet
	byKeyID := map[string]int{}
	for _, s := range sections {
		for i, p := range s.packets {
			if isPrimaryKey(p) {
				byKeyID[string(fingerprintOfBody(p.body).keyID())] = len(groups)
			}
			if i == 0 || isPrimaryKey(p) {
				groups = append(groups, nil)
			}
			last := len(groups) - 1
			groups[last] = append(groups[last], p)
		}
	}
	return moveRevocations(groups, byKeyID)
}

// moveRevocations moves each key revocation to the group of the key that it names as its
// issuer, and drops the groups that become empty. byKeyID maps the id of a primary key to
// its index in groups. A revocation stays in its place if its issuer is missing, or if it
// is among the signatures directly after a primary key.
func moveRevocations(groups [][]packet, byKeyID map[string]int) [][]packet {
	kept := make([][]packet, len(groups))
	moved := make([][]packet, len(groups))
	for i, group := range groups {
		// A signature that follows a primary key is about that key, even if a designated revoker made it.
		followsPrimary := false
		for _, p := range group {
			if p.tag != tagSignature {
				followsPrimary = isPrimaryKey(p)
			}
			issuer, found := byKeyID[string(claimedKeyID(p))]
			if found && isKeyRevocation(p) && !followsPrimary {
				moved[issuer] = append(moved[issuer], p)
			} else {
				kept[i] = append(kept[i], p)
			}
		}
	}
	for i := range kept {
		kept[i] = append(kept[i], moved[i]...)
	}
	return slices.DeleteFunc(kept, func(group []packet) bool { return len(group) == 0 })
}

// claimedKeyID returns the id of the key that a signature names as its issuer, or nil. It
// does not verify the signature.
func claimedKeyID(p packet) []byte {
	// The subpacket holds a version byte and the fingerprint.
	versioned := claimedSubpacket(p, subIssuerFingerprint)
	if len(versioned) == 1+len(fingerprint{}) {
		return fingerprint(versioned[1:]).keyID()
	}
	return claimedSubpacket(p, subIssuer)
}

func isPrimaryKey(p packet) bool { return p.tag == tagPublicKey }

func isKeyRevocation(p packet) bool { return p.tag == tagSignature && ofType(typeKeyRevocation)(p) }
