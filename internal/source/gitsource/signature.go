package gitsource

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// signatureStart matches the lines that git recognizes as the start of a tag's signature.
var signatureStart = regexp.MustCompile(`(?m)^-----BEGIN (PGP SIGNATURE|PGP MESSAGE|SSH SIGNATURE|SIGNED MESSAGE)-----`)

// sshNamespace keeps git's signatures apart from others by the same key.
const sshNamespace = "git"

// VerifyTag verifies the signature of the tree's Git tag, and returns the key in keys that
// made it. It fails if keys is empty. All errors wrap [ErrUntrusted]. The result does not
// depend on the clock.
func (t *Tree) VerifyTag(keys []policy.TagKey) (policy.TagKey, error) {
	if t.tagObject == nil {
		// The tag may have been signed originally, because GitHub's actions/checkout
		// replaces annotated tags by lightweight ones:
		// https://github.com/actions/checkout/issues/290
		return policy.TagKey{}, untrusted("tag %q is not signed: it is a lightweight tag, and the policy requires a signed one (git tag -s); "+
			"if the checkout of a CI job has replaced the signed tag, run git fetch --force --tags there", t.Tag)
	}
	key, err := verifyTagObject(t.tagObject.data, keys)
	if err != nil {
		return policy.TagKey{}, untrusted("tag %q %w", t.Tag, err)
	}
	return key, nil
}

// verifyTagObject verifies the signature in the tag object data, and returns the key in
// keys that made it. Its errors are phrased to follow the words "tag NAME".
func verifyTagObject(data []byte, keys []policy.TagKey) (policy.TagKey, error) {
	starts := signatureStart.FindAllSubmatchIndex(data, 2)
	if len(starts) == 0 {
		return policy.TagKey{}, errors.New("is not signed, and the policy requires a signature (git tag -s)")
	}
	if len(starts) > 1 {
		return policy.TagKey{}, errors.New("has more than one signature")
	}
	start := starts[0]
	signed := data[:start[0]]
	signature := data[start[0]:]
	// block is the captured label, such as "SSH SIGNATURE".
	block := string(data[start[2]:start[3]])
	_, after, ended := bytes.Cut(signature, []byte("-----END "+block+"-----"))
	switch {
	case !ended:
		return policy.TagKey{}, errors.New("has a truncated signature")
	case len(bytes.TrimSpace(after)) > 0:
		return policy.TagKey{}, errors.New("has text after its signature, which nobody has signed")
	case block == "SIGNED MESSAGE":
		return policy.TagKey{}, errors.New("has an X.509 signature; only OpenPGP and SSH are supported")
	case block == "SSH SIGNATURE":
		return verifySSH(signed, signature, keys)
	default:
		return verifyOpenPGP(signed, signature, keys)
	}
}

func verifyOpenPGP(signed, armored []byte, keys []policy.TagKey) (policy.TagKey, error) {
	signature, err := openpgp.ParsePersonalSignature(armored)
	if err != nil {
		return policy.TagKey{}, fmt.Errorf("has an invalid signature: %w", err)
	}
	refusal := unknownSigner("OpenPGP", signature.Issuer())
	var signer policy.TagKey
	for _, k := range keys {
		if k.SSH != "" {
			continue
		}
		key, err := openpgp.ParsePersonalKey(k.OpenPGP)
		if err != nil {
			refusal = fmt.Errorf("%w; the policy's key %s cannot be read: %w", refusal, k.Fingerprint(), err)
			continue
		}
		switch err := key.Verify(signature, signed); {
		case err == nil:
			// Do not return yet: another version of the certificate may follow, with a
			// revocation.
			signer = k
		case errors.Is(err, openpgp.ErrNotValidThen):
			return policy.TagKey{}, fmt.Errorf("has a signature by OpenPGP key %s %w; if the key was renewed, put it into the policy again", k.Fingerprint(), err)
		case !errors.Is(err, openpgp.ErrOtherKey):
			return policy.TagKey{}, fmt.Errorf("has an invalid signature by OpenPGP key %s: %w", k.Fingerprint(), err)
		}
	}
	if signer.OpenPGP == nil {
		return policy.TagKey{}, refusal
	}
	return signer, nil
}

func verifySSH(signed, armored []byte, keys []policy.TagKey) (policy.TagKey, error) {
	// The factor leaves room for the base64 of the armor.
	if len(armored) > 2*openpgp.MaxSignature {
		return policy.TagKey{}, fmt.Errorf("has a signature of %d bytes, at most %d allowed", len(armored), 2*openpgp.MaxSignature)
	}
	// A colon marks a header line in the armor. The library would skip such unsigned lines,
	// which ssh-keygen refuses.
	if bytes.Contains(armored, []byte(":")) {
		return policy.TagKey{}, errors.New("has text within its signature, which nobody has signed")
	}
	signature, err := sshsig.Unarmor(armored)
	if err != nil {
		return policy.TagKey{}, fmt.Errorf("has an invalid SSH signature: %.200q", err.Error())
	}
	if _, ok := signature.PublicKey.(*ssh.Certificate); ok {
		return policy.TagKey{}, errors.New("is signed with an SSH certificate; sign it with the key itself")
	}
	fingerprint := ssh.FingerprintSHA256(signature.PublicKey)
	for _, k := range keys {
		// This fails for OpenPGP keys, which are skipped.
		key, err := parseSSHKey(k.SSH)
		if err != nil || !bytes.Equal(key.Marshal(), signature.PublicKey.Marshal()) {
			continue
		}
		if signature.Namespace != sshNamespace {
			return policy.TagKey{}, fmt.Errorf("has an SSH signature for the namespace %.50q, not %q", signature.Namespace, sshNamespace)
		}
		if err := sshsig.Verify(bytes.NewReader(signed), signature, key, signature.HashAlgorithm, sshNamespace); err != nil {
			return policy.TagKey{}, fmt.Errorf("has an invalid signature by SSH key %s: %.200q", fingerprint, err.Error())
		}
		return k, nil
	}
	return policy.TagKey{}, unknownSigner("SSH", fingerprint)
}

func unknownSigner(scheme, fingerprint string) error {
	return fmt.Errorf("is signed by %s key %s, which the policy does not name for this source", scheme, fingerprint)
}
