package keyring

import (
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

var (
	// armoredBlock captures the base64 of a block of public keys. It is stricter than the decoder of
	// package openpgp, which ignores lines after the checksum. apt-key reads such lines as further keys.
	armoredBlock = regexp.MustCompile(`-----BEGIN PGP PUBLIC KEY BLOCK-----\r?\n` +
		`(?:[A-Za-z]+: [^\r\n]*\r?\n)*\r?\n` + // headers
		`([A-Za-z0-9+/\r\n]+={0,2}\r?\n)` +
		`(?:=[A-Za-z0-9+/]{4}\r?\n)?` + // checksum
		`-----END PGP PUBLIC KEY BLOCK-----`)
	// blockStart matches the first line of a block of public or secret keys, but not a mention of that line in a sentence.
	blockStart = regexp.MustCompile(`(?m)-----BEGIN PGP [A-Z]+ KEY BLOCK-----[ \t\r]*$`)

	// fieldStart matches the first line of a deb822 field, and captures its name and value.
	fieldStart = regexp.MustCompile(`^([A-Za-z0-9-]+):(.*)$`)
)

var (
	errSecretKey    = errors.New("it contains a secret key")
	errDamagedBlock = errors.New("it has a damaged block of keys")
)

// parseKeyFile returns the certificates of a binary or armored key file. It fails if the
// file contains anything other than keys.
func parseKeyFile(data []byte) ([]certificate, error) {
	if isBinaryKey(data) {
		return parseCertificates(data)
	}
	found, rest, err := cutBlocks(string(data))
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(rest) != "" {
		return nil, errors.New("it has other data than keys")
	}
	return found, nil
}

// searchFile returns the certificates in a file of any kind, such as a text or a script. It
// ignores the text around them.
func searchFile(data []byte) ([]certificate, error) {
	if isBinaryKey(data) {
		return parseCertificates(data)
	}
	found, _, err := cutBlocks(string(data))
	return found, err
}

// isBinaryKey reports whether data is not UTF-8 text, and begins with the packet of a
// public or secret primary key.
func isBinaryKey(data []byte) bool {
	if utf8.Valid(data) { // A UTF-8 letter can begin with the same byte as such a packet.
		return false
	}
	// RFC 9580 §4.2 has two formats for the first byte.
	var tag byte
	switch data[0] >> 6 {
	case 0b11:
		tag = data[0] & 0x3F
	case 0b10:
		tag = data[0] >> 2 & 0x0F
	}
	return tag == tagPublicKey || tag == tagSecretKey
}

// cutBlocks returns the certificates in the armored blocks of text, and the text without
// these blocks. It returns an error for a damaged block or a block of secret keys.
func cutBlocks(text string) (found []certificate, rest string, err error) {
	// One block more than maxKeys is enough for [Dir.add] to reject the directory.
	for _, block := range armoredBlock.FindAllStringSubmatch(text, maxKeys+1) {
		// A client might take an armor line in a header for the start of another block.
		if strings.Count(block[0], "-----BEGIN") > 1 {
			return nil, "", errDamagedBlock
		}
		binary, err := base64.StdEncoding.DecodeString(block[1])
		if err != nil {
			return nil, "", errDamagedBlock
		}
		certificates, err := parseCertificates(binary)
		if err != nil {
			return nil, "", err
		}
		found = append(found, certificates...)
	}
	rest = armoredBlock.ReplaceAllString(text, "")
	start := blockStart.FindString(rest)
	switch {
	case strings.Contains(start, "PRIVATE"):
		return nil, "", errSecretKey
	case start != "":
		return nil, "", errDamagedBlock
	}
	return found, rest, nil
}

// parseSources returns the certificates in a file of sources.list(5). Each stanza must embed its
// keys, because a path, a fingerprint or a missing Signed-By makes apt trust keys from elsewhere.
func parseSources(data []byte) ([]certificate, error) {
	stanzas, err := parseStanzas(string(data))
	if err != nil {
		return nil, err
	}
	var all []certificate
	for _, fields := range stanzas {
		for name := range fields {
			if name == "trusted" || strings.HasPrefix(name, "allow-") {
				return nil, errors.New("a field Trusted or Allow-… can make apt accept any key")
			}
		}
		signedBy := strings.Join(fields["signed-by"], "\n")
		if !blockStart.MatchString(signedBy) {
			return nil, errors.New("an entry does not have its keys in the field Signed-By")
		}
		found, err := parseKeyFile([]byte(signedBy))
		if err != nil {
			return nil, fmt.Errorf("field Signed-By: %w", err)
		}
		all = append(all, found...)
	}
	return all, nil
}

// stanza maps each field name, in lower case, to the lines of its value. Continuation lines
// are trimmed of white space.
type stanza map[string][]string

// parseStanzas parses a deb822 sources file. It rejects lines that different versions of
// apt might interpret differently.
func parseStanzas(text string) ([]stanza, error) {
	var all []stanza
	field := "" // the field that an indented line continues; empty between stanzas
	for i, line := range strings.Split(text, "\n") {
		value := strings.TrimSpace(line)
		switch {
		case strings.ContainsAny(line, "\r\x00"):
			return nil, fmt.Errorf("line %d has a control character", i+1)
		case line == "":
			field = ""
		case line[0] == '#':
		case line[0] == ' ' && field != "" && value != "":
			if value == "." { // A dot stands for an empty line.
				value = ""
			}
			current := all[len(all)-1]
			current[field] = append(current[field], value)
		default:
			start := fieldStart.FindStringSubmatch(line)
			if start == nil {
				return nil, fmt.Errorf("line %d is not part of a field", i+1)
			}
			if field == "" {
				all = append(all, stanza{})
			}
			field = strings.ToLower(start[1])
			current := all[len(all)-1]
			if current[field] != nil {
				return nil, fmt.Errorf("line %d repeats the field %s", i+1, start[1])
			}
			current[field] = []string{start[2]}
		}
	}
	return all, nil
}
