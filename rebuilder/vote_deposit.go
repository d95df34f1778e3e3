package rebuilder

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// depositLabel is the message whose signature is the secret from which the keys for a
// rebuilder's deposits are derived. A deposit is an encrypted copy of a statement, which a
// process of the rebuilder stores at the coordinator before it publishes the statement. The
// first deposit for a release wins, so the processes cannot cast two different votes.
//
// The messages that are signed for statements begin with "DSSEv1", so no statement reveals
// this signature.
const depositLabel = "reprosign deposit key v1"

// depositCipher returns the cipher for the deposits of one key about one release. The key's
// signatures are deterministic, so every process with that key derives the same cipher.
func depositCipher(key attest.SigningKey, release attest.Digest) (cipher.AEAD, error) {
	secret, err := key.Sign([]byte(depositLabel))
	if err != nil {
		return nil, err
	}
	const aes256 = 32
	derived, err := hkdf.Key(sha256.New, secret, nil, string(release[:]), aes256)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// sealDeposit encrypts a statement for a deposit. If another deposit wins, nobody must be
// able to use this statement as a second vote.
func sealDeposit(key attest.SigningKey, release attest.Digest, v bus.EncodedVote) ([]byte, error) {
	aead, err := depositCipher(key, release)
	if err != nil {
		return nil, fmt.Errorf("encrypting the statement: %w", err)
	}
	return aead.Seal(nil, nil, v.Data(), nil), nil //nolint:gosec // this cipher chooses a random nonce itself
}

// errForeignDeposit means that a release's deposit cannot be decrypted. The rebuilder then
// makes no statement, because another statement may already have been published.
var errForeignDeposit = errors.New("the coordinator has a deposit that this attestation key did not make for this release; " +
	"tell the admins, since the database is damaged or somebody else has this rebuilder's nkey")

// openDeposit returns the statement that [sealDeposit] encrypted for this key and release.
func openDeposit(key attest.SigningKey, release attest.Digest, sealed []byte) (bus.EncodedVote, error) {
	aead, err := depositCipher(key, release)
	if err != nil {
		return bus.EncodedVote{}, fmt.Errorf("decrypting the deposit: %w", err)
	}
	data, err := aead.Open(nil, nil, sealed, nil)
	if err != nil {
		return bus.EncodedVote{}, errForeignDeposit
	}
	v, err := bus.DecodeVote(data)
	if err != nil {
		return bus.EncodedVote{}, fmt.Errorf("reading the deposit: %w", err)
	}
	return bus.EncodeVote(v)
}
