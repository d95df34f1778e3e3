package gitsource

import (
	"bytes"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// minRSABits is the length of the shortest SSH key with RSA whose signatures count.
const minRSABits = 2048

// sshKeyTypes are the types of SSH keys that may sign tags.
var sshKeyTypes = []string{
	ssh.KeyAlgoED25519, ssh.KeyAlgoSKED25519, ssh.KeyAlgoRSA,
	ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521, ssh.KeyAlgoSKECDSA256,
}

// ReadKeys returns the public keys in a file, in the form for a policy. The file is what
// `gpg --export` writes, with or without armor, or has one SSH key in each line, as in a .pub
// file or in git's allowed signers. It may have [openpgp.MaxKeyring] bytes.
//
// An expired or revoked key is no error; see [CheckKey]. Errors wrap [ErrMalformed], and never
// quote the file, which could be a secret one.
func ReadKeys(file []byte) ([]policy.TagKey, error) {
	read := readSSHKeys
	switch {
	case len(file) > openpgp.MaxKeyring:
		return nil, malformed("%d bytes of keys, at most %d allowed", len(file), openpgp.MaxKeyring)
	case bytes.Contains(file, []byte(" PRIVATE KEY-----")) || bytes.Contains(file, []byte(" PRIVATE KEY BLOCK-----")):
		return nil, malformed("this is a secret key; pass the .pub file of an SSH key, or the output of gpg --export")
	case len(file) > 0 && file[0]&0x80 != 0, bytes.Contains(file, []byte("-----BEGIN PGP")):
		read = readOpenPGPKeys
	}
	keys, err := read(file)
	if err != nil {
		return nil, malformed("%w", err)
	}
	if len(keys) == 0 {
		return nil, malformed("there is no key; pass the .pub file of an SSH key, or the output of gpg --export")
	}
	return keys, nil
}

func readOpenPGPKeys(file []byte) ([]policy.TagKey, error) {
	certificates, err := openpgp.SplitKeyring(file)
	if err != nil {
		return nil, err
	}
	var keys []policy.TagKey
	mostRevocations := map[string]int{} // by fingerprint
	for i, certificate := range certificates {
		key, err := openpgp.ParsePersonalKey(certificate)
		if err != nil {
			return nil, fmt.Errorf("reading OpenPGP key %d: %w", i+1, err)
		}
		minimal := key.Binary()
		if len(minimal) > policy.MaxTagKey {
			return nil, fmt.Errorf("OpenPGP key %d has %d bytes without the signatures of others, at most %d allowed", i+1, len(minimal), policy.MaxTagKey)
		}
		tagKey := policy.TagKey{OpenPGP: minimal}
		var revocations openpgp.Revocations
		revocations.Collect(certificate)
		if len(revocations) < mostRevocations[tagKey.Fingerprint()] {
			continue // In a policy, this outdated copy would replace the revoked copy before it.
		}
		mostRevocations[tagKey.Fingerprint()] = len(revocations)
		keys = append(keys, tagKey)
	}
	return keys, nil
}

func readSSHKeys(file []byte) ([]policy.TagKey, error) {
	var keys []policy.TagKey
	for i, line := range strings.Split(string(file), "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		// The encoding of every key begins with the length of its type, in four bytes.
		at := slices.IndexFunc(fields, func(f string) bool { return strings.HasPrefix(f, "AAAA") }) - 1
		if at < 0 {
			return nil, fmt.Errorf("line %d is neither an SSH public key nor the start of what gpg --export writes", i+1)
		}
		// The policy would allow more than a line with options does.
		for j, field := range fields[:at] {
			principal := j == 0 && !strings.Contains(field, "=") && !strings.Contains(field, "cert-authority")
			if !principal && field != `namespaces="git"` {
				return nil, fmt.Errorf("line %d has options, which a policy cannot store; pass only the key", i+1)
			}
		}
		text := fields[at] + " " + fields[at+1]
		if _, err := parseSSHKey(text); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if !slices.ContainsFunc(keys, func(k policy.TagKey) bool { return k.SSH == text }) {
			keys = append(keys, policy.TagKey{SSH: text})
		}
	}
	return keys, nil
}

// parseSSHKey reads a key as the policy stores it: a type, a blank, and base64.
func parseSSHKey(text string) (ssh.PublicKey, error) {
	name, encoded, _ := strings.Cut(text, " ")
	if !slices.Contains(sshKeyTypes, name) {
		return nil, errors.New("the SSH key must be of type Ed25519, ECDSA or RSA, and must not be a certificate")
	}
	wire, err := base64.StdEncoding.Strict().DecodeString(encoded)
	if err != nil {
		return nil, fmt.Errorf("the SSH key is damaged: %w", err)
	}
	key, err := ssh.ParsePublicKey(wire)
	if err != nil || key.Type() != name {
		return nil, errors.New("the SSH key is damaged")
	}
	if inner, ok := key.(ssh.CryptoPublicKey); ok {
		if k, ok := inner.CryptoPublicKey().(*rsa.PublicKey); ok && k.N.BitLen() < minRSABits {
			return nil, fmt.Errorf("the SSH key has %d bits, at least %d required", k.N.BitLen(), minRSABits)
		}
	}
	return key, nil
}

// CheckKey returns the time from which a key of a policy can no longer sign tags, or zero for
// never. The error, which wraps [ErrMalformed], says why it verifies no tag at all: it is
// damaged, weak, revoked or not for signatures.
func CheckKey(k policy.TagKey) (end time.Time, err error) {
	if k.SSH != "" {
		_, err = parseSSHKey(k.SSH)
	} else {
		var key *openpgp.PersonalKey
		key, err = openpgp.ParsePersonalKey(k.OpenPGP)
		if err == nil {
			end, err = key.End()
		}
	}
	if err != nil {
		return time.Time{}, malformed("%w", err)
	}
	return end, nil
}
