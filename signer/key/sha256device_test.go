package key_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"testing"

	"github.com/reprosign/reprosign/signer/key"
)

func TestAWrongAnswerForSecureBootIsNotHandedOut(t *testing.T) {
	private, err := rsa.GenerateKey(rand.Reader, key.MinRSABits)
	if err != nil {
		t.Fatal(err)
	}
	k, err := key.NewSHA256Key("boot", private.Public(), func(_ context.Context, digest []byte) ([]byte, error) {
		return rsa.SignPKCS1v15(nil, private, 0, digest) // without the DigestInfo
	})
	if err != nil {
		t.Fatal(err)
	}
	if signature, err := k.SignSHA256(t.Context(), make([]byte, sha256.Size)); signature != nil || !errors.Is(err, key.ErrWrongSignature) {
		t.Errorf("got %d bytes and error %v, expected ErrWrongSignature", len(signature), err)
	}
}

func TestADeviceWithoutSHA256IsAConfigurationError(t *testing.T) {
	if _, err := key.OpenSHA256(t.Context(), struct{ key.Device }{}, "boot"); !errors.Is(err, key.ErrMisconfigured) {
		t.Errorf("got %v, expected ErrMisconfigured", err)
	}
}
