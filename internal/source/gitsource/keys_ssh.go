package gitsource

import (
	"bytes"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// minRSABits is the minimum size of an RSA key for SSH signatures.
const minRSABits = 2048

// sshKeyTypes are the types of SSH keys that may sign tags.
var sshKeyTypes = []string{
	ssh.KeyAlgoED25519, ssh.KeyAlgoSKED25519, ssh.KeyAlgoRSA,
	ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521, ssh.KeyAlgoSKECDSA256,
}

// sshKeyStart matches the type of an SSH key and the start of its base64, even directly after other text.
var sshKeyStart = regexp.MustCompile(`(ssh|ecdsa)-[\w@.-]+[\t\p{Zs}]+AAAA`)

// readSSHKeys returns the distinct keys in a file that has one key in each line.
func readSSHKeys(file []byte) ([]policy.TagKey, error) {
	if bytes.Contains(file, []byte("BEGIN SSH2 PUBLIC KEY")) {
		return nil, errors.New("the SSH key is in the format of RFC 4716, as PuTTY saves it; convert it with ssh-keygen -i -f FILE")
	}
	file, err := savedtext.Normalize(file)
	if err != nil {
		return nil, err
	}
	var keys []policy.TagKey
	for i, line := range strings.Split(string(file), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		text, err := findSSHKey(line)
		if err != nil {
			return nil, fmt.Errorf("line %d %w", i+1, err)
		}
		if _, err := parseSSHKey(text); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if !slices.ContainsFunc(keys, func(k policy.TagKey) bool { return k.SSH == text }) {
			keys = append(keys, policy.TagKey{SSH: text})
		}
	}
	return keys, nil
}

// findSSHKey returns the type and the base64 of the key in line, without principal and
// comment. Its errors are phrased to follow the words "line N".
func findSSHKey(line string) (string, error) {
	// Reject a second key, because ssh and git would read it as a part of the comment.
	if len(sshKeyStart.FindAllString(line, 2)) > 1 {
		return "", errors.New("has more than one key; put each key on a line of its own")
	}
	fields := strings.Fields(line)
	// Every key begins with the length of its type in four bytes, so its base64 begins with
	// AAAA.
	base64Index := slices.IndexFunc(fields, func(f string) bool { return strings.HasPrefix(f, "AAAA") })
	switch {
	case base64Index == 0:
		return "", errors.New("lacks the key's type, such as ssh-ed25519, before AAAA")
	case slices.Contains(sshKeyTypes, fields[len(fields)-1]) && base64Index < 0:
		return "", errors.New("ends after the key's type; the whole key must be on one line")
	case base64Index < 0:
		return "", errors.New("is neither an SSH public key nor the start of what gpg --export writes")
	}
	typeIndex := base64Index - 1
	// Reject options, because a policy cannot store them, and would allow more than the
	// line does. The exception is namespaces="git", which tag verification enforces anyway.
	for i, field := range fields[:typeIndex] {
		isOption := strings.Contains(field, "=") || strings.Contains(field, "cert-authority")
		switch {
		case field == `namespaces="git"`:
		case isOption:
			return "", errors.New("has options, which a policy cannot store; pass only the key")
		case i > 0: // The first field may be a principal.
			return "", errors.New("has options or other text before the key; pass only the key")
		}
	}
	return fields[typeIndex] + " " + fields[base64Index], nil
}

// parseSSHKey reads a key as the policy stores it: a type, a blank, and base64.
func parseSSHKey(text string) (ssh.PublicKey, error) {
	name, encoded, _ := strings.Cut(text, " ")
	key, err := decodeSSHKey(encoded)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(sshKeyTypes, key.Type()) {
		return nil, errors.New("the SSH key must be of type Ed25519, ECDSA or RSA, and must not be a certificate")
	}
	if name != key.Type() {
		return nil, fmt.Errorf("the SSH key is damaged: the word before AAAA must be exactly %s, without quotes or other characters", key.Type())
	}
	if inner, ok := key.(ssh.CryptoPublicKey); ok {
		if k, ok := inner.CryptoPublicKey().(*rsa.PublicKey); ok && k.N.BitLen() < minRSABits {
			return nil, fmt.Errorf("the SSH key has %d bits, at least %d required", k.N.BitLen(), minRSABits)
		}
	}
	return key, nil
}

// decodeSSHKey parses the base64 of a key of any type. Its errors do not quote encoded.
func decodeSSHKey(encoded string) (ssh.PublicKey, error) {
	errDamaged := errors.New("the SSH key is damaged: it is cut off, broken into several lines, or has a stray character; copy the .pub file again")
	wire, err := base64.StdEncoding.Strict().DecodeString(encoded)
	if err != nil {
		return nil, errDamaged
	}
	key, err := ssh.ParsePublicKey(wire)
	if err != nil {
		return nil, errDamaged
	}
	return key, nil
}
