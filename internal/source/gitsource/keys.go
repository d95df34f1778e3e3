package gitsource

import (
	"bytes"
	"fmt"
	"regexp"
	"time"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// secretKeyStart matches the first line of a secret key in PEM, in OpenPGP's armor, or from PuTTY.
var secretKeyStart = regexp.MustCompile(` PRIVATE KEY( BLOCK)?-----|PuTTY-User-Key-File-`)

// ReadKeys parses the public keys of maintainers who sign Git tags, and returns them in the
// form that a policy stores. file is the output of `gpg --export`, with or without armor,
// or has one SSH key per line, as in a .pub file or in git's allowed signers file. It may
// have at most [openpgp.MaxKeyring] bytes.
//
// ReadKeys does not check expiry and revocation; [CheckKey] does. Errors wrap
// [ErrMalformed], and avoid quoting the file, which could hold a secret key.
func ReadKeys(file []byte) ([]policy.TagKey, error) {
	read := readSSHKeys
	isArmored := bytes.Contains(file, []byte("-----BEGIN PGP"))
	// The first byte of an OpenPGP packet has its top bit set. So does a text that begins
	// with a curly quote, but that is valid UTF-8.
	isBinary := !utf8.Valid(file) && file[0]&0x80 != 0
	switch {
	case len(file) > openpgp.MaxKeyring:
		return nil, malformed("%d bytes of keys, at most %d allowed", len(file), openpgp.MaxKeyring)
	case secretKeyStart.Match(file):
		return nil, malformed("this is a secret key; pass the .pub file of an SSH key, or the output of gpg --export")
	case isArmored && sshKeyStart.Match(file):
		return nil, malformed("the file has both an OpenPGP key and an SSH key; pass them in separate files")
	case isArmored, isBinary:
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

// readOpenPGPKeys returns the certificates in file, without the signatures of others. It
// skips a certificate that has fewer revocations than an earlier copy of it in file.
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
			// In a policy, the later copy of a key replaces the earlier one, and that would
			// undo the revocation.
			continue
		}
		mostRevocations[tagKey.Fingerprint()] = len(revocations)
		keys = append(keys, tagKey)
	}
	return keys, nil
}

// CheckKey returns the time from which k can no longer sign tags, because it expires or was
// retired, or the zero time if there is no such time. It returns an error that wraps
// [ErrMalformed] if k cannot verify any tag, because it is damaged, weak or not for
// signatures, or has a revocation that also invalidates earlier signatures.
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
